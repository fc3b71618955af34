// Placement: which block services take the blocks of a span. Pure.
//
// Disks are drawn at random with a weight of their free space, each from a failure domain that has no block of the span yet.
// Each draw is made twice, and the second wins if it is at least twice as fast ("power of two choices"), so that a slow disk gets
// less without being named broken.
//
// The drawn disk then yields to the one that would finish the block first, among those with about as much free space or more.
// So no disk idles beside a queued one of its size, and disks of different sizes still fill up together. With more than
// Placer::kComparedAll disks, only a few more draws are compared, so the time grows with the logarithm of their number.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <vector>
#include "core/base/random.h"
#include "core/data/rows.h"

namespace skua {

struct Candidate {
    BlockServiceId service;
    std::string domain;    // failure domain
    u64 free = 0;          // bytes
    bool writable = false; // up, not read-only, not draining
    u64 latency_ns = 0;    // how long it takes for the block; 0: unknown
    std::string disk_class;
    u64 queue_ns = 0; // how long it takes for what the caller has given it before
};

struct PlacementWish {
    u32 count = 0;
    u64 bytes = 0;                     // per block: services with less free are no candidates
    std::string disk_class;            // empty: any; if too few have it, others are taken too
    std::vector<BlockServiceId> taken; // hold other blocks of the span: their domains are taken
    std::vector<BlockServiceId> avoid; // failed or slow just now
};

// Placer: candidates, indexed once for many placements. They must outlive it, and not change.
class Placer {
public:
    static constexpr std::size_t kComparedAll = 64;

    // How a disk does at this moment. It is asked only for the disks that a placement looks at.
    struct Pace {
        u64 latency_ns = 0, queue_ns = 0; // as in Candidate
        bool shunned = false;             // like those in PlacementWish::avoid
    };
    using PaceOf = std::function<Pace(const Candidate&)>;

    Placer() = default;
    explicit Placer(std::span<const Candidate> candidates);
    // Indices into the candidates, all in distinct domains that are not taken; fewer than wished where there are no more.
    // Deterministic by `random`.
    std::vector<std::size_t> place(const PlacementWish& wish, Random& random, const PaceOf& pace) const;

private:
    class Draw;
    // Writable disks, by domain and then by id. Each owns as many numbers below the total as its weight.
    struct Table {
        std::vector<u32> disks;  // indices of candidates
        std::vector<u64> ends;   // of their numbers
        std::vector<u32> starts; // by domain: its first place in `disks`; and the end
        u64 before(std::size_t place) const { return place == 0 ? 0 : ends[place - 1]; }
    };
    void add(Table& table, u32 candidate) const;

    std::span<const Candidate> candidates_;
    std::vector<u32> domains_; // by candidate; numbered in the order of their names
    std::vector<u32> byId_;    // indices of candidates
    Table all_;
    std::map<std::string, Table, std::less<>> classes_;
};

// One placement, with the times that the candidates say.
std::vector<std::size_t> place(std::span<const Candidate> candidates, const PlacementWish& wish, Random& random);

// How many bytes each block of spans can have in all, until too few domains have room: `width` blocks of each span in
// distinct domains, or `least` of them where no more can be had. `free`: of each domain. A lower bound.
u64 roomPerBlock(std::vector<u64> free, u32 width, u32 least);

} // namespace skua
