#include "client/vfs/space_account.h"

#include <cstring>
#include <numeric>
#include <utility>
#include "client/vfs/vfs.h"
#include "core/data/geometry.h"

namespace skua::vfs {

namespace {
constexpr u64 kLookForRemovedEvery = 10 * kSecond, kBlock = 4096;

Task<Result<client::Ranges>> holesIn(Content& content, u64 from, u64 to) {
    client::Ranges holes;
    holes.add(std::max(from, content.size()), to);
    to = std::min(to, content.size());
    while (from < to) {
        auto data = co_await content.seek(from, true);
        if (data.code() == Code::NoAttribute) data = to;
        CO_TRY_OK(data);
        holes.add(from, std::min(*data, to));
        if (*data >= to) break;
        CO_TRY(from, co_await content.seek(*data, false));
    }
    co_return holes;
}

// What the shards do not count towards the quota: uncommitted growth, and all of a file that was removed and is still open.
u64 uncounted(const Node& node) {
    const bool removed = node.content && node.attributes.nlink == 0;
    return growthOf(node) + (removed ? node.attributes.stored : 0);
}

// An edit inside a file costs only what it changes, so a database can roll back on full disks. Growth is judged by the whole
// size.
u64 bytesToStore(const Content& content, u64 offset, std::span<const u8> bytes) {
    const u64 end = offset + bytes.size(), size = std::max(end, content.size());
    const bool inside = !content.noBase() && content.committed() && end <= content.committed()->size;
    return inside ? std::min(size, content.overlay().bytes() + bytes.size()) : size;
}

// Whether the write only replaces uncommitted bytes, or repeats what the file has. A commit on full disks leaves out unchanged
// pages (client/data/edit.cc), so a rollback of any size needs no space.
Task<bool> needsNoMoreSpace(const Call& call, std::shared_ptr<Content> content, u64 offset, std::span<const u8> bytes) {
    const u64 end = offset + bytes.size();
    if (content->noBase() || !content->committed() || end > content->committed()->size) co_return false;
    const client::FileReader::Gone gone = [&call] { return call.gone(); };
    for (u64 at = offset; (at = content->overlay().contiguous(at, end)) < end;) {
        const auto old = co_await content->read(at, content->overlay().at(at, end).end - at, &gone);
        if (!old || old->empty() || call.gone()) co_return false;
        for (const Buffer& part : *old) {
            if (std::memcmp(part.data(), &bytes[at - offset], part.size()) != 0) co_return false;
            at += part.size();
        }
    }
    co_return true;
}

} // namespace

u64 growthOf(const Node& node, u64 more, u64 size) {
    const Content* content = node.content.get();
    if (!content) return 0;
    const u64 before = node.attributes.stored, kept = content->noBase() ? 0 : before;
    const u64 after = std::min(std::max(size, content->size()), kept + content->overlay().bytes() + more);
    return after - std::min(after, before);
}

SpaceAccount::SpaceAccount(Vfs& vfs, Event& stop) : vfs_(vfs), stop_(stop) {
    vfs.client.spaceWait.unwanted = [&vfs](ContentId content) { return vfs.commits.unwanted(content); };
    vfs.client.spaceWait.reservedDataWaits = [&vfs] { return vfs.commits.anyInReservedSpace(); };
}

SpaceAccount::~SpaceAccount() {
    vfs_.client.spaceWait.unwanted = {};
    vfs_.client.spaceWait.reservedDataWaits = {};
}

void SpaceAccount::close() {
    client::Claims& claims = vfs_.client.claims;
    vfs_.client.spaceWait.stop();
    claims.stop();
    while (!promises_.empty()) release(*NodePtr(promises_.begin()->second.node), 0);
    if (claims.active()) vfs_.start(claims.renew());
}

InodeId SpaceAccount::quotaOf(const Node& node) const { return vfs_.client.metadata.policies.lastOf(node.dir).quota_root; }

u64 SpaceAccount::promised(const Node& node) const {
    const auto at = promises_.find(node.ino);
    return at == promises_.end() ? 0 : at->second.holes.bytes();
}

u64 SpaceAccount::promisedIn(InodeId quota) const {
    const auto at = promisedByQuota_.find(quota);
    return at == promisedByQuota_.end() ? 0 : at->second;
}

Task<Result<>> SpaceAccount::checkQuota(NodePtr node, u64 more) {
    const InodeId quota = quotaOf(*node);
    if (quota.none()) co_return Ok{};
    std::set<NodePtr>& dirty = dirty_[quota];
    std::erase_if(dirty, [](const NodePtr& other) { return uncounted(*other) == 0 && other->lock.free() > 0; });
    dirty.insert(node);
    if (more == 0) co_return Ok{};
    if (node->attributes.stored > 0) (void)co_await vfs_.attributes.refresh(node); // another client may have removed it
    shard::Amount all{more + promisedIn(quota), 0};
    for (const NodePtr& one : dirty) all.bytes += uncounted(*one);
    co_return co_await vfs_.client.metadata.quotas.check(quota, all);
}

Task<Result<>> SpaceAccount::admit(NodePtr node, u64 from, u64 to) {
    const auto promise = promises_.find(node->ino);
    const u64 covered = promise == promises_.end() ? 0 : promise->second.holes.bytesIn(from, to);
    const u64 growth = growthOf(*node, to - from, to) - growthOf(*node), rest = growth - std::min(growth, covered);
    const bool has_promise = promise != promises_.end();
    auto fits = co_await checkQuota(node, rest);
    if (fits.code() == Code::OverQuota) { // in a sparse file, the growth was only an estimate
        CO_TRY(const client::Ranges holes, co_await holesIn(*node->content, from, to));
        if (holes.bytes() <= covered) fits = Ok{};
    }
    CO_TRY_OK(fits);
    // A file with a promise may also overwrite what it has written, as far as the disks allow.
    const bool in_blocks = !node->dropped() && std::max(to, node->content->size()) > kMaxInline;
    const client::FullSpan span(vfs_.client.metadata.policies.lastOf(node->dir));
    if (has_promise && (covered == to - from || to <= node->content->size())) vfs_.client.claims.wrote(to - from, span);
    else if (in_blocks) { CO_TRY_OK(co_await vfs_.client.claims.admit(to - from - covered, span)); }
    if (covered > 0) node->content->usesReservedSpace();
    release(*node, from, to);
    co_return Ok{};
}

Task<Result<>> SpaceAccount::reserve(NodePtr node, u64 from, u64 to, bool zeroed) {
    CO_TRY(client::Ranges holes, co_await holesIn(*node->content, from, to));
    const u64 unstored = holes.bytes();
    if (zeroed) holes.add(from, to);
    const u64 stored = holes.bytes() - unstored; // counts towards the quota already
    if (const auto before = promises_.find(node->ino); before != promises_.end())
        for (const auto& range : before->second.holes) holes.remove(range.first, range.second);
    if (holes.bytes() == 0) co_return Ok{};
    CO_TRY_OK(co_await checkQuota(node, holes.bytes() - std::min(holes.bytes(), stored)));
    const Policy policy = co_await vfs_.commits.policyFor(node);
    const auto earlier = promises_.find(node->ino);
    const client::FullSpan span = earlier == promises_.end() ? client::FullSpan(policy) : earlier->second.span;
    CO_TRY_OK(co_await vfs_.client.claims.claim(holes.bytes(), span));
    Promise& promise = promises_.try_emplace(node->ino, Promise{node, quotaOf(*node), span, {}}).first->second;
    for (const auto& range : holes) promise.holes.add(range.first, range.second);
    promisedByQuota_[promise.quota] += holes.bytes();
    if (!std::exchange(looking_, true)) vfs_.start(releaseRemovedByOthers());
    co_return Ok{};
}

void SpaceAccount::release(const Node& node, u64 from, u64 to) {
    const auto at = promises_.find(node.ino);
    if (at == promises_.end()) return;
    Promise& promise = at->second;
    const u64 before = promise.holes.bytes();
    promise.holes.remove(from, to);
    vfs_.client.claims.release(before - promise.holes.bytes(), promise.span);
    promisedByQuota_[promise.quota] -= before - promise.holes.bytes();
    if (promise.holes.bytes() == 0) promises_.erase(at);
}

void SpaceAccount::releaseIfRemoved(const Node& node) {
    if (node.attributes.nlink == 0 && node.uses.handles() == 0) release(node, 0);
}

Task<> SpaceAccount::releaseRemovedByOthers() {
    while (!promises_.empty()) {
        auto waiting = stop_.wait(vfs_.clock, kLookForRemovedEvery);
        const bool stopped = co_await waiting;
        if (stopped) break;
        std::vector<NodePtr> nodes;
        std::vector<InodeId> inodes;
        for (const auto& [_, promise] : promises_) {
            if (promise.node->pending() || promise.node->uses.handles() > 0) continue;
            nodes.push_back(promise.node);
            inodes.push_back(promise.node->id);
        }
        const auto now = co_await vfs_.client.metadata.inodes.getAttrs(std::move(inodes));
        for (std::size_t i = 0; now && i < nodes.size(); i++)
            if (!(*now)[i] || (*now)[i]->nlink == 0) release(*nodes[i], 0);
    }
    looking_ = false;
}

// Told by write() already: many programs expect ENOSPC there, not of fsync() or close().
Task<Result<>> SpaceAccount::room(NodePtr node, u64 size) {
    if (node->dropped()) co_return Ok{};
    const Stream* const stream = node->content->stream().get();
    bool freshened = false, asked = stream != nullptr;
    for (bool fresh = false;;) {
        const Policy& policy = stream ? stream->policy() : vfs_.client.metadata.policies.lastOf(node->dir);
        if (size <= client::inlineMost(policy)) co_return Ok{};
        const u64 span = std::min<u64>(size, geometry::maxSpan(policy));
        const Geometry g = geometry::choose(policy, span);
        const u64 block = geometry::blockLength(g, static_cast<u32>(span));
        const u32 domains = client::leastDomains(g);
        u64 room = vfs_.client.services.roomIn(domains);
        // SQLite, for one, calls an ENOSPC of fsync() an I/O error; only that of write() is "full" to it.
        if (room >= block && !std::exchange(freshened, true)) {
            (void)co_await vfs_.client.services.freshenRoom(room);
            if (node->content->stream().get() != stream) co_return Ok{};
            room = vfs_.client.services.roomIn(domains);
        }
        if (room >= block) co_return Ok{};
        if (!std::exchange(asked, true)) { // what the folder wants may be something else by now, and find room
            (void)co_await vfs_.commits.policyFor(node);
        } else {
            if (std::exchange(fresh, true) || !vfs_.client.services.mayRefresh()) break;
            (void)co_await vfs_.client.cluster.refresh();
        }
        if (node->content->stream().get() != stream) co_return Ok{};
    }
    co_return Error(Code::NoSpace, "the disks are full");
}

Task<Result<>> SpaceAccount::spend(const Call& call, NodePtr node, u64 offset, std::span<const u8> bytes) {
    for (const Monotonic since = vfs_.clock.now();;) {
        auto room = co_await this->room(node, bytesToStore(*node->content, offset, bytes));
        if (!room && !call.gone()) {
            const bool harmless = co_await needsNoMoreSpace(call, node->content, offset, bytes);
            if (harmless) co_return Ok{};
        }
        if (room) room = co_await admit(node, offset, offset + bytes.size());
        if (room.code() != Code::NoSpace || call.gone()) co_return room;
        const bool again = co_await vfs_.client.spaceWait.pause(since);
        if (!again) co_return room;
    }
}

// The commit needs the policy anyway, and write() learns the quota from it. Other errors show later.
Task<Result<>> SpaceAccount::spendInode(InodeId dir) {
    const auto policy = co_await vfs_.client.metadata.policies.of(dir);
    if (!policy) co_return Ok{};
    const shard::Amount one{0, 1};
    co_return co_await vfs_.client.metadata.quotas.check(policy->quota_root, one);
}

// --- what df shows -----------------------------------------------------------------------------------------

Task<Result<>> SpaceAccount::askServers() {
    client::Client& client = vfs_.client;
    (void)co_await client.cluster.refresh();
    CO_TRY(const auto inodes, co_await client::inodesByShard(client.cluster, client.metadata.caller));
    (void)co_await client.claims.refresh();
    inodes_ = std::accumulate(inodes.begin(), inodes.end(), u64{0});
    co_return Ok{};
}

Task<Result<>> SpaceAccount::askQuota(InodeId dir) {
    const auto policy = co_await vfs_.client.metadata.policies.of(dir, true);
    if (policy && !policy->quota_root.none()) (void)co_await vfs_.client.metadata.quotas.get(policy->quota_root, 0);
    quotaAsked_.erase(dir);
    co_return Ok{};
}

Task<Result<>> SpaceAccount::learn() { return vfs_.askBriefly(spaceAsked_, askServers()); }

Task<Result<struct statvfs>> SpaceAccount::statfs(InodeId dir) {
    Task<Result<>> quota_heard = vfs_.askBriefly(quotaAsked_[dir], askQuota(dir));
    const auto heard = co_await learn();
    (void)co_await std::move(quota_heard);
    CO_TRY_OK(heard);
    if (!inodes_) co_return Error(Code::Unavailable, "no server has said yet how much room there is");
    const Policy& policy = vfs_.client.metadata.policies.lastOf(dir);
    const client::FsSpace space = client::knownSpace(vfs_.client, client::FullSpan(policy));
    const shard::Quota* quota = vfs_.client.metadata.quotas.last(policy.quota_root);
    struct statvfs st{};
    st.f_bsize = st.f_frsize = kBlock;
    st.f_namemax = kMaxName;
    st.f_blocks = space.capacity_logical / kBlock;
    st.f_bfree = st.f_bavail = space.free_logical / kBlock;
    if (quota && quota->limit.bytes != 0) {
        const u64 used = quota->used.bytes + promisedIn(policy.quota_root);
        st.f_blocks = quota->limit.bytes / kBlock;
        st.f_bfree = (quota->limit.bytes - std::min(quota->limit.bytes, used)) / kBlock;
        st.f_bavail = std::min(st.f_bavail, st.f_bfree);
    }
    constexpr u64 kUnlimitedInodes = 1ull << 40;
    const bool limited = quota && quota->limit.inodes != 0;
    st.f_files = limited ? quota->limit.inodes : kUnlimitedInodes;
    st.f_ffree = st.f_favail = st.f_files - std::min(st.f_files, limited ? quota->used.inodes : *inodes_);
    co_return st;
}

} // namespace skua::vfs
