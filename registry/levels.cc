#include "registry/levels.h"

#include <algorithm>
#include <set>

namespace skua::registry {

namespace {
constexpr u64 kListenNs = 7 * kSecond; // then a new leader has heard every server that announces itself
} // namespace

Age Levels::heardAt(ServerId server) const {
    const auto at = servers_.find(server);
    return at == servers_.end() ? Age{} : std::max(at->second.beat_at, at->second.said_at);
}

Result<Announce::Reply> Levels::announced(const store::Reader& r, const Announce& a, Age now) {
    TRY(const ServerRow row, Servers::find(r, {a.server}, Error(Code::NotFound, "this server is not registered")));
    if (a.incarnation != row.incarnation) return Error(Code::Stale, "another process of this name has registered");
    if (a.release.size() > 64) return Error(Code::TooLarge, "a release's name has at most 64 bytes");
    Server& server = servers_[a.server];
    server.said = a;
    server.said_at = now;
    if (a.hold.said > hold_.said) hold_ = a.hold;
    const LevelRow level = ClusterLevel::get(r, {}).value_or(LevelRow{});
    return Announce::Reply{level.level, level.ready, hold_};
}

// The highest level that every running server knows, but at least the next one.
Levels::Aim Levels::aimOf(const store::Reader& r, Age now) const {
    const LevelRow row = ClusterLevel::get(r, {}).value_or(LevelRow{});
    if (row.ready < row.level) return {row, row.level, true};
    u32 level = newest();
    for (const auto& [id, server] : servers_)
        if (server.said.level != 0 && now.value <= heardAt(id).value + kSilentNs) level = std::min(level, server.said.level);
    return {row, std::max(level, row.level + 1), false};
}

Behind Levels::behind(const ServerRow& row, const Aim& aim, Age now) const {
    const auto at = servers_.find(row.id);
    if (at == servers_.end() || now.value > heardAt(row.id).value + kSilentNs) return Behind::kAway;
    const Announce& said = at->second.said; // by an earlier process: this one may be of another release
    if (said.incarnation != row.incarnation || said.level < aim.level) return Behind::kRelease;
    return aim.folders && said.format < aim.level ? Behind::kFolder : Behind::kNothing;
}

std::vector<ServerRow> Levels::servers(const store::Reader& r, Age now) const {
    std::set<ServerId> have_disks, retired;
    forEach<Disks>(r, [&](const StoredDisk& row) {
        const bool lost = row.disk.state == DiskState::kRemoved || (row.disk.state == DiskState::kDead && !row.by_silence);
        if (row.disk.state == DiskState::kRemoved) retired.insert(row.disk.server);
        if (!lost) have_disks.insert(row.disk.server);
    });
    std::vector<ServerRow> all;
    forEach<Servers>(r, [&](const ServerRow& row) {
        // A new leader does not wait to hear a server whose disks an administrator has removed.
        const bool unheard = retired.contains(row.id) && !servers_.contains(row.id);
        const bool gone = row.role == ServerRole::kBlocks && !have_disks.contains(row.id) &&
                          (unheard || now.value > std::max(heardAt(row.id), begunAt_).value + kSilentNs);
        if (row.role != ServerRole::kMount && !gone) all.push_back(row);
    });
    return all;
}

bool Levels::allReady(const store::Reader& r, const Aim& aim, Age now) const {
    const std::vector<ServerRow> all = servers(r, now);
    return !all.empty() &&
           std::ranges::all_of(all, [&](const ServerRow& row) { return behind(row, aim, now) == Behind::kNothing; });
}

u64 Levels::risesAt(const Aim& aim) const {
    const bool ends_old_clients = aim.row.level < levelFor(Feature::kEdits) && aim.level >= levelFor(Feature::kEdits);
    return std::max(readyFrom_.value + kRaiseAfter, ends_old_clients ? oldClientsUntil_.value : 0);
}

std::optional<SetLevel> Levels::next(const store::Reader& r, Age now) {
    const Aim aim = aimOf(r, now);
    if (std::exchange(sawOldClient_, false)) oldClientsUntil_ = {now.value + kAfterOldClients};
    if (std::exchange(aimedAt_, aim.level) != aim.level) readyFrom_ = {};
    if (!allReady(r, aim, now)) {
        // A restart takes a moment, and is no reason to count from the start.
        if (notReadyFrom_.value == 0) notReadyFrom_ = now;
        if (now.value > notReadyFrom_.value + kSilentNs) readyFrom_ = {};
        return std::nullopt;
    }
    notReadyFrom_ = {};
    if (aim.folders) return SetLevel{aim.row.level, aim.row.level};
    if (readyFrom_.value == 0) readyFrom_ = now;
    // A folder has a later format already: the registry was recovered, and its rows lack what it had decided; or it is new.
    u32 had = kOldestLevel;
    for (const auto& [_, server] : servers_) had = std::max(had, server.said.format);
    if (had > aim.row.level) return SetLevel{std::min(had, aim.level), aim.row.ready};
    if (hold_.held || now.value < risesAt(aim)) return std::nullopt;
    return SetLevel{aim.level, aim.row.ready};
}

Result<std::optional<SetLevel>> Levels::told(const store::Reader& r, const Upgrade& word, raft::Time now) {
    const Aim aim = aimOf(r, now.age);
    const bool rises = !word.hold && !aim.folders && newest() >= aim.level;
    if (rises && !allReady(r, aim, now.age))
        return Error(Code::Conflict, "a server does not respond, or does not know the next level; `skua admin upgrade` names it");
    hold_ = {std::max(now.wall, Wall{hold_.said.value + 1}), word.hold};
    if (!rises) return std::optional<SetLevel>();
    return std::optional(SetLevel{aim.level, aim.row.ready});
}

u32 Levels::newest() const {
    u32 level = kOldestLevel;
    for (const auto& [_, server] : servers_) level = std::max(level, server.said.level);
    return level;
}

GetLevels::Reply Levels::report(const store::Reader& r, Age now) const {
    Aim aim = aimOf(r, now);
    GetLevels::Reply reply;
    reply.level = aim.row.level;
    reply.ready = aim.row.ready;
    reply.newest = newest();
    reply.hold = hold_;
    const bool rises = !aim.folders && reply.newest >= aim.level;
    if (rises && !hold_.held && readyFrom_.value != 0 && allReady(r, aim, now))
        reply.rises_in_ms = 1 + (risesAt(aim) - std::min(now.value, risesAt(aim))) / kMillisecond;
    if (!rises) aim = {aim.row, aim.row.level, true}; // there is no newer release here: who lacks this one's level?
    for (const ServerRow& row : servers(r, now)) {
        ServerLevel one;
        one.id = row.id;
        one.behind = behind(row, aim, now);
        one.silent_ms = (now.value - std::max(heardAt(row.id), begunAt_).value) / kMillisecond;
        if (const auto at = servers_.find(row.id); at != servers_.end() && at->second.said.incarnation == row.incarnation) {
            const Announce& said = at->second.said;
            one.release = said.release;
            one.level = said.level;
            one.format = said.format;
            one.groups = said.groups;
            reply.kept = reply.kept || said.hold == hold_;
        }
        // The servers bring the hold, too, so the leader knows everything once each has announced itself.
        if (one.level == 0 && now.value < begunAt_.value + kListenNs) reply.listening = true;
        reply.servers.push_back(std::move(one));
    }
    return reply;
}

bool Levels::knows(ServerId server, u32 level) const {
    const auto at = servers_.find(server);
    return at != servers_.end() && at->second.said.level >= level;
}

bool Levels::mayHaveGroups(const store::Reader& r, ServerId server) const {
    const u32 ready = ClusterLevel::get(r, {}).value_or(LevelRow{}).ready;
    if (ready == kOldestLevel) return true;
    const auto row = Servers::get(r, {server});
    const auto at = servers_.find(server);
    return row && at != servers_.end() && at->second.said.incarnation == row->incarnation && at->second.said.format >= ready;
}

} // namespace skua::registry
