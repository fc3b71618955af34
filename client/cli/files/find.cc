// find: paths below a directory that match.
#include <fmt/format.h>
#include <fnmatch.h>
#include <nlohmann/json.hpp>
#include <unordered_map>
#include "client/admin/check/endangered.h"
#include "client/cli/all.h"

namespace skua::cli {

namespace {

struct FindFlags {
    std::string path = "/", name, type, size, newer, depth;
    bool json = false, endangered = false;
};

// Contents that miss blocks, and which of them the walk came across.
struct Missing {
    u32 spans = 0, unreadable = 0;
    u32 unreadable_now = 0; // while disks are silent
    bool seen = false;
};
using MissingBlocks = std::unordered_map<u64, Missing>;

// "+1M": at least; "-1M": at most; "1M": exactly.
bool sizeMatches(const std::string& wanted, u64 bytes, u64 size) {
    return wanted[0] == '+' ? size >= bytes : wanted[0] == '-' ? size <= bytes : size == bytes;
}

// They have no path to print.
void tellPastOnes(const MissingBlocks& missing) {
    u64 past = 0, unreadable = 0;
    for (const auto& [_, m] : missing) {
        past += !m.seen;
        unreadable += !m.seen && m.unreadable + m.unreadable_now > 0;
    }
    if (past == 0) return;
    fail(fmt::format("{} past {} several in one failure domain, too{}", past,
                     past == 1 ? "version misses blocks or has" : "versions miss blocks or have",
                     unreadable ? fmt::format("; {} cannot be read", unreadable) : ""));
}

// False: some shards could not be asked, which is reported.
Task<bool> askMissing(Client& client, MissingBlocks& missing) {
    const auto keep = [&](const admin::EndangeredPart& c) {
        Missing& m = missing[c.content.value];
        m.spans += c.spans;
        m.unreadable += c.unreadable;
    };
    const auto keep_unreadable = [&](const admin::EndangeredPart& c) {
        if (c.unreadable > 0) missing[c.content.value].unreadable_now += c.unreadable;
    };
    auto judged = co_await admin::findEndangered(client, 0, keep);
    if (judged.complete && admin::anyDiskIsSilent(client.cluster))
        judged = co_await admin::findEndangered(client, 0, keep_unreadable, admin::Silent::kIsLost);
    for (const std::string& shard : judged.unjudged) fail("files that miss blocks could not be listed on " + shard);
    co_return judged.complete;
}

Task<int> find(Client& client, const FindFlags& flags, u64 bytes, u64 newer_ns, u32 depth) {
    FileSystem fs(client);
    auto path = remotePath(flags.path);
    if (!path) co_return usage(path.error().detail);
    MissingBlocks missing;
    bool complete = true;
    if (flags.endangered) complete = co_await askMissing(client, missing);
    JsonList json;
    const u64 now = client.clock.wall().value;
    client::Walk walk = reportingWalk(flags.endangered && missing.empty() ? 0 : depth);
    walk.enter = [&](const client::Walked& w) {
        const auto misses = missing.find(w.attributes.content.value);
        if (misses != missing.end()) misses->second.seen = true;
        else if (flags.endangered) return true;
        const char kind = modeText(w.attributes.mode)[0] == '-' ? 'f' : modeText(w.attributes.mode)[0];
        if (!flags.name.empty() && ::fnmatch(flags.name.c_str(), client::lastName(w.path).c_str(), 0) != 0) return true;
        if (!flags.type.empty() && flags.type[0] != kind) return true;
        if (!flags.size.empty() && !sizeMatches(flags.size, bytes, w.attributes.size)) return true;
        if (!flags.newer.empty() && w.attributes.mtime.value + newer_ns < now) return true;
        if (flags.json) {
            nlohmann::json one = toJson(client, w.attributes);
            one["path"] = w.path;
            if (flags.endangered) one["endangered_spans"] = std::max(misses->second.spans, misses->second.unreadable_now);
            if (flags.endangered) one["unreadable_spans"] = std::max(misses->second.unreadable, misses->second.unreadable_now);
            json.add(one);
        } else {
            print(shownName(w.path) + "\n");
            if (flags.endangered && misses->second.unreadable > 0)
                fail(w.path + ": cannot be read, because more blocks are lost than parity can replace");
            else if (flags.endangered && misses->second.unreadable_now > 0)
                fail(w.path + ": cannot be read until disks are back");
        }
        return true;
    };
    auto done = co_await client::walkTree(fs, *path, walk);
    if (!done) co_return fail(done.error());
    if (flags.json) json.end();
    if (flags.endangered && *path == "/" && depth == ~0u && walk.failures == 0) tellPastOnes(missing);
    co_return walk.failures || !complete ? kFailed : kFine;
}

Result<int> runFind(const Settings& settings, const FindFlags& o) {
    u64 bytes = 0, newer = 0, depth = ~0u;
    if (!o.size.empty()) { TRY(bytes, ofOption("--size", parseBytes(o.size.substr(o.size[0] == '+' || o.size[0] == '-')))); }
    if (!o.newer.empty()) { TRY(newer, ofOption("--newer", parseDuration(o.newer))); }
    if (o.type.size() > 1 || !std::string_view("fdlpscb").contains(o.type)) return usage("--type takes one of f d l p s c b");
    if (!o.depth.empty()) { TRY(depth, ofOption("--depth", parseCount(o.depth, 0, depth))); }
    return withClientCode(settings, [&](Client& client) { return find(client, o, bytes, newer, static_cast<u32>(depth)); });
}

} // namespace

void addFind(Commands& all) {
    auto o = std::make_shared<FindFlags>();
    Flags& f = all.add("find", "Finds paths by name, type, size and age", "skua find /logs --name '*.gz' --size +10M",
                       [&all, o] { return runFind(all.settings, *o); });
    f.positional("PATH", o->path, "Directory to search (default: /)", false);
    f.option("--name", o->name, "Pattern for the name, such as '*.jpg'");
    f.option("--type", o->type, "f: files, d: directories, l: symbolic links");
    f.option("--size", o->size, "+10M: at least, -4K: at most, 0: exactly this size");
    f.option("--newer", o->newer, "Changed within this time: 30s, 5m, 12h, 7d");
    f.option("--depth", o->depth, "Number of levels below PATH (default: all)");
    f.flag("--endangered", o->endangered, "Only files that miss blocks or have several in one failure domain, or cannot be read");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
