#include "core/store/rocksdb_scan.h"

#include <rocksdb/statistics.h>
#include <algorithm>
#include <cstdlib>
#include <map>
#include <utility>
#include "core/base/check.h"

namespace skua::store {

namespace {
constexpr u64 kLongGap = 64; // tombstones in a row; the iterator then stops, and says where

u64 stateOf(rocksdb::Iterator& it) {
    std::string text;
    CHECK(it.GetProperty("rocksdb.iterator.super-version-number", &text).ok());
    return std::strtoull(text.c_str(), nullptr, 10);
}

thread_local u64 cacheMisses = 0;

class MissCounter final : public rocksdb::Statistics {
public:
    MissCounter() { set_stats_level(rocksdb::kExceptHistogramOrTimers); }
    void recordTick(u32 ticker, u64 count) override { cacheMisses += ticker == rocksdb::BLOCK_CACHE_MISS ? count : 0; }
    u64 getTickerCount(u32) const override { return 0; }
    void setTickerCount(u32, u64) override {}
    u64 getAndResetTickerCount(u32) override { return 0; }
    void histogramData(u32, rocksdb::HistogramData*) const override {}
    void recordInHistogram(u32, u64) override {}
    bool HistEnabledForType(u32) const override { return false; }
};
} // namespace

std::shared_ptr<rocksdb::Statistics> RocksdbScan::missCounter() { return std::make_shared<MissCounter>(); }

RocksdbScan RocksdbScan::forAnotherThread() const {
    RocksdbScan other(db_);
    other.newest_ = newest_;
    return other;
}

void RocksdbScan::lookAtFiles() {
    const auto now = [&] {
        u64 state = 0;
        db_.GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &state);
        return state;
    };
    const std::lock_guard locked(newest_->lock);
    files_ = newest_->files;
    if (files_.state == now()) return;
    std::vector<rocksdb::LiveFileMetaData> files;
    for (files_.state = now();; files_.state = now()) {
        files.clear();
        db_.GetLiveFilesMetaData(&files);
        if (files_.state == now()) break;
    }
    std::map<int, std::vector<std::string>> levels;
    for (const auto& file : files)
        if (file.level > 0) levels[file.level].push_back(file.smallestkey);
    std::vector<std::string> starts;
    for (auto& [_, level] : levels) { // level 0 has no order: each file is read for itself
        std::sort(level.begin(), level.end());
        starts.insert(starts.end(), level.begin() + 1, level.end());
    }
    std::sort(starts.begin(), starts.end());
    files_.starts = std::make_shared<const std::vector<std::string>>(std::move(starts));
    newest_->files = files_;
}

rocksdb::Status RocksdbScan::scan(rocksdb::ReadOptions options, std::string_view from, std::string_view to, const Visit& visit) {
    options.max_skippable_internal_keys = options.snapshot ? 0 : kLongGap;
    return walk(options, from, to, visit);
}

rocksdb::Status RocksdbScan::walk(rocksdb::ReadOptions options, std::string_view from, std::string_view to, const Visit& visit) {
    const bool jumps = options.max_skippable_internal_keys != 0;
    std::string target(jumps ? erased_.skip(from) : from);
    if (!to.empty() && target >= to) return rocksdb::Status::OK();
    const rocksdb::Slice end = to;
    if (!to.empty()) options.iterate_upper_bound = &end;
    std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(options));
    while (stateOf(*it) != files_.state) {
        lookAtFiles();
        if (stateOf(*it) != files_.state) it.reset(db_.NewIterator(options)); // they have changed meanwhile
    }
    const auto starts = files_.starts;
    const u64 writes = writes_; // the iterator does not see later ones
    std::string gap(from);      // no row lies between this key and the iterator
    bool is_long = false;
    const auto missed = [&, before = cacheMisses] {
        return options.read_tier == rocksdb::kBlockCacheTier && cacheMisses != before;
    };
    const auto endGap = [&](std::string_view at) {
        if (std::exchange(is_long, false) && writes == writes_) erased_.add(gap, at);
    };
    while (to.empty() || target < to) {
        const auto next = std::ranges::upper_bound(*starts, target);
        for (it->Seek(target); it->Valid() && (next == starts->end() || it->key().ToStringView() < *next); it->Next()) {
            if (missed()) break;
            endGap(it->key().ToStringView());
            gap.assign(it->key().ToStringView()).push_back('\0');
            if (!visit(it->key().ToStringView(), it->value().ToStringView())) return rocksdb::Status::OK();
        }
        if (missed()) return rocksdb::Status::Incomplete();
        if (jumps && it->status().IsIncomplete()) {
            std::string reached;
            CHECK(it->GetProperty("rocksdb.iterator.internal-key", &reached).ok());
            reached = std::max(reached, gap);
            if (next != starts->end()) reached = std::min(reached, *next);
            if (reached <= target) {
                if (options.read_tier == rocksdb::kBlockCacheTier) return it->status();
                options.max_skippable_internal_keys = 0; // one key has very many versions
                return walk(options, target, to, visit);
            }
            is_long = true;
            target = erased_.skip(reached);
        } else if (!it->status().ok()) {
            return it->status();
        } else if (next == starts->end()) {
            break;
        } else {
            target = *next;
        }
    }
    endGap(to);
    return rocksdb::Status::OK();
}

} // namespace skua::store
