// mv: other names, atomically.
#include "client/cli/all.h"

namespace skua::cli {

namespace {

struct MvFlags {
    std::vector<std::string> paths;
    client::RenameFlags how;
};

Task<int> mv(Client& client, std::vector<std::string> sources, std::string target, client::RenameFlags flags) {
    FileSystem fs(client);
    auto place = co_await client::resolve(client.metadata, target, client::Follow::kLast);
    if (!place) co_return fail(place.error());
    const bool into = place->isDirectory() && !flags.exchange;
    if (sources.size() > 1 && !into) co_return usage(target + " is not a directory; several sources need an existing one");
    int code = kFine;
    for (const std::string& source : sources) {
        const std::string to = into ? client::joinPath(place->path, client::lastName(source)) : target;
        auto done = co_await fs.rename(source, to, flags);
        if (!done) code = fail(done.error());
    }
    co_return code;
}

} // namespace

void addMv(Commands& all) {
    auto o = std::make_shared<MvFlags>();
    Flags& f = all.add("mv", "Renames and moves files and directories", "skua mv /new.tmp /new", [&all, o]() -> Result<int> {
        std::vector<std::string> paths;
        for (const auto& text : o->paths) {
            TRY(std::string path, remotePath(text));
            while (path.size() > 1 && path.back() == '/') path.pop_back();
            paths.push_back(path);
        }
        if (paths.size() < 2) return usage("the destination is missing; write skua mv SOURCE... DEST");
        if (o->how.no_replace && o->how.exchange) return usage("--exchange needs both names to exist; leave out --no-replace");
        const std::string target = paths.back();
        paths.pop_back();
        return withClientCode(all.settings, [&](Client& client) { return mv(client, paths, target, o->how); });
    });
    f.positional("SOURCE... DEST", o->paths, "Paths in SkuaFS. If DEST is a directory, files are moved into it");
    f.flag("-n,--no-replace", o->how.no_replace, "Fail if the new name exists");
    f.flag("--exchange", o->how.exchange, "Swap the names of two files or directories");
}

} // namespace skua::cli
