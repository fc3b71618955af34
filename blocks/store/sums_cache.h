// SumsCache: the page sums of the blocks that were written or first read last, so that a read of a piece needs one disk access.
//
// An entry may still be loading, and its readers then wait for it. A forgotten entry stays valid for those that hold it. The
// cache belongs to one thread.
#pragma once

#include <list>
#include <unordered_map>
#include "blocks/store/part.h"

namespace skua::blocks {

struct Sums {
    std::vector<u64> all;
    Error trouble;
    Event there; // `all` or `trouble` is set
};

class SumsCache {
public:
    std::shared_ptr<Sums> find(const BlockId& id) const {
        const auto it = sums_.find(id);
        return it == sums_.end() ? nullptr : it->second.sums;
    }

    void remember(const BlockId& id, std::shared_ptr<Sums> sums) {
        forget(id);
        pages_ += sums->all.size();
        sums_[id] = {std::move(sums), order_.insert(order_.end(), id)};
        while (pages_ > kMostPages) forget(order_.front());
    }
    void forget(BlockId id) {
        const auto kept = sums_.extract(id);
        if (!kept) return;
        pages_ -= kept.mapped().sums->all.size();
        order_.erase(kept.mapped().place);
    }

private:
    static constexpr u64 kMostPages = 4u << 20; // 32 MiB of sums, for 16 GiB of data
    struct Kept {
        std::shared_ptr<Sums> sums;
        std::list<BlockId>::iterator place;
    };
    std::unordered_map<BlockId, Kept, IdHash> sums_;
    std::list<BlockId> order_; // oldest first
    u64 pages_ = 0;
};

} // namespace skua::blocks
