#include "client/data/folds.h"

#include <algorithm>
#include <utility>
#include "client/data/edit_plan.h"
#include "client/data/picture.h"
#include "core/base/log.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {

constexpr u32 kCrowdedWindow = 512, kCrowdedFile = shard::kMostPatchedPages / 2, kPagesThatMayStay = kMaxInline / kPage;
constexpr u64 kIdleAfter = 10 * kSecond, kLookForFolds = kSecond;
constexpr u32 kMostFailures = 8; // in a row; the pause between them doubles
constexpr std::size_t kMostFilesToFold = 65'536;

Task<Result<Ranges>> patchedIn(FileReader& file, u64 from, u64 to) {
    Ranges patched;
    while (from < to) {
        CO_TRY(const SpanRecord* span, co_await file.spanAt(from));
        const u64 end = std::min(to, span->end());
        for (const Patch& patch : file.layout().patchesIn(from, end)) patched.add(patch.offset, patch.end());
        from = end;
    }
    co_return patched;
}

Task<Result<>> writeFold(Client& client, FileReader& file, const Ranges& ranges, const Policy& policy, const NewId& id) {
    Picture picture(file.size(), file.size());
    picture.setBase(file);
    SpanQueue queue(client, id, file.content(), policy);
    CO_TRY(const auto puts, co_await picture.write(queue, ranges));
    for (std::size_t next = 0; next < puts.size();) {
        shard::FoldContent fold{file.attributes().inode, id.reservation(), file.content(), file.generation(), {}};
        while (next < puts.size() && fold.spans.size() < shard::kMostSpansPerEdit) fold.spans.push_back(puts[next++]);
        CO_TRY_OK(co_await client.metadata.fold(std::move(fold)));
    }
    co_return Ok{};
}

} // namespace

Task<Result<>> foldWindow(Client& client, InodeId inode, Policy policy, u64 offset) {
    CO_TRY(auto opened, co_await client.metadata.open(inode));
    FileReader file(client, std::move(opened));
    file.setReadAhead(0);
    if (file.inlineBytes()) co_return Ok{};
    EditPlan plan{{}, file.size(), geometry::maxSpan(policy)};
    CO_TRY(plan.changed, co_await patchedIn(file, offset, std::min(file.size(), offset + shard::kPatchWindow)));
    CO_TRY(const Ranges ranges, co_await rangesToWrite(file, plan));
    const FullSpan span(policy);
    CO_TRY_OK(co_await client.claims.admit(ranges.bytes(), span));
    CO_TRY(const NewId id, co_await client.metadata.reservations().take(inode.shard()));
    auto done = co_await writeFold(client, file, ranges, policy, id);
    if (done.code() == Code::Expired) client.metadata.reservations().drop(inode.shard(), id.reservation());
    if (done) client.committed(id);
    else co_await client.giveUp(id);
    co_return done;
}

void Folds::edited(const shard::EditContent::Reply& reply, const Policy& policy) {
    const InodeId inode = reply.attributes.inode;
    const bool crowded = reply.fullest_window >= kCrowdedWindow || reply.patched_pages >= kCrowdedFile;
    const bool wanted = crowded || (reply.patched_pages > kPagesThatMayStay && files_.size() < kMostFilesToFold);
    if (stopping_ || (!wanted && !files_.contains(inode))) return;
    File& file = files_[inode];
    file.policy = policy;
    file.idle_at = {client_.clock.now().value + kIdleAfter};
    if (crowded && !std::exchange(file.crowded, true)) work_.pulse();
    if (!std::exchange(running_, true)) client_.services.background().spawn(run());
}

Task<> Folds::makeRoom(InodeId inode, Policy policy) {
    const File file{std::move(policy), {}, {}};
    (void)co_await foldOne(inode, file, false);
    co_return Ok{};
}

void Folds::stop() {
    stopping_ = true;
    work_.set();
}

Task<Result<bool>> Folds::foldOne(InodeId inode, File file, bool idle) {
    const auto now = co_await client_.metadata.getAttr(inode);
    if (now.code() == Code::NotFound || (now && idle && now->nlink == 0)) co_return false;
    CO_TRY_OK(now);
    CO_TRY(const auto windows, co_await client_.metadata.patched(now->content));
    u32 pages = 0;
    for (const shard::PatchedWindow& window : windows) pages += window.pages;
    if (pages <= kPagesThatMayStay) co_return false;
    const shard::PatchedWindow fullest = std::ranges::max(windows, {}, &shard::PatchedWindow::pages);
    if (!idle && fullest.pages < kCrowdedWindow && pages < kCrowdedFile) co_return false;
    CO_TRY_OK(co_await foldWindow(client_, inode, file.policy, fullest.offset));
    co_return true;
}

// Files take turns, so that a large one does not hold up the others.
Task<> Folds::run() {
    while (!stopping_ && !files_.empty()) {
        bool worked = false;
        for (auto at = files_.begin(); at != files_.end() && !stopping_;) {
            const InodeId inode = at->first;
            File& file = at++->second;
            const Monotonic now = client_.clock.now();
            if (now < file.not_before || (!file.crowded && now < file.idle_at)) continue;
            const auto folded = co_await foldOne(inode, file, now >= file.idle_at);
            worked = true;
            file.failures = folded ? 0 : file.failures + 1;
            if (!folded) file.not_before = {client_.clock.now().value + (250 * kMillisecond << file.failures)};
            if (folded && !*folded) file.crowded = false;
            if (file.failures == kMostFailures)
                log::warn("patches stay with the metadata until the next edit inode={:x} error={}", inode.value,
                          folded.error().message());
            if (file.failures == kMostFailures || (folded && !*folded && now >= file.idle_at)) files_.erase(inode);
        }
        if (worked) continue;
        auto waiting = work_.wait(client_.clock, kLookForFolds);
        (void)co_await waiting;
    }
    running_ = false;
    co_return Ok{};
}

} // namespace skua::client
