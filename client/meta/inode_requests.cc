// Compiled alone.
#include "client/meta/inode_requests.h"

#include "core/data/names.h"

namespace skua::client {

namespace {

Result<> checkXattrName(const std::string& name) {
    if (name.empty() || name.size() > kMaxXattrName) return Error(Code::Invalid, "a name of an attribute has 1 to 255 bytes");
    return Ok{};
}

} // namespace

Task<Result<Entry>> InodeRequests::lookup(InodeId dir, std::string name) {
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

Task<Result<Attributes>> InodeRequests::getAttr(InodeId inode) {
    const shard::GetAttr request{{inode}};
    CO_TRY(auto reply, co_await leases_.query(groupOf(inode.shard()), request));
    if (reply.attributes.size() != 1 || !reply.attributes[0]) co_return Error(Code::NotFound, "this inode is gone");
    co_return *reply.attributes[0];
}

Task<> InodeRequests::getAttrsAt(std::span<const std::size_t> places, const std::vector<InodeId>& inodes,
                                 std::vector<std::optional<Attributes>>& into, Error& error) {
    constexpr std::size_t kAtOnce = 4096;
    for (shard::GetAttr request; !places.empty(); places = places.subspan(request.inodes.size())) {
        request.inodes.resize(std::min(places.size(), kAtOnce));
        for (std::size_t i = 0; i < request.inodes.size(); i++) request.inodes[i] = inodes[places[i]];
        auto reply = co_await leases_.query(groupOf(request.inodes[0].shard()), request);
        if (!reply) {
            error = reply.error();
            co_return;
        }
        for (std::size_t i = 0; i < reply->attributes.size() && i < request.inodes.size(); i++)
            into[places[i]] = reply->attributes[i];
    }
}

Task<Result<std::vector<std::optional<Attributes>>>> InodeRequests::getAttrs(std::vector<InodeId> inodes) {
    std::map<ShardId, std::vector<std::size_t>> places;
    for (std::size_t i = 0; i < inodes.size(); i++) places[inodes[i].shard()].push_back(i);
    std::vector<std::optional<Attributes>> all(inodes.size());
    Error error;
    TaskGroup group;
    for (const auto& of_shard : places) group.spawn(getAttrsAt(of_shard.second, inodes, all, error));
    (void)co_await group.all();
    if (error.code != Code::Ok) co_return error;
    co_return all;
}

Task<Result<shard::ReadDir::Reply>> InodeRequests::readDir(InodeId dir, u64 cookie, u32 limit, Detail detail) {
    const shard::ReadDir request{dir, cookie, limit, detail == Detail::kXattrs && features_.serversKnow(Feature::kFewerReads)};
    CO_TRY(auto reply, co_await leases_.query(groupOf(dir.shard()), request));
    if (detail == Detail::kNames) co_return reply;
    std::vector<InodeId> elsewhere;
    for (const shard::DirEntry& entry : reply.entries)
        if (!entry.attributes) elsewhere.push_back(entry.inode);
    if (elsewhere.empty()) co_return reply;
    CO_TRY(auto found, co_await getAttrs(std::move(elsewhere)));
    auto next = found.begin();
    for (shard::DirEntry& entry : reply.entries)
        if (!entry.attributes) entry.attributes = *next++;
    co_return reply;
}

Task<Result<std::string>> InodeRequests::readLink(InodeId inode) {
    shard::ReadLink request{inode};
    CO_TRY(auto reply, co_await leases_.query(groupOf(inode.shard()), request));
    co_return reply.target;
}

Task<Result<std::string>> InodeRequests::getXattr(InodeId inode, std::string name) {
    CO_TRY_OK(checkXattrName(name));
    shard::GetXattr request{inode, name};
    CO_TRY(auto reply, co_await leases_.query(groupOf(inode.shard()), request));
    co_return reply.value.value;
}

Task<Result<std::vector<std::string>>> InodeRequests::listXattr(InodeId inode) {
    shard::ListXattr request{inode};
    CO_TRY(auto reply, co_await leases_.query(groupOf(inode.shard()), request));
    co_return reply.names;
}

Task<Result<InodeId>> InodeRequests::getParent(InodeId dir) {
    shard::GetParent request{dir};
    CO_TRY(auto reply, co_await leases_.query(groupOf(dir.shard()), request));
    co_return reply.parent;
}

Task<Result<Attributes>> InodeRequests::setAttr(shard::SetAttr request) {
    const GroupId group = groupOf(request.inode.shard());
    CO_TRY(auto reply, co_await leases_.mutate(group, std::move(request)));
    co_return reply.attributes;
}

Task<Result<>> InodeRequests::setXattr(InodeId inode, std::string name, std::string value, shard::XattrMode mode) {
    CO_TRY_OK(checkXattrName(name));
    if (name.size() + value.size() > kMaxXattrs) co_return Error(Code::NoSpace, "attributes have at most 4 KiB together");
    const shard::SetXattr request{inode, {std::move(name), {std::move(value)}}, mode};
    CO_TRY_OK(co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return Ok{};
}

Task<Result<>> InodeRequests::removeXattr(InodeId inode, std::string name) {
    CO_TRY_OK(checkXattrName(name));
    shard::RemoveXattr request{inode, name};
    CO_TRY_OK(co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return Ok{};
}

Task<Result<>> InodeRequests::hold(InodeId inode, bool release) {
    const shard::Hold request{{inode}, {}, release};
    CO_TRY_OK(co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return Ok{};
}

} // namespace skua::client
