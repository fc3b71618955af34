#include "client/data/picture.h"

#include <cstring>

namespace skua::client {

Picture::Picture(u64 size, u64 kept) : size_(size) {
    ranges_[0] = {size, false, {}};
    paint(0, {kept, true, {}});
}

void Picture::cutAt(u64 at) {
    if (at >= size_) return;
    auto& [begin, left] = *std::prev(ranges_.upper_bound(at));
    if (begin == at) return;
    ranges_[at] = {left.end, left.kept, left.bytes.empty() ? Buffer() : left.bytes.slice(at - begin, left.end - at)};
    left.end = at;
}

void Picture::paint(u64 from, Paint with) {
    with.end = std::min(with.end, size_);
    if (from >= with.end) return;
    cutAt(from);
    cutAt(with.end);
    ranges_.erase(ranges_.lower_bound(from), ranges_.lower_bound(with.end));
    ranges_[from] = std::move(with);
}

Ranges Picture::changed() const {
    Ranges all;
    for (const auto& [from, range] : ranges_)
        if (!range.kept) all.add(from, range.end);
    return all;
}

std::vector<Patch> Picture::patches(u64 base_size) const {
    if (size_ < base_size) return {};
    std::vector<Patch> all;
    u64 pages = 0;
    for (const auto& [from, range] : ranges_) {
        if (range.kept || (range.bytes.empty() && from >= base_size)) continue;
        const bool joins = !all.empty() && all.back().end() == from;
        pages += (range.end - 1) / kPage - from / kPage + (joins && from % kPage != 0 ? 0 : 1);
        if (range.bytes.empty() || pages > shard::kMostPagesPerEdit) return {};
        if (!joins) all.push_back({from, {}});
        all.back().bytes.value += range.bytes.view().substr(0, range.end - from);
    }
    return all;
}

Task<Result<Run>> Picture::runAt(u64 offset) {
    const Paint& range = std::prev(ranges_.upper_bound(offset))->second;
    Run run{range.end, range.bytes.empty()};
    if (range.kept) { CO_TRY(run, co_await base_->runAt(offset)); }
    run.end = std::min(run.end, range.end);
    co_return run;
}

Task<Result<std::vector<Buffer>>> Picture::read(u64 from, u64 to) {
    std::vector<Buffer> out;
    while (from < to) {
        const auto at = std::prev(ranges_.upper_bound(from));
        const Paint& range = at->second;
        const u64 length = std::min(to, range.end) - from;
        if (range.kept) {
            CO_TRY(const auto kept, co_await base_->pieces(from, length));
            out.insert(out.end(), kept.begin(), kept.end());
        } else if (range.bytes.empty()) {
            std::memset(out.emplace_back(Buffer::allocate(length)).data(), 0, length);
        } else {
            out.push_back(range.bytes.slice(from - at->first, length));
        }
        from += length;
    }
    co_return out;
}

Task<Result<std::vector<shard::SpanWithProofs>>> Picture::write(SpanQueue& queue, const Ranges& ranges) {
    std::vector<NewSpanPtr> spans;
    for (const auto& range : ranges) { CO_TRY_OK(co_await queue.write(*this, range.first, range.second, spans)); }
    co_return co_await queue.finish(spans);
}

} // namespace skua::client
