// STATFS: what df shows, after redundancy. Programs ask it of every mount of the machine, whether they use it or not: where
// servers are away it answers within a second, with what was last known.
#include <sys/statvfs.h>
#include "client/vfs/paths/files.h"
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {
constexpr u64 kBlock = 4096;

void setSizes(struct statvfs& st, const client::FsSpace& space) {
    st.f_blocks = space.capacity_logical / kBlock;
    st.f_bfree = st.f_bavail = space.free_logical / kBlock;
}

struct statvfs shown(const client::FsSpace& space) {
    struct statvfs st{};
    st.f_bsize = st.f_frsize = kBlock;
    setSizes(st, space);
    constexpr u64 kInodes = 1ull << 40; // as many as one likes
    st.f_files = kInodes;
    st.f_ffree = st.f_favail = kInodes - std::min(kInodes, space.inodes);
    st.f_namemax = kMaxName;
    return st;
}

// The sizes hold for the directory's scheme. With a quota, the file system is as large as the quota.
struct statvfs within(Mount& mount, InodeId dir) {
    const Policy& policy = mount.client.metadata.lastPolicyOf(dir);
    struct statvfs st = mount.space;
    setSizes(st, client::knownSpace(mount.client, client::FullSpan(policy)));
    const InodeId root = policy.quota_root;
    const shard::Quota* quota = mount.client.metadata.quotas().last(root);
    if (quota && quota->limit.bytes != 0) {
        const u64 used = quota->used.bytes + mount.allowance.promisedIn(root);
        st.f_blocks = quota->limit.bytes / kBlock;
        st.f_bfree = (quota->limit.bytes - std::min(quota->limit.bytes, used)) / kBlock;
        st.f_bavail = std::min(st.f_bavail, st.f_bfree);
    }
    if (quota && quota->limit.inodes != 0) {
        st.f_files = quota->limit.inodes;
        st.f_ffree = st.f_favail = st.f_files - std::min(st.f_files, quota->used.inodes);
    }
    return st;
}

Task<> learnPolicy(Mount& mount, InodeId dir, Mount::AskedPtr asked) {
    client::Metadata& metadata = mount.client.metadata;
    const auto policy = co_await metadata.policyOf(dir, true);
    const bool limited = policy && !policy->quota_root.none();
    if (limited) (void)co_await metadata.quotas().get(policy->quota_root, 0);
    mount.quotaAsked.erase(dir);
    asked->done.set();
    co_return Ok{};
}

Task<> statfs(Mount& mount, Request request, InodeId dir) {
    Mount::AskedPtr quota = mount.quotaAsked[dir];
    if (!quota) {
        quota = mount.quotaAsked[dir] = std::make_shared<Mount::Asked>();
        quota->since = mount.clock.now();
        mount.start(learnPolicy(mount, dir, quota));
    }
    auto heard = co_await mount.heardSoon(mount.spaceAsked, Mount::learnSpace);
    (void)co_await mount.waitBriefly(quota);
    if (!heard) request.fail(heard.error());
    else if (!mount.spaceKnown) request.fail(Error(Code::Unavailable, "no server has said yet how much room there is"));
    else request.space(within(mount, dir));
    co_return Ok{};
}
} // namespace

Task<Result<>> Mount::learnSpace(Mount& mount) {
    client::FileSystem fs(mount.client);
    CO_TRY(const client::FsSpace now, co_await fs.space());
    mount.space = shown(now);
    mount.spaceKnown = true;
    co_return Ok{};
}

void onStatfs(fuse_req_t req, fuse_ino_t ino) {
    Mount& mount = Mount::of(req);
    const NodePtr node = mount.nodes.of(ino);
    mount.start(statfs(mount, Request(mount, req), node->directory() ? node->id : node->dir));
}

} // namespace skua::fuse
