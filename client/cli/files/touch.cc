// touch: times, or an empty file; truncate: a size.
#include "client/cli/all.h"
#include "client/cli/modes.h"
#include "client/cli/times.h"

namespace skua::cli {

namespace {

struct TouchFlags {
    std::vector<std::string> paths;
    bool no_create = false;
    std::string size, date;
};

Task<Result<>> touch(FileSystem& fs, std::string path, bool no_create, std::optional<u64> size, std::optional<Wall> when) {
    auto there = co_await fs.stat(path);
    if (!there && (there.code() != Code::NotFound || no_create)) co_return there.error();
    if (!there) {
        client::MemorySource nothing("");
        client::PutOptions options;
        options.creator = ourCreator();
        options.replace = false;
        options.atime = options.mtime = when;
        auto made = co_await fs.putFile(path, options, nothing);
        if (!made && made.code() != Code::Exists) co_return made.error();
    } else if (!size) {
        CO_TRY_OK(co_await fs.utimes(path, when, when));
    }
    if (size) { CO_TRY_OK(co_await fs.truncate(path, *size)); }
    co_return Ok{};
}

Result<int> touchAll(const Commands& all, const TouchFlags& o) {
    std::optional<Wall> when;
    if (all.given("--date")) { TRY(when, ofOption("--date", parseTime(o.date))); }
    const auto one = [&](FileSystem& fs, std::string path) { return touch(fs, path, o.no_create, std::nullopt, when); };
    return forEachPath(all.settings, o.paths, one);
}

Result<int> truncateAll(const Commands& all, const TouchFlags& o) {
    TRY(const u64 size, ofOption("--size", parseBytes(o.size)));
    const auto one = [&](FileSystem& fs, std::string path) { return touch(fs, path, o.no_create, size, std::nullopt); };
    return forEachPath(all.settings, o.paths, one);
}

} // namespace

void addTouch(Commands& all) {
    auto o = std::make_shared<TouchFlags>();
    Flags& f = all.add("touch", "Sets times of files; makes missing files", "skua touch -d 2026-11-22 /flag",
                       [&all, o] { return touchAll(all, *o); });
    f.positional("PATH", o->paths, "Paths in SkuaFS");
    f.flag("-c,--no-create", o->no_create, "Do not make missing files");
    f.option("-d,--date", o->date, "Time to set (default: now): @SECONDS, 2026-11-22, 2026-11-22T13:05:07Z");

    Flags& truncate = all.add("truncate", "Sets the size of files; new bytes are zero", "skua truncate --size 1G /image",
                              [&all, o] { return truncateAll(all, *o); });
    truncate.positional("PATH", o->paths, "Paths in SkuaFS");
    truncate.option("-s,--size", o->size, "New size, such as 4096 or 10M");
    truncate.flag("-c,--no-create", o->no_create, "Do not make missing files");
}

} // namespace skua::cli
