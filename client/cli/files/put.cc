// put: standard input becomes a file.
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/cli/modes.h"
#include "client/tree/copy/local_source.h"

namespace skua::cli {

namespace {

struct PutFlags {
    std::string path, mode;
    bool json = false, no_replace = false;
};

Task<int> put(client::Process& process, PutFlags flags, std::optional<u32> mode) {
    FileSystem fs(process.client());
    auto path = remotePath(flags.path);
    if (!path) co_return usage(path.error().detail);
    BufferPool buffers(client::kLocalBuffer, 4);
    client::LocalSource source(process.ring(), buffers, 0);
    client::PutOptions options;
    options.creator = ourCreator(mode);
    options.replace = !flags.no_replace;
    auto made = co_await fs.putFile(*path, options, source);
    co_await source.close();
    if (!made) co_return fail(made.error());
    if (flags.json) print(toJson(process.client(), *made));
    co_return kFine;
}

} // namespace

void addPut(Commands& all) {
    auto o = std::make_shared<PutFlags>();
    Flags& f = all.add("put", "Writes standard input to a file, which appears when it is complete",
                       "tar c src | skua put /backup/src.tar", [&all, o]() -> Result<int> {
                           TRY(const auto mode, givenMode(all, o->mode));
                           return withProcess(all.settings,
                                              [&](client::Process& process) { return process.run(put(process, *o, mode)); });
                       });
    f.positional("PATH", o->path, "Path in SkuaFS");
    f.option("--mode", o->mode,
             "Permissions as an octal number (default: those of the replaced file, or as the directory's default ACL says, or "
             "644 less the umask)");
    f.flag("--no-replace", o->no_replace, "Fail if the file exists");
    f.flag("--json", o->json, "Print the attributes of the file as JSON");
}

} // namespace skua::cli
