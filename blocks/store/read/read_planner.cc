#include "blocks/store/read/read_planner.h"

#include <algorithm>
#include <utility>

namespace skua::blocks {

namespace {

// A piece that is asked for makes up for two guessed ones, so guessing goes on while half of it is of use.
constexpr u32 kDoubtToStop = 16, kMostDoubt = 24, kReliefPerPiece = 2;
constexpr u32 kKeptAfterRepeat = 16; // pieces
constexpr u32 kGapTimes = 3;         // a read takes along at most so many times its own length to reach the sums
constexpr u64 kLoadingShare = 4;     // runs that are on their way fill at most a quarter of the cache
constexpr u64 kLeastRunsKnown = 16;
constexpr u64 kSlowNsPerByte = 200; // 5 MB/s: a few runs would keep the disk busy until it counts as hung

// The last piece of a large block may be short.
bool isPiece(const ReadPlanner::Request& r) {
    return r.length > kMaxPiece / 2 || (r.offset > 0 && r.offset % kMaxPiece == 0 && r.offset + r.length == r.block_length);
}

} // namespace

u32& ReadPlanner::piecesRead(const Run& run) {
    const auto [it, fresh] = recent_.try_emplace(run, 0);
    if (fresh) order_.push_back(run);
    if (order_.size() > std::max(kLeastRunsKnown, cacheBytes_ / (kRunBytes / 2))) {
        recent_.erase(order_.front());
        order_.pop_front();
    }
    return it->second;
}

void ReadPlanner::noteFetched(u32 bytes, u64 ns) {
    if (bytes <= kMaxPiece / 2) return; // its time is that of a seek
    fetchedBytes_ = fetchedBytes_ / 4 * 3 + bytes;
    fetchedNs_ = fetchedNs_ / 4 * 3 + ns;
}

ReadPlan ReadPlanner::plan(const Request& request, u64 loading_bytes) {
    ReadPlan plan{.from = request.offset, .to = request.offset + request.length, .cached = true};
    if (!isPiece(request)) {
        if (!request.has_sums && request.block_length - plan.to <= kGapTimes * request.length) plan.to = request.block_length;
        return plan;
    }
    const u32 run_from = plan.from / kRunBytes * kRunBytes, run_to = std::min(request.block_length, run_from + kRunBytes);
    const u32 bit = 1u << (plan.from - run_from) / kMaxPiece;
    u32& pieces = piecesRead({request.id, run_from});
    const bool guesses = (pieces == 0 || plan.from == run_from) && doubt_ < kDoubtToStop;
    plan.again = (pieces & bit) != 0;
    if (pieces == 0) doubt_ = std::min(kMostDoubt, doubt_ + (run_to - run_from - 1) / kMaxPiece);
    else if (!plan.again) doubt_ -= std::min(doubt_, kReliefPerPiece);
    pieces |= bit;

    if (plan.again) keepNext_ = kKeptAfterRepeat;
    else if (keepNext_ > 0) keepNext_--;
    plan.cached = !request.shares_memory || keepNext_ > 0;
    const bool slow = fetchedNs_ > fetchedBytes_ * kSlowNsPerByte;
    if (plan.cached && guesses && !slow && loading_bytes + (run_to - run_from) <= cacheBytes_ / kLoadingShare) {
        plan.from = run_from;
        plan.to = std::max(plan.to, run_to);
    }
    return plan;
}

} // namespace skua::blocks
