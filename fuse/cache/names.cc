#include "fuse/cache/names.h"

#include "fuse/kernel/callers.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

constexpr u64 kRepeatsWithin = 10 * kSecond;
constexpr std::size_t kMostRepeats = 10'000;

Error stale(const Node& node) { return Error(Code::Stale, "the name " + node.name + " may refer to another file by now"); }

Task<> check(Mount& mount, Name name, InodeId inode, Result<>& all) {
    auto named = co_await mount.client.metadata.checkNamed(name.dir, name.name, inode);
    if (!named && all.code() != Code::Stale) all = named;
    co_return Ok{};
}

// Whether all of `names` are the node's.
Task<Result<>> checkAll(Mount& mount, NodePtr node, std::vector<Name> names) {
    Result<> all = Ok{};
    TaskGroup checks;
    for (Name& name : names) checks.spawn(check(mount, std::move(name), node->id, all));
    (void)co_await checks.all();
    co_return all;
}

bool oursAlone(const Node& node) { return node.pending || node.dropped; }

Task<Result<>> checkOnce(Mount& mount, NodePtr node, pid_t caller, Repeats& repeats, std::string target) {
    if (oursAlone(*node)) co_return Ok{};
    Result<> named = stale(*node);
    if (auto names = mount.nodes.usableNames(*node)) named = co_await checkAll(mount, node, std::move(*names));
    const bool repeated = repeats.take(caller, target);
    if (named.code() != Code::Stale) co_return named;
    if (repeated) co_return Ok{};
    repeats.refused(caller, std::move(target));
    co_return named;
}

} // namespace

void Repeats::refused(pid_t caller, std::string target) {
    const u64 now = clock_.now().value;
    if (until_.size() >= kMostRepeats) std::erase_if(until_, [&](const auto& one) { return one.second <= now; });
    if (until_.size() >= kMostRepeats) until_.clear();
    until_[{caller, std::move(target)}] = now + kRepeatsWithin;
}

bool Repeats::take(pid_t caller, const std::string& target) {
    const auto found = until_.find({caller, target});
    if (found == until_.end()) return false;
    const bool in_time = clock_.now().value < found->second;
    until_.erase(found);
    return in_time;
}

Task<Result<>> checkNames(Mount& mount, NodePtr node, pid_t caller) {
    return checkOnce(mount, std::move(node), caller, mount.repeats, {});
}

Task<Result<>> checkNamesToLink(Mount& mount, NodePtr node, pid_t caller, std::string new_name) {
    return checkOnce(mount, std::move(node), caller, mount.linkRepeats, std::move(new_name));
}

Task<Result<>> checkNamesUnlessOpen(Mount& mount, NodePtr node, pid_t caller) {
    if (node->exclusive && node->handles > 0) co_return Ok{}; // its maker fills it in: tar, rsync
    auto named = co_await checkNames(mount, node, caller);
    if (named.code() != Code::Stale || node->handles == 0 || !callers::hasDescriptor(caller, node->ino)) co_return named;
    (void)mount.repeats.take(caller);
    co_return Ok{};
}

Task<Result<shard::Open::Reply>> openByName(Mount& mount, NodePtr node, pid_t caller) {
    Result<shard::Open::Reply> reply = stale(*node);
    if (auto names = mount.nodes.usableNames(*node); names && names->empty()) {
        reply = co_await mount.client.metadata.open(node->id);
    } else if (names) {
        const Name one = std::move(names->back());
        names->pop_back();
        Result<> others = Ok{};
        if (!names->empty()) others = co_await checkAll(mount, node, std::move(*names));
        if (others) reply = co_await mount.client.metadata.openNamed(one.dir, one.name, node->id);
        else reply = others.error();
    }
    const bool repeated = mount.repeats.take(caller);
    if (repeated && (reply.code() == Code::Stale || reply.code() == Code::NotFound)) {
        reply = co_await mount.client.metadata.open(node->id);
    }
    // Gone since the kernel looked it up: it looks again, and finds what is there instead.
    if (!repeated && reply.code() == Code::NotFound) reply = stale(*node);
    if (!repeated && reply.code() == Code::Stale) mount.repeats.refused(caller);
    co_return reply;
}

} // namespace skua::fuse
