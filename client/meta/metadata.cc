// Compiled alone.
#include "client/meta/metadata.h"

#include <algorithm>
#include "core/base/log.h"
#include "core/data/geometry.h"
#include "core/data/names.h"

namespace skua::client {

Metadata::Metadata(Clock& clock, net::Transport& transport, Cluster& cluster, ClientId client, Random random,
                   net::CallerLimits limits)
    : salt_(client.value),
      clock_(clock),
      cluster_(cluster),
      caller_(clock, transport, cluster, client, random, limits),
      reservations_(clock, caller_),
      watches_(clock, caller_, [this](InodeId dir) { leases_.recalled(dir); }),
      leases_(clock, caller_, watches_, reservations_, snapshots_),
      locks_(clock, caller_),
      spread_(clock, cluster, caller_) {}

void Metadata::setLimits(net::LimitsPtr limits) {
    limits_ = std::move(limits);
    leases_.setLimits(limits_);
    if (!limits_) return;
    caller_.signReads(); // a shard gives a write key only to the owner of the reservation
    reservations_.wantKeys();
}

// --- reads ---------------------------------------------------------------------------------------------

Task<Result<Entry>> Metadata::lookup(InodeId dir, std::string name) {
    CO_TRY_OK(checkName(name));
    std::optional<Watches::Asking> asking; // until the attributes are there, too
    if (!isAlias(dir)) asking.emplace(watches_, dir.shard());
    shard::Lookup request{dir, name};
    auto found = co_await leases_.query(groupOf(dir.shard()), request);
    if (found.code() == Code::NotFound && name == kSnapshotsName && !isAlias(dir)) {
        CO_TRY(const InodeId index, co_await snapshots_.indexOf(dir));
        found = shard::Lookup::Reply{index, {}, {}};
    }
    CO_TRY(auto reply, std::move(found));
    if (!reply.attributes) { CO_TRY(reply.attributes, co_await getAttr(reply.inode)); }
    co_return Entry{reply.inode, reply.edge, *reply.attributes};
}

Task<Result<Attributes>> Metadata::getAttr(InodeId inode) {
    const shard::GetAttr request{{inode}};
    CO_TRY(auto reply, co_await leases_.query(groupOf(inode.shard()), request));
    if (reply.attributes.size() != 1 || !reply.attributes[0]) co_return Error(Code::NotFound, "this inode is gone");
    co_return *reply.attributes[0];
}

Task<> Metadata::getAttrsOf(ShardId shard, std::vector<InodeId> inodes, std::vector<std::size_t> places,
                            std::vector<std::optional<Attributes>>& into, Error& error) {
    constexpr std::size_t kAtOnce = 4096;
    for (std::size_t from = 0; from < inodes.size(); from += kAtOnce) {
        const std::size_t to = std::min(from + kAtOnce, inodes.size());
        shard::GetAttr request;
        request.inodes.assign(inodes.begin() + static_cast<std::ptrdiff_t>(from),
                              inodes.begin() + static_cast<std::ptrdiff_t>(to));
        auto reply = co_await leases_.query(groupOf(shard), request);
        if (!reply) {
            error = reply.error();
            co_return Ok{};
        }
        for (std::size_t i = 0; i < reply->attributes.size() && from + i < to; i++) into[places[from + i]] = reply->attributes[i];
    }
    co_return Ok{};
}

Task<Result<std::vector<std::optional<Attributes>>>> Metadata::getAttrs(std::vector<InodeId> inodes) {
    std::map<u16, std::pair<std::vector<InodeId>, std::vector<std::size_t>>> by_shard;
    for (std::size_t i = 0; i < inodes.size(); i++) {
        auto& [ids, places] = by_shard[inodes[i].shard().value];
        ids.push_back(inodes[i]);
        places.push_back(i);
    }
    std::vector<std::optional<Attributes>> all(inodes.size());
    Error error;
    TaskGroup group;
    for (auto& [shard, of] : by_shard)
        group.spawn(getAttrsOf(ShardId{shard}, std::move(of.first), std::move(of.second), all, error));
    (void)co_await group.all();
    if (error.code != Code::Ok) co_return error;
    co_return all;
}

Task<Result<shard::ReadDir::Reply>> Metadata::readDir(InodeId dir, u64 cookie, u32 limit, bool attributes) {
    return list({dir, cookie, limit}, attributes);
}

Task<Result<shard::ReadDir::Reply>> Metadata::readDirFully(InodeId dir, u64 cookie, u32 limit) {
    return list({dir, cookie, limit, features_.serversKnow(Feature::kFewerReads)}, true);
}

Task<Result<shard::ReadDir::Reply>> Metadata::list(shard::ReadDir request, bool attributes) {
    CO_TRY(auto reply, co_await leases_.query(groupOf(request.dir.shard()), request));
    if (!attributes) co_return reply;
    std::vector<InodeId> elsewhere;
    std::vector<std::size_t> places;
    for (std::size_t i = 0; i < reply.entries.size(); i++)
        if (!reply.entries[i].attributes) {
            elsewhere.push_back(reply.entries[i].inode);
            places.push_back(i);
        }
    if (elsewhere.empty()) co_return reply;
    CO_TRY(auto found, co_await getAttrs(std::move(elsewhere)));
    for (std::size_t i = 0; i < places.size(); i++) reply.entries[places[i]].attributes = found[i];
    co_return reply;
}

Task<Result<shard::Open::Reply>> Metadata::open(InodeId inode, Known known) {
    shard::Open request{inode, known};
    co_return co_await leases_.query(groupOf(inode.shard()), request);
}

Task<Result<shard::Spans::Reply>> Metadata::spans(ContentId content, Generation generation, u64 from, u32 limit, bool exact) {
    shard::Spans request{content, generation, from, limit, {}, exact};
    const auto own = limit == 0 && limits_ ? reservations_.find(content) : nullptr;
    if (own) request.range = own->keys.range;
    auto reply = co_await leases_.query(groupOf(content.shard()), request);
    if (!own || reply.code() != Code::Stale) co_return reply;
    CO_TRY_OK(co_await reservations_.fetchKeys(own)); // the cluster's key was rotated
    request.range = own->keys.range;
    co_return co_await leases_.query(groupOf(content.shard()), request);
}

Task<Result<std::vector<shard::PatchedWindow>>> Metadata::patched(ContentId content) {
    const shard::GetPatched request{content};
    CO_TRY(auto reply, co_await leases_.query(groupOf(content.shard()), request));
    co_return std::move(reply.windows);
}

Task<Result<std::string>> Metadata::readLink(InodeId inode) {
    shard::ReadLink request{inode};
    CO_TRY(auto reply, co_await leases_.query(groupOf(inode.shard()), request));
    co_return reply.target;
}

Task<Result<std::string>> Metadata::getXattr(InodeId inode, std::string name) {
    if (name.empty() || name.size() > kMaxXattrName) co_return Error(Code::Invalid, "a name of an attribute has 1 to 255 bytes");
    shard::GetXattr request{inode, name};
    CO_TRY(auto reply, co_await leases_.query(groupOf(inode.shard()), request));
    co_return reply.value.value;
}

Task<Result<std::vector<std::string>>> Metadata::listXattr(InodeId inode) {
    shard::ListXattr request{inode};
    CO_TRY(auto reply, co_await leases_.query(groupOf(inode.shard()), request));
    co_return reply.names;
}

Task<Result<InodeId>> Metadata::getParent(InodeId dir) {
    shard::GetParent request{dir};
    CO_TRY(auto reply, co_await leases_.query(groupOf(dir.shard()), request));
    co_return reply.parent;
}

Task<> Metadata::usageOf(ShardId shard, shard::Usage::Reply& sum, Error& error) {
    shard::Usage request;
    auto reply = co_await caller_.query(groupOf(shard), request);
    if (!reply) {
        error = reply.error();
        co_return Ok{};
    }
    sum.inodes += reply->inodes;
    sum.files += reply->files;
    sum.directories += reply->directories;
    sum.bytes += reply->bytes;
    sum.past_bytes += reply->past_bytes;
    sum.garbage_blocks += reply->garbage_blocks;
    co_return Ok{};
}

Task<Result<shard::Usage::Reply>> Metadata::usage() {
    shard::Usage::Reply sum;
    Error error;
    TaskGroup group;
    for (u16 s = 0; s < cluster_.shards(); s++) group.spawn(usageOf(ShardId{s}, sum, error));
    (void)co_await group.all();
    if (error.code != Code::Ok) co_return error;
    co_return sum;
}

// --- attributes and contents ------------------------------------------------------------------------------

Task<Result<Attributes>> Metadata::setAttr(shard::SetAttr request) {
    const GroupId group = groupOf(request.inode.shard());
    CO_TRY(auto reply, co_await leases_.mutate(group, std::move(request)));
    co_return reply.attributes;
}

Task<Result<>> Metadata::setXattr(InodeId inode, std::string name, std::string value, shard::XattrMode mode) {
    if (name.empty() || name.size() > kMaxXattrName) co_return Error(Code::Invalid, "a name of an attribute has 1 to 255 bytes");
    if (name.size() + value.size() > kMaxXattrs) co_return Error(Code::NoSpace, "attributes have at most 4 KiB together");
    const shard::SetXattr request{inode, {std::move(name), {std::move(value)}}, mode};
    CO_TRY_OK(co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return Ok{};
}

Task<Result<>> Metadata::removeXattr(InodeId inode, std::string name) {
    if (name.empty() || name.size() > kMaxXattrName) co_return Error(Code::Invalid, "a name of an attribute has 1 to 255 bytes");
    shard::RemoveXattr request{inode, name};
    CO_TRY_OK(co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return Ok{};
}

namespace {
// Where a request has its spans, and of which content they are.
template <class R>
auto& spansOf(R& request) {
    if constexpr (requires { request.content.spans; }) return request.content.spans;
    else return request.spans;
}
template <class R>
ContentId contentOf(const R& request) {
    if constexpr (requires { request.content.spans; }) return request.content.content;
    else if constexpr (requires { request.upload; }) return request.upload.content;
    else return request.content;
}
InodeId editedBy(const shard::EditContent& request) { return request.inode; }
InodeId editedBy(const auto&) { return {}; }
} // namespace

template <class R>
Task<Result<typename R::Reply>> Metadata::commit(GroupId group, R request, Commit when) {
    constexpr int kMends = 4; // a disk that moves so often while one file is written has other troubles
    for (int attempt = 0;; attempt++) {
        const bool last = spansOf(request).empty() || !mend_ || attempt == kMends;
        if (last) co_return co_await leases_.mutate(group, std::move(request), when);
        R copy = request;
        auto reply = co_await leases_.mutate(group, std::move(copy));
        if (reply.code() != Code::Stale) co_return reply;
        CO_TRY_OK(co_await mend_(request.reservation, contentOf(request), editedBy(request), spansOf(request)));
    }
}

Task<Result<shard::CommitFile::Reply>> Metadata::commitFile(shard::CommitFile request, Commit when) {
    CO_TRY_OK(checkName(request.name));
    const GroupId group = groupOf(request.dir.shard());
    co_return co_await commit(group, std::move(request), when);
}

// The reservation is one of the file's shard, and tells its level.
Task<Result<shard::KeptAsIn>> Metadata::keptAsIn(InodeId dir, std::shared_ptr<Reservation> at_shard) {
    shard::KeptAsIn kept;
    if (dir.none() || !at_shard || !at_shard->has(Feature::kOwnRetention)) co_return kept;
    kept.dir = dir;
    if (dir.shard() == at_shard->shard) co_return kept;
    const auto policy = co_await policyOf(dir);
    if (policy) kept.retention = policy->retention;
    else if (policy.code() != Code::NotFound) co_return policy.error();
    co_return kept;
}

Task<Result<Attributes>> Metadata::setContent(shard::SetContent request, InodeId dir) {
    const ShardId shard = request.inode.shard();
    CO_TRY(request.kept, co_await keptAsIn(dir, reservations_.find(shard, request.reservation)));
    request.locks = locks_.sessionOf(request.inode);
    CO_TRY(auto reply, co_await commit(groupOf(shard), std::move(request)));
    co_return reply.attributes;
}

Task<Result<shard::EditContent::Reply>> Metadata::edit(shard::EditContent request) {
    request.locks = locks_.sessionOf(request.inode);
    const GroupId group = groupOf(request.inode.shard());
    co_return co_await commit(group, std::move(request));
}

Task<Result<Done>> Metadata::fold(shard::FoldContent request) {
    const GroupId group = groupOf(request.inode.shard());
    co_return co_await commit(group, std::move(request));
}

Task<Result<Attributes>> Metadata::editContent(shard::EditContent request) {
    CO_TRY(auto reply, co_await edit(std::move(request)));
    co_return reply.attributes;
}

Task<Result<u64>> Metadata::stageSpans(shard::StageSpans request) {
    const GroupId group = groupOf(request.content.shard());
    CO_TRY(auto reply, co_await commit(group, std::move(request)));
    co_return reply.covered;
}

Task<Result<Done>> Metadata::addPart(shard::AddPart request) {
    const GroupId group = groupOf(request.upload.content.shard());
    co_return co_await commit(group, std::move(request));
}

Task<Result<>> Metadata::abandonBlocks(shard::AbandonBlocks request) {
    const GroupId group = groupOf(request.content.shard());
    CO_TRY_OK(co_await leases_.mutate(group, std::move(request)));
    co_return Ok{};
}

Task<Result<>> Metadata::hold(InodeId inode, bool release) {
    const shard::Hold request{{inode}, {}, release};
    CO_TRY_OK(co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return Ok{};
}

Task<Result<>> Metadata::reportBad(BlockServiceId service, BlockId block) {
    const shard::ReportBad request{service, {block}};
    CO_TRY_OK(co_await leases_.mutate(groupOf(block.content.shard()), request));
    co_return Ok{};
}

// --- policies -----------------------------------------------------------------------------------------------

Task<Result<shard::GetPolicy::Reply>> Metadata::getPolicy(InodeId dir) {
    shard::GetPolicy request{dir};
    co_return co_await leases_.query(groupOf(dir.shard()), request);
}

Task<Result<Policy>> Metadata::policyOf(InodeId dir, bool fresh) {
    constexpr u64 kRemember = 10 * kSecond, kRememberInDoubt = 250 * kMillisecond;
    constexpr u32 kTinyFile = 256; // its row of a span would be about as large
    if (auto known = policies_.find(dir.value);
        !fresh && known != policies_.end() &&
        clock_.now().value - known->second.at.value < (known->second.doubted ? kRememberInDoubt : kRemember))
        co_return known->second.policy;
    CO_TRY(auto reply, co_await getPolicy(dir));
    if (policies_.size() >= kMostPolicies) policies_.clear();
    Policy policy = geometry::inherit(reply.resolved, cluster_.defaultPolicy());
    if (reply.tight) policy.inline_most = std::min(policy.inline_most, kTinyFile + 1);
    policies_[dir.value] = Remembered{policy, clock_.now()};
    co_return policy;
}

void Metadata::doubtPolicyOf(InodeId dir) {
    if (const auto known = policies_.find(dir.value); known != policies_.end()) known->second.doubted = true;
}

const Policy& Metadata::lastPolicyOf(InodeId dir) const {
    const auto known = policies_.find(dir.value);
    return known == policies_.end() ? cluster_.defaultPolicy() : known->second.policy;
}

namespace {

// A confined key cannot read the policy above its volume, and knows only what the top directory inherits.
Policy inheritedPart(const shard::GetPolicy::Reply& top) {
    Policy above = top.resolved;
    const auto keep = [](auto& inherited, const auto& own) {
        if (own != std::remove_cvref_t<decltype(own)>{}) inherited = {};
    };
    above.fields([&](auto&... inherited) { top.own.fields([&](const auto&... own) { (keep(inherited, own), ...); }); });
    return above;
}

} // namespace

Task<Result<u64>> Metadata::setPolicy(InodeId dir, Policy own, bool with_files) {
    if (std::string why = geometry::objection(own); !why.empty()) co_return Error(Code::Invalid, why);
    CO_TRY(auto before, co_await getPolicy(dir));
    Policy defaults = cluster_.defaultPolicy();
    defaults.commit = 0; // Directories store only what somebody has set.
    Policy parent;       // the root inherits from the policy that its shard was formatted with
    if (dir != kRoot && dir == root()) {
        parent = geometry::inherit(inheritedPart(before), defaults);
    } else if (dir != kRoot) {
        CO_TRY(InodeId above, co_await getParent(dir));
        CO_TRY(auto of_parent, co_await getPolicy(above));
        parent = geometry::inherit(of_parent.resolved, defaults);
    }
    shard::SetPolicy request;
    request.dir = dir;
    request.own = own;
    request.resolved = geometry::inherit(own, parent);
    request.clears_commit = before.resolved.commit != 0;
    CO_TRY_OK(co_await leases_.mutate(groupOf(dir.shard()), request));
    policies_.clear();
    CO_TRY(const auto after, co_await getPolicy(dir));
    u64 changed = 1;
    CO_TRY_OK(co_await walkPolicy(dir, after.resolved, with_files, changed, 0));
    co_return changed;
}

Task<Result<>> Metadata::joinQuota(InodeId root, const std::vector<shard::DirEntry>& entries) {
    std::map<ShardId, shard::JoinQuota> requests;
    for (const shard::DirEntry& entry : entries)
        if (!entry.inode.isDirectory()) requests[entry.inode.shard()].inodes.push_back(entry.inode);
    for (auto& request : requests) {
        request.second.root = root;
        CO_TRY_OK(co_await leases_.mutate(groupOf(request.first), std::move(request.second)));
    }
    co_return Ok{};
}

// Directories below `dir` get what they now inherit. One made meanwhile copies what its parent has then.
Task<Result<>> Metadata::walkPolicy(InodeId dir, Policy parent, bool with_files, u64& changed, u32 depth) {
    constexpr u32 kMaxDepth = 65'536; // deeper than that there is a loop
    if (depth > kMaxDepth) co_return Error(Code::TooLarge, "directories are nested too deeply");
    u64 cookie = 0;
    for (;;) {
        CO_TRY(auto some, co_await readDir(dir, cookie, 1024));
        if (with_files) { CO_TRY_OK(co_await joinQuota(parent.quota_root, some.entries)); }
        for (auto& entry : some.entries) {
            cookie = std::max(cookie, entry.cookie);
            if (!entry.inode.isDirectory()) continue;
            auto has = co_await getPolicy(entry.inode);
            if (has.code() == Code::NotFound) continue;
            if (!has) co_return has.error();
            Policy resolved = geometry::inherit(has->own, parent);
            if (!(resolved == has->resolved)) {
                shard::SetPolicy request;
                request.dir = entry.inode;
                request.resolved = resolved;
                request.clears_commit = has->resolved.commit != 0;
                auto set = co_await leases_.mutate(groupOf(entry.inode.shard()), request);
                if (!set && set.code() != Code::NotFound) co_return set.error();
                changed++;
            }
            CO_TRY_OK(co_await walkPolicy(entry.inode, resolved, with_files, changed, depth + 1));
        }
        if (some.end || some.entries.empty()) break;
    }
    co_return Ok{};
}

} // namespace skua::client
