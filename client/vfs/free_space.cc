#include "client/vfs/free_space.h"

#include "client/vfs/vfs.h"

namespace skua::vfs {

namespace {

constexpr u64 kBlock = 4096, kSoon = 700 * kMillisecond;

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

struct statvfs within(Vfs& vfs, struct statvfs st, InodeId dir) {
    const Policy& policy = vfs.client.metadata.lastPolicyOf(dir);
    setSizes(st, client::knownSpace(vfs.client, client::FullSpan(policy)));
    const InodeId root = policy.quota_root;
    const shard::Quota* quota = vfs.client.metadata.quotas().last(root);
    if (quota && quota->limit.bytes != 0) {
        const u64 used = quota->used.bytes + vfs.space.promisedIn(root);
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

Task<> askOnce(Vfs& vfs, AskedPtr& slot, AskedPtr asked, Task<Result<>> (*ask)(Vfs&)) {
    asked->result = co_await ask(vfs);
    if (slot == asked) slot.reset();
    asked->done.set();
    co_return Ok{};
}

Task<Result<>> waitBriefly(Clock& clock, AskedPtr asked) {
    const u64 end = asked->since.value + kSoon, now = clock.now().value;
    if (now < end) {
        auto waiting = asked->done.wait(clock, end - now);
        (void)co_await waiting;
    }
    co_return asked->done.isSet() ? asked->result : Result<>(Ok{});
}

} // namespace

Task<Result<>> heardSoon(Vfs& vfs, AskedPtr& slot, Task<Result<>> (*ask)(Vfs&)) {
    AskedPtr asked = slot;
    if (!asked) {
        asked = slot = std::make_shared<Asked>();
        asked->since = vfs.clock.now();
        vfs.start(askOnce(vfs, slot, asked, ask));
    }
    co_return co_await waitBriefly(vfs.clock, asked);
}

Task<> FreeSpace::learnPolicy(InodeId dir, AskedPtr asked) {
    client::Metadata& metadata = vfs_.client.metadata;
    const auto policy = co_await metadata.policyOf(dir, true);
    const bool limited = policy && !policy->quota_root.none();
    if (limited) (void)co_await metadata.quotas().get(policy->quota_root, 0);
    quotaAsked_.erase(dir);
    asked->done.set();
    co_return Ok{};
}

Task<Result<>> FreeSpace::askServers(Vfs& vfs) {
    CO_TRY(const client::FsSpace now, co_await client::askSpace(vfs.client));
    vfs.freeSpace.known_ = shown(now);
    co_return Ok{};
}

Task<Result<struct statvfs>> FreeSpace::in(InodeId dir) {
    AskedPtr quota = quotaAsked_[dir];
    if (!quota) {
        quota = quotaAsked_[dir] = std::make_shared<Asked>();
        quota->since = vfs_.clock.now();
        vfs_.start(learnPolicy(dir, quota));
    }
    const auto heard = co_await learn();
    (void)co_await waitBriefly(vfs_.clock, quota);
    CO_TRY_OK(heard);
    if (!known_) co_return Error(Code::Unavailable, "no server has said yet how much room there is");
    co_return within(vfs_, *known_, dir);
}

} // namespace skua::vfs
