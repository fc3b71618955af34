#include "fuse/cache/directory_checks.h"

#include "fuse/mount.h"

namespace skua::fuse {

namespace {
constexpr u64 kNoticesGather = 30 * kMillisecond; // after a notice, the watch pauses, so the next one may be late
constexpr u64 kAboveEvery = 100 * kMillisecond;   // directories further up are checked at most so often
} // namespace

DirectoryChecks::DirectoryChecks(Mount& mount) : mount_(mount), repeats_(mount.clock) {}

// The shard would have told this mount of any change since then, and has told it of none.
bool DirectoryChecks::quietSince(ShardId shard, u64 time) {
    LastNotice& last = notices_[shard];
    if (const u64 tick = mount_.vfs.attributes.lastNotice(shard); tick != last.tick) last = {tick, mount_.clock.now().value};
    return time > last.seenAt + kNoticesGather && mount_.client.metadata.watches.alive(shard);
}

// The kernel keeps only the latest name of a directory.
bool DirectoryChecks::reachedByName(const Node& dir) {
    return !dir.usedNames().empty() && dir.usedNames().back().name == Name{dir.dir, dir.name} &&
           mount_.clock.now().value < dir.usedNames().back().until;
}

Task<> DirectoryChecks::confirmName(NodePtr dir, bool& moved) {
    const u64 asked = mount_.clock.now().value;
    const auto named = co_await mount_.client.metadata.contents.checkNamed(dir->dir, dir->name, dir->id);
    kernel(dir).confirmedAt = named ? asked : 0;
    if (named.code() == Code::Stale) moved = true;
}

// If the servers do not answer, the request itself reports that.
Task<DirectoryChecks::State> DirectoryChecks::stateOf(NodePtr dir) {
    if (dir->id == mount_.nodes.root() || mount_.client.metadata.leases.holdsNew(dir->id)) co_return State::kInPlace;
    const bool by_name = reachedByName(*dir);
    const bool quiet = quietSince(dir->id.shard(), kernel(dir).confirmedAt);
    if ((!by_name || quietSince(dir->dir.shard(), kernel(dir).confirmedAt)) && quiet) co_return State::kInPlace;
    const u64 now = mount_.clock.now().value;
    bool moved = false;
    if (by_name) {
        TaskGroup checks;
        for (const NodePtr& one : mount_.nodes.upFrom(dir->id))
            if (reachedByName(*one) && (one == dir || now > kernel(one).confirmedAt + kAboveEvery))
                checks.spawn(confirmName(one, moved));
        (void)co_await checks.all();
        if (!moved) co_return State::kInPlace;
    }
    const auto is = co_await mount_.client.metadata.inodes.getAttr(dir->id);
    const bool removed = is ? is->nlink == 0 : is.code() == Code::NotFound;
    kernel(dir).confirmedAt = is && !removed && !moved ? now : 0;
    co_return removed ? State::kRemoved : moved ? State::kMoved : State::kInPlace;
}

Task<Result<>> DirectoryChecks::before(NodePtr dir, pid_t caller, std::string name) {
    const State state = co_await stateOf(dir);
    const bool repeated = repeats_.take(caller, name);
    if (state == State::kInPlace || (state == State::kMoved && repeated)) co_return Ok{};
    // A repetition may never arrive, and a later request for the same name must not get ENOENT because of that.
    const std::string this_directory = "/" + std::to_string(dir->ino);
    if (state == State::kRemoved) {
        if (repeats_.take(caller, this_directory)) co_return Error(Code::NotFound, "the directory " + dir->name + " was removed");
        repeats_.refused(caller, this_directory);
    }
    repeats_.refused(caller, std::move(name));
    co_return Error(Code::Stale, "the name " + dir->name + " may refer to another directory by now");
}

Task<Error> DirectoryChecks::explain(NodePtr dir, pid_t caller, std::string name, Error error) {
    if (error.code != Code::NotFound) co_return error;
    kernel(dir).confirmedAt = 0;
    const State state = co_await stateOf(dir);
    if (state != State::kRemoved) co_return error;
    const auto again = co_await before(dir, caller, std::move(name));
    co_return again ? error : again.error();
}

} // namespace skua::fuse
