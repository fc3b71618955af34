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
constexpr std::size_t kWindowsTogether = 32, kListedPerFolded = 8;
constexpr u32 kSpansAroundAWindow = 4;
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
        CO_TRY_OK(co_await client.metadata.contents.fold(std::move(fold)));
    }
    co_return Ok{};
}

// `offsets` are in order.
Task<Result<>> foldWindows(Client& client, InodeId inode, Policy policy, std::vector<u64> offsets) {
    CO_TRY(auto opened, co_await client.metadata.contents.open(inode));
    FileReader file(client, std::move(opened));
    file.setReadAhead(0);
    file.setSpansAtOnce(kSpansAroundAWindow);
    if (file.inlineBytes()) co_return Ok{};
    Ranges ranges;
    for (const u64 offset : offsets) {
        EditPlan plan{{}, file.size(), geometry::maxSpan(policy)};
        CO_TRY(plan.changed, co_await patchedIn(file, offset, std::min(file.size(), offset + shard::kPatchWindow)));
        CO_TRY(const Ranges some, co_await rangesToWrite(file, plan));
        for (const auto& range : some) ranges.add(range.first, range.second);
        if (ranges.bytes() >= shard::kPatchWindow) break; // the other windows are listed again
    }
    const FullSpan span(policy);
    CO_TRY_OK(co_await client.claims.admit(ranges.bytes(), span));
    CO_TRY(const NewId id, co_await client.metadata.reservations.take(inode.shard()));
    auto done = co_await writeFold(client, file, ranges, policy, id);
    if (done.code() == Code::Expired) client.metadata.reservations.drop(inode.shard(), id.reservation());
    if (done) client.committed(id);
    else co_await client.giveUp(id);
    co_return done;
}

} // namespace

Task<Result<>> foldWindow(Client& client, InodeId inode, Policy policy, u64 offset) {
    return foldWindows(client, inode, std::move(policy), {offset});
}

void Folds::edited(const shard::EditContent::Reply& reply, const Policy& policy) {
    const InodeId inode = reply.attributes.inode;
    const bool crowded = reply.fullest_window >= kCrowdedWindow || reply.patched_pages >= kCrowdedFile;
    const bool wanted = crowded || (reply.patched_pages > kPagesThatMayStay && files_.size() < kMostFilesToFold);
    if (stopping() || (!wanted && !files_.contains(inode))) return;
    File& file = files_[inode];
    file.policy = policy;
    file.idle_at = {client_.clock.now().value + kIdleAfter};
    file.pages = reply.patched_pages;
    if (reply.fullest_window >= kCrowdedWindow) file.windows.clear(); // the reply does not say which window it is
    if (crowded && !std::exchange(file.crowded, true)) work_.pulse();
    if (!std::exchange(running_, true)) client_.services.background().spawn(run());
}

Task<> Folds::makeRoom(InodeId inode, Policy policy) {
    File file{.policy = std::move(policy), .idle_at = {}, .not_before = {}, .failures = 1}; // other folds may be under way
    (void)co_await foldSome(inode, file, false);
}

Task<Result<>> Folds::listWindows(InodeId inode, File& file, bool idle) {
    file.pages = 0;
    const auto now = co_await client_.metadata.inodes.getAttr(inode);
    if (now.code() == Code::NotFound || (now && idle && now->nlink == 0)) co_return Ok{};
    CO_TRY_OK(now);
    CO_TRY(auto windows, co_await client_.metadata.contents.patched(now->content));
    file.pages = 0; // an edit may have set it meanwhile
    for (const shard::PatchedWindow& window : windows) file.pages += window.pages;
    // Of equal windows, the first in the file goes first.
    std::ranges::sort(windows, {}, [](const shard::PatchedWindow& w) { return std::pair(w.pages, ~w.offset); });
    const std::size_t kept = std::min(windows.size(), std::max(kWindowsTogether, windows.size() / kListedPerFolded));
    file.windows.assign(windows.end() - static_cast<i64>(kept), windows.end());
    co_return Ok{};
}

Task<Result<bool>> Folds::foldSome(InodeId inode, File& file, bool idle) {
    const bool listed = file.windows.empty();
    if (listed) { CO_TRY_OK(co_await listWindows(inode, file, idle)); }
    const std::size_t most = file.failures == 0 ? kWindowsTogether : 1;
    const bool many = idle || file.pages >= kCrowdedFile;
    std::vector<u64> offsets;
    u32 pages = 0;
    while (!file.windows.empty() && offsets.size() < most && file.pages > pages + kPagesThatMayStay) {
        const shard::PatchedWindow fullest = file.windows.back();
        if ((!many && fullest.pages < kCrowdedWindow) || (pages > 0 && pages + fullest.pages > kCrowdedWindow)) break;
        offsets.push_back(fullest.offset);
        pages += fullest.pages;
        file.windows.pop_back();
    }
    if (offsets.empty()) {
        // The count of pages is an estimate, so only a new listing can say that an idle file is done.
        if (idle) file.windows.clear();
        co_return idle && !listed;
    }
    std::ranges::sort(offsets);
    auto folded = co_await foldWindows(client_, inode, file.policy, offsets);
    // Any new span in the file ends a fold of several windows, but that of one window only if the span is there.
    if (folded.code() == Code::Conflict && offsets.size() > 1)
        for (const u64 offset : offsets) {
            folded = co_await foldWindow(client_, inode, file.policy, offset);
            if (!folded || stopping()) break;
        }
    if (!folded) file.windows.clear();
    CO_TRY_OK(folded);
    file.pages -= std::min(file.pages, pages);
    co_return true;
}

// Files take turns, so that a large one does not hold up the others.
Task<> Folds::run() {
    while (!stopping() && !files_.empty()) {
        bool worked = false;
        for (auto at = files_.begin(); at != files_.end() && !stopping();) {
            const InodeId inode = at->first;
            File& file = at++->second;
            const Monotonic now = client_.clock.now();
            if (now < file.not_before || (!file.crowded && now < file.idle_at)) continue;
            const auto folded = co_await foldSome(inode, file, now >= file.idle_at);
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
}

} // namespace skua::client
