#include "blocks/store/read/slot_reader.h"

#include "core/net/local/payloads.h"

namespace skua::blocks {

namespace {

std::span<const u64> sumsIn(const Extent& sums) {
    return {reinterpret_cast<const u64*>(sums.bytes.data()), sums.from / kPage}; // they begin at the block's length
}

// `parts` cover the request. A slice keeps its whole extent in memory until the reply is sent, so a short one is copied.
Buffer assemble(const SlotReader::Request& request, const std::vector<ExtentPtr>& parts) {
    const u32 from = request.offset, to = from + request.length;
    const bool shares = request.shared && request.length > net::kCopiedPayload;
    const Extent& first = *parts.front();
    if (!shares && parts.size() == 1 && 2 * request.length >= first.to - first.from)
        return first.bytes.slice(from - first.from, request.length);
    const Buffer data = shares ? request.shared(request.length) : net::plainBuffer(request.length);
    for (const ExtentPtr& part : parts) {
        const u32 begin = std::max(from, part->from), end = std::min(to, part->to);
        std::memcpy(data.data() + (begin - from), part->bytes.data() + (begin - part->from), end - begin);
    }
    return data;
}

} // namespace

Task<Result<Pages>> SlotReader::read(const Request& request) {
    const ExtentPtr sums = cachedSums(request);
    const ReadPlanner::Request asked{request.id,     request.row.length,        request.offset,
                                     request.length, request.shared != nullptr, sums != nullptr};
    ReadPlan plan = planner_.plan(asked, loadingBytes_);
    plan.cached = plan.cached || missing(request, plan).empty();
    auto pages = co_await gather(request, plan, sums);
    if (pages || !plan.cached) co_return pages;
    // The fault may lie in the cache, or in pages that were only read along.
    co_return co_await readUncached(request);
}

Task<Result<Pages>> SlotReader::readUncached(const Request& request) {
    // The cache must get nothing of a block that was erased, because its id could come back with other bytes.
    const auto row = catalog_.find(request.id);
    if (!row || row->sum != request.row.sum) co_return Error(Code::NotFound, nameOf(request.id) + " has just been erased");
    const ReadPlan plan{.from = request.offset, .to = request.offset + request.length};
    auto sums = cachedSums(request);
    co_return co_await gather(request, plan, std::move(sums));
}

CacheFigures SlotReader::figures() const {
    CacheFigures figures = counted_;
    figures.limit_bytes = cache_.limit();
    figures.bytes = cache_.bytes();
    return figures;
}

ExtentPtr SlotReader::cachedSums(const Request& request) const {
    const Extents found = cache_.find(request.id, request.row.length, storedBytes(request.row.length));
    return found.empty() ? nullptr : found.front();
}

// New extents for one range: from the first page of the request that the cache lacks to the last one. The range grows towards the
// ends of the plan until it meets what the cache has.
SlotReader::Extents SlotReader::missing(const Request& request, const ReadPlan& plan) const {
    const Extents there = cache_.find(request.id, plan.from, plan.to);
    u32 first = request.offset, end = request.offset + request.length;
    for (const ExtentPtr& extent : there)
        if (extent->from <= first) first = std::max(first, extent->to);
    if (first >= end) return {};
    for (auto it = there.rbegin(); it != there.rend(); ++it)
        if ((*it)->to >= end) end = std::min(end, (*it)->from);
    u32 from = plan.from, to = plan.to;
    for (const ExtentPtr& extent : there) {
        if (extent->to <= first) from = std::max(from, extent->to);
        if (extent->from >= end) to = std::min(to, extent->from);
    }
    Extents extents;
    for (; from < to; from = extents.back()->to)
        extents.push_back(std::make_shared<Extent>(request.id, from, std::min(to, from / kMaxPiece * kMaxPiece + kMaxPiece)));
    return extents;
}

// `sums` is null if the cache lacks them. All extents are chosen before the first wait, so eviction cannot take one away.
Task<Result<Pages>> SlotReader::gather(const Request& request, ReadPlan plan, ExtentPtr sums) {
    const u32 from = request.offset, to = from + request.length;
    Extents fresh, parts;
    if (plan.cached) {
        fresh = missing(request, plan);
        parts = cache_.find(request.id, from, to);
    } else {
        fresh.push_back(std::make_shared<Extent>(request.id, from, to));
    }
    for (const ExtentPtr& extent : fresh) {
        std::erase_if(parts, [&](const ExtentPtr& old) { return old->from < extent->to && extent->from < old->to; });
        if (extent->from < to && from < extent->to) parts.push_back(extent);
        if (plan.cached) cache_.add(extent);
    }
    if (fresh.empty() && sums) counted_.hit_bytes += request.length;
    if (!sums) {
        sums = std::make_shared<Extent>(request.id, request.row.length, storedBytes(request.row.length));
        cache_.add(sums);
        if (!fresh.empty() && fresh.back()->to == sums->from) fresh.push_back(sums);
        else tasks_.spawn(fetch(request, {sums}, true));
    }
    if (!fresh.empty()) co_await fetch(request, std::move(fresh), plan.cached);
    auto sums_loaded = sums->loaded.wait(); // also after a failure, because their fetch refers to `request`
    (void)co_await sums_loaded;
    if (sums->trouble.code != Code::Ok) co_return sums->trouble;
    for (const ExtentPtr& part : parts) {
        auto loaded = part->loaded.wait();
        (void)co_await loaded;
        if (part->trouble.code != Code::Ok) co_return part->trouble;
    }
    co_return co_await serve(request, plan, parts, *sums);
}

// The extents follow one another in the slot.
Task<> SlotReader::fetch(const Request& request, Extents extents, bool for_cache) {
    const u32 bytes = extents.back()->to - extents.front()->from;
    if (loadingBytes_ == 0) busySince_ = ring_.now();
    loadingBytes_ += bytes;
    traffic_.waiting++;
    co_await fetches_.acquire();
    traffic_.waiting--;
    const auto done = co_await fill(request, extents, for_cache);
    fetches_.release();
    loadingBytes_ -= bytes;
    const Monotonic now = ring_.now();
    planner_.noteFetched(bytes, now.value - std::exchange(busySince_, now).value);
    counted_.fetches++;
    counted_.fetched_bytes += bytes;
    for (const ExtentPtr& extent : extents) {
        const bool are_sums = extent->from == request.row.length;
        if (!done) extent->trouble = done.error();
        else if (are_sums) extent->doubtful = blockSum(request.id, sumsIn(*extent)) != request.row.sum;
        if (!done || extent->doubtful) cache_.remove(*extent);
        extent->loaded.set();
    }
}

Task<Result<>> SlotReader::fill(const Request& request, const Extents& extents, bool for_cache) {
    const auto file = co_await files_.open(request.row.segment);
    if (!file) co_return Error(file.code() == Code::Unavailable ? Code::Unavailable : Code::Io, file.error().detail);
    std::vector<iovec> into;
    for (const ExtentPtr& extent : extents) {
        const u32 size = extent->to - extent->from;
        if (for_cache || extent->from == request.row.length) extent->bytes = cache_.allocate(size);
        else extent->bytes = request.shared ? request.shared(size) : net::plainBuffer(size);
        into.push_back({extent->bytes.data(), size});
    }
    const u64 at = space_.offsetOf(placeOf(request.row)) + extents.front()->from;
    co_return co_await files_.read(**file, std::move(into), at);
}

Task<Result<Pages>> SlotReader::serve(const Request& request, const ReadPlan& plan, const Extents& parts, Extent& sums) {
    const u32 first_page = request.offset / kPage, to = request.offset + request.length;
    const auto own_sums = sumsIn(sums).subspan(first_page, request.length / kPage);
    Pages pages{plan.cached ? assemble(request, parts) : parts.front()->bytes, {own_sums.begin(), own_sums.end()}};
    const auto wrong = [&] { return firstBadPage(request.id, first_page, pages.data.data(), pages.sums) != pages.sums.size(); };
    // The caller will notice wrong pages. It would not notice that right ones belong to another version of the block.
    if (sums.doubtful && !wrong()) co_return Error(Code::Io, nameOf(request.id) + ": its sums are damaged");
    bool again = plan.again;
    for (const ExtentPtr& part : parts) {
        const bool repeated = part->served_to > std::max(request.offset, part->from);
        part->served_to = std::max(part->served_to, std::min(to, part->to));
        cache_.touch(*part, repeated);
        again = again || repeated;
    }
    cache_.touch(sums, again);
    bool damaged = false;
    std::function<void()> check = [&] { damaged = wrong(); };
    if (again) co_await computeOn(options_.loops, request.length, std::move(check));
    if (!damaged) co_return pages;
    cache_.forget(request.id);
    co_return Error(Code::Io, nameOf(request.id) + " is wrong in the cache");
}

} // namespace skua::blocks
