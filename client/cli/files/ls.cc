// ls: directories and files, short or long.
#include <grp.h>
#include <pwd.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cstdio>
#include <map>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"

namespace skua::cli {

namespace {

struct LsFlags {
    std::vector<std::string> paths;
    bool all = false, lengthy = false, directory = false, human = false, json = false, one = false;
};

// Of a user or a group. It is the number if this machine has no name for it.
template <class Row>
std::string nameOfId(u32 id, Row* (*find)(u32), char* Row::* field) {
    static std::map<u32, std::string> known; // one for each kind of Row
    auto& name = known[id];
    if (name.empty()) {
        const Row* row = find(id);
        name = row ? row->*field : std::to_string(id);
    }
    return name;
}

std::string line(const LsFlags& f, const client::Listed& e) {
    const Attributes a = e.attributes.value_or(Attributes{});
    char text[160];
    const std::string size = f.human ? humanBytes(a.size) : std::to_string(a.size);
    std::snprintf(text, sizeof text, "%s %3u %-8s %-8s %12s %s ", modeText(a.mode).c_str(), a.nlink,
                  nameOfId(a.uid, getpwuid, &passwd::pw_name).c_str(), nameOfId(a.gid, getgrgid, &group::gr_name).c_str(),
                  size.c_str(), humanTime(a.mtime).c_str());
    return text;
}

std::string columns(const std::vector<client::Listed>& all) {
    std::size_t widest = 1;
    for (const auto& e : all) widest = std::max(widest, shownName(e.name).size() + 2);
    winsize w{};
    const std::size_t width = ioctl(1, TIOCGWINSZ, &w) == 0 && w.ws_col > 0 ? w.ws_col : 80;
    const std::size_t across = std::max<std::size_t>(1, width / widest), down = (all.size() + across - 1) / across;
    std::string text;
    for (std::size_t row = 0; row < down; row++) {
        std::string out;
        for (std::size_t i = row; i < all.size(); i += down) {
            out.resize(i / down * widest, ' ');
            out += shownName(all[i].name);
        }
        text += out + "\n";
    }
    return text;
}

Task<> show(Client& client, const LsFlags& flags, const std::vector<client::Listed>& all, std::string dir, JsonList& json) {
    if (!flags.json && !flags.lengthy && !flags.one && isatty(1)) {
        print(columns(all));
        co_return;
    }
    for (const auto& e : all) {
        if (flags.json) {
            nlohmann::json one = e.attributes ? toJson(client, *e.attributes) : nlohmann::json::object();
            one["name"] = e.name;
            one["path"] = client::joinPath(dir, e.name);
            json.add(one);
            continue;
        }
        std::string text = (flags.lengthy ? line(flags, e) : "") + shownName(e.name);
        if (flags.lengthy && e.attributes && S_ISLNK(e.attributes->mode)) {
            auto target = co_await client.metadata.inodes.readLink(e.inode);
            text += " -> " + (target ? shownName(*target) : std::string("?"));
        }
        print(text + "\n");
    }
}

Task<int> ls(Client& client, const LsFlags& flags) {
    FileSystem fs(client);
    JsonList json;
    int code = kFine;
    bool first = true;
    for (const std::string& text : flags.paths) {
        auto path = remotePath(text);
        if (!path) co_return usage(path.error().detail);
        const auto follow = flags.lengthy || flags.directory ? client::Follow::kNotLast : client::Follow::kLast;
        auto place = co_await client::resolveExisting(client.metadata, *path, follow);
        if (!place) {
            code = fail(place.error());
            continue;
        }
        std::vector<client::Listed> all;
        std::string dir = client::parentOf(place->path);
        if (place->isDirectory() && !flags.directory) {
            auto listed = co_await fs.listIn(place->attributes->inode, place->path);
            if (!listed) {
                code = fail(listed.error());
                continue;
            }
            all = std::move(*listed);
            dir = place->path;
            if (!flags.all && !flags.json) std::erase_if(all, [](const client::Listed& e) { return e.name.starts_with("."); });
            if (!flags.json && flags.paths.size() > 1) print((first ? "" : "\n") + shownName(text) + ":\n");
        } else {
            all.push_back({flags.json ? place->name : text, place->attributes->inode, place->attributes});
        }
        first = false;
        co_await show(client, flags, all, dir, json);
    }
    if (flags.json) json.end();
    co_return code;
}

} // namespace

void addLs(Commands& all) {
    auto o = std::make_shared<LsFlags>();
    Flags& f = all.add("ls", "Lists directories", "skua ls -l /photos", [&all, o] {
        if (o->human && (!o->lengthy || o->json)) fail("warning: --human has no effect without -l, or with --json");
        if (o->paths.empty()) o->paths.push_back("/");
        return withClientCode(all.settings, [&](Client& client) { return ls(client, *o); });
    });
    f.positional("PATH", o->paths, "Paths in SkuaFS (default: /)", false);
    f.flag("-l", o->lengthy, "Also show modes, link counts, owners, sizes and times");
    f.flag("-a,--all", o->all, "Also show names that begin with a dot");
    f.flag("-d,--directory", o->directory, "Show directories themselves, not their content");
    f.flag("-1", o->one, "One name per line");
    f.flag("--human", o->human, "Show sizes such as 1.5 MiB");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
