#include "client/tree/snapshots/paired_pages.h"

namespace skua::client {

Task<Result<u64>> PairedPages::Side::readAhead() {
    if (ahead.empty() && !pages.ended()) {
        CO_TRY(auto entries, co_await pages.next());
        std::ranges::sort(entries, {}, &shard::DirEntry::cookie);
        std::ranges::move(entries, std::back_inserter(ahead));
    }
    co_return pages.ended() ? ~u64{0} : ahead.back().cookie;
}

std::vector<shard::DirEntry> PairedPages::Side::takeUpTo(u64 cookie) {
    std::vector<shard::DirEntry> taken;
    for (; !ahead.empty() && ahead.front().cookie <= cookie; ahead.pop_front()) taken.push_back(std::move(ahead.front()));
    return taken;
}

Task<Result<PairedPages::Page>> PairedPages::next() {
    CO_TRY(const u64 left, co_await left_.readAhead());
    CO_TRY(const u64 right, co_await right_.readAhead());
    Page page{left_.takeUpTo(std::min(left, right)), right_.takeUpTo(std::min(left, right))};
    co_return page;
}

} // namespace skua::client
