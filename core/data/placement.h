// Placement: which block services take the blocks of a span. Pure.
//
// Failure domains are drawn at random with a weight of their free space, without repeating one; within a
// domain a service the same way. Each draw is made twice, and the second wins if it is at least twice as fast
// ("power of two choices"), so that a slow disk gets less without being named broken.
//
// The drawn disk then yields to the one that would finish the block first, among those with about as much free space or more.
// So no disk idles beside a queued one of its size, and disks of different sizes still fill up together.
#pragma once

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

// Indices into `candidates`, all in distinct domains that are not taken; fewer than wished where there are
// no more. Deterministic by `random`.
std::vector<std::size_t> place(std::span<const Candidate> candidates, const PlacementWish& wish, Random& random);

// How many bytes each block of spans can have in all, until too few domains have room: `width` blocks of each span in
// distinct domains, or `least` of them where no more can be had. `free`: of each domain. A lower bound.
u64 roomPerBlock(std::vector<u64> free, u32 width, u32 least);

// How many failure domains have a writable service.
u32 writableDomains(std::span<const Candidate> candidates);

} // namespace skua
