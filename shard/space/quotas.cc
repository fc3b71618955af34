#include "shard/space/quotas.h"

#include <algorithm>
#include "core/net/group.h"

namespace skua::shard {

namespace {

constexpr u64 kReportEvery = 500 * kMillisecond, kRefusesWithin = kSecond;
constexpr std::size_t kMostReportsUnderWay = 64;

// Removed files and past versions do not count.
Amount amountOf(const Inode& row) {
    const bool named = row.directory ? !row.directory->closed : row.nlink > 0;
    return named ? Amount{row.stored, 1} : Amount{};
}

// A removed file that is still open has left the usage. To grow, it must fit beside the usage with all its bytes.
u64 bytesOfGrownRemovedFile(const store::Reader& before, const store::Transaction& after) {
    for (const store::RowView& row : after.writes()) {
        const std::string_view key = row.key.substr(after.prefix().size());
        InodeKey at;
        if (!key.starts_with(Inodes::kTable) || !wire::decodeKey(key.substr(1), at) || !at.inode.isFile()) continue;
        const auto was = Inodes::get(before, at), is = Inodes::get(after, at);
        if (was && is && is->nlink <= 0 && is->stored > was->stored) return is->stored;
    }
    return 0;
}

QuotaRow usageIn(const store::Reader& rows, InodeId root, ShardId shard) {
    return QuotaRows::get(rows, {root, shard}).value_or(QuotaRow{});
}

void changeUsage(Context& ctx, InodeId root, const Amount& less, const Amount& more) {
    if (root.none() || less == more) return;
    QuotaRow row = usageIn(ctx.rows, root, ctx.config.shard);
    row.used = {row.used.bytes - less.bytes + more.bytes, row.used.inodes - less.inodes + more.inodes};
    row.version = std::max(row.version + 1, ctx.now.wall.value); // also beyond what a recovery has lost
    QuotaRows::put(ctx.rows, {root, ctx.config.shard}, row);
}

} // namespace

namespace quotas {

InodeId rootOf(const Inode& row) { return row.directory ? row.directory->resolved.quota_root : row.quota; }

InodeId rootOf(const store::Reader& rows, InodeId inode) {
    const auto row = Inodes::get(rows, {inode});
    return row ? rootOf(*row) : InodeId{};
}

void count(Context& ctx, const Inode* before, const Inode* after) {
    if (before && after && rootOf(*before) == rootOf(*after))
        return changeUsage(ctx, rootOf(*after), amountOf(*before), amountOf(*after));
    if (before) changeUsage(ctx, rootOf(*before), amountOf(*before), {});
    if (after) changeUsage(ctx, rootOf(*after), {}, amountOf(*after));
}

Quota sum(const store::Reader& rows, InodeId root, std::optional<ShardId> but) {
    Quota quota;
    if (const auto row = Inodes::get(rows, {root}); row && row->directory)
        quota.limit = {row->directory->own.quota_bytes, row->directory->own.quota_entries};
    forEachRow<QuotaRows>(rows, root, [&](const QuotaKey& key, const QuotaRow& row) {
        if (key.shard != but) quota.used = {quota.used.bytes + row.used.bytes, quota.used.inodes + row.used.inodes};
    });
    return quota;
}

} // namespace quotas

void QuotaReports::changed(InodeId root, ShardId here) {
    inUse_ = true;
    if (root.shard() != here) due_.insert(root);
}

void QuotaReports::started(const store::Reader& rows, ShardId here) {
    forEachRow<QuotaRows>(rows, OnlyKey{}, [&](const QuotaKey& key, const QuotaRow&) { changed(key.root, here); });
}

void QuotaReports::wrote(const store::Transaction& rows, ShardId here) {
    for (const store::RowView& row : rows.writes()) {
        const std::string_view key = row.key.substr(rows.prefix().size());
        if (QuotaKey at; key.starts_with(QuotaRows::kTable) && wire::decodeKey(key.substr(1), at)) changed(at.root, here);
    }
}

Result<> QuotaReports::admit(const Reading& before, const store::Transaction& after, InodeId root) {
    const ShardId here = before.config.shard;
    const Amount had = usageIn(before.rows, root, here).used, has = usageIn(after, root, here).used;
    Amount more{has.bytes - std::min(has.bytes, had.bytes), has.inodes - std::min(has.inodes, had.inodes)};
    more.bytes += bytesOfGrownRemovedFile(before.rows, after);
    if (more == Amount{}) return Ok{};
    if (root.shard() == here) return checkQuota(quotas::sum(before.rows, root, std::nullopt), more);
    if (const Remote& remote = remote_[root]; remote.others) {
        const Amount& others = remote.others->used;
        auto fits = checkQuota({remote.others->limit, {others.bytes + had.bytes, others.inodes + had.inodes}}, more);
        if (fits || before.now.age.value < remote.heard.value + kRefusesWithin) return fits;
    }
    due_.insert(root);
    return Error(Code::Busy, "the shard that keeps the quota of this directory has not answered yet");
}

void QuotaReports::report(const store::Reader& rows, ShardId here, Age now, raft::Leader& leader, u64& last_token) {
    for (auto at = due_.begin(); at != due_.end() && calls_.size() < kMostReportsUnderWay;) {
        const InodeId root = *at++;
        Remote& remote = remote_[root];
        if (remote.under_way || now < remote.next_report) continue;
        const QuotaRow row = usageIn(rows, root, here);
        if (rows.failed()) return;
        due_.erase(root);
        remote.under_way = true;
        remote.next_report = {now.value + kReportEvery};
        calls_[++last_token] = root;
        leader.call(groupOf(root.shard()), net::encodeRequest(ReportQuota{root, here, row.used, row.version}), last_token);
    }
}

void QuotaReports::heard(u64 token, const Result<std::string>& reply, Age now) {
    const auto call = calls_.extract(token);
    if (!call) return;
    Remote& remote = remote_[call.mapped()];
    remote.under_way = false;
    if (Quota others; reply && wire::decode(*reply, others)) {
        remote.others = others;
        remote.heard = now;
    } else {
        due_.insert(call.mapped());
    }
}

} // namespace skua::shard
