// xattr get, set, list, remove.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/vfs/paths/path_error.h"

namespace skua::cli {

namespace {

struct XattrFlags {
    std::string path, name, value;
    bool json = false;
};

// The kernel knows no other: what is outside of them no mount would show.
bool inANamespace(const std::string& name) {
    for (const std::string_view space : {"user.", "trusted.", "security.", "system."})
        if (name.starts_with(space) && name.size() > space.size()) return true;
    return false;
}

Task<Result<>> get(FileSystem& fs, std::string path, const XattrFlags& flags) {
    CO_TRY(const Attributes file, co_await fs.stat(path));
    CO_TRY_AT(path + " " + flags.name, auto value, co_await fs.metadata().inodes.getXattr(file.inode, flags.name));
    if (flags.json) print(nlohmann::json{{"name", flags.name}, {"value", value}});
    else print(value + "\n");
    co_return Ok{};
}

Task<Result<>> set(FileSystem& fs, std::string path, const XattrFlags& flags) {
    if (client::isAcl(flags.name)) co_return client::pathError(Code::Invalid, path + ": set an ACL with setfacl on a mount");
    CO_TRY(const Attributes file, co_await fs.stat(path));
    CO_TRY_OK_AT(path + " " + flags.name, co_await client::storeXattr(fs.metadata(), file.inode, flags.name, flags.value));
    co_return Ok{};
}

Task<Result<>> list(FileSystem& fs, std::string path, const XattrFlags& flags) {
    CO_TRY(const Attributes file, co_await fs.stat(path));
    CO_TRY_AT(path, auto names, co_await client::xattrNamesOf(fs.metadata(), file.inode));
    if (flags.json) print(nlohmann::json(names));
    else
        for (const auto& name : names) print(name + "\n");
    co_return Ok{};
}

Task<Result<>> removeOne(FileSystem& fs, std::string path, const XattrFlags& flags) {
    CO_TRY(const Attributes file, co_await fs.stat(path));
    CO_TRY_OK_AT(path + " " + flags.name, co_await fs.metadata().inodes.removeXattr(file.inode, flags.name));
    co_return Ok{};
}

} // namespace

void addXattr(Commands& all) {
    auto o = std::make_shared<XattrFlags>();
    auto add = [&](const std::string& name, const std::string& help, const std::string& example,
                   Task<Result<>> (*work)(FileSystem&, std::string, const XattrFlags&)) -> Flags& {
        Flags& f = all.add(name, help, example, [&all, o, work]() -> Result<int> {
            TRY(const auto path, remotePath(o->path));
            if (!o->name.empty() && !inANamespace(o->name))
                return usage(fmt::format("the name of an attribute begins with `user.`; write user.{} instead of \"{}\"",
                                         o->name.starts_with(".") ? o->name.substr(1) : o->name, o->name));
            return forPath(all.settings, path, [&](FileSystem& fs, std::string at) { return work(fs, at, *o); });
        });
        f.positional("PATH", o->path, "Path in SkuaFS");
        return f;
    };
    Flags& g = add("xattr get", "Prints an extended attribute", "skua xattr get /f user.color", get);
    g.positional("NAME", o->name, "Name of the attribute, such as user.color");
    g.flag("--json", o->json, "Print JSON");
    Flags& s = add("xattr set", "Sets an extended attribute", "skua xattr set /f user.color green", set);
    s.positional("NAME", o->name, "Name of the attribute, such as user.color");
    s.positional("VALUE", o->value, "Its value");
    Flags& l = add("xattr list", "Lists the names of extended attributes", "skua xattr list /f", list);
    l.flag("--json", o->json, "Print JSON");
    Flags& r = add("xattr remove", "Removes an extended attribute", "skua xattr remove /f user.color", removeOne);
    r.positional("NAME", o->name, "Name of the attribute, such as user.color");
}

} // namespace skua::cli
