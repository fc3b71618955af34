// Worker: what the background jobs of a block server have in common. Each job is a subclass that owns its state.
//
// A worker only borrows what the Context refers to, and all of it must outlive the worker's tasks. The tasks are roots of the
// ring and run on its thread. They end soon after `stopping_` is set. A disk stays in the Service until the process ends, so a
// worker may keep a reference to it.
#pragma once

#include <algorithm>
#include <optional>
#include "blocks/service.h"
#include "blocks/work/cluster.h"
#include "core/base/log.h"
#include "shard/messages.h"

namespace skua::blocks {

struct WorkOptions {
    std::string name, domain;
    std::map<std::string, std::string> classes; // by the folder of a disk
    std::string config;                         // read again when no registry answers; may be empty
    std::vector<std::string> registry;
    net::Address address;        // where others reach this process
    u64 scrub_ns = 14 * kDay;    // everything is read and checked once in so long, and the shards' blocks looked for; 0: never
    u64 save_scrub_ns = kMinute; // between notes on the disk of how far it is
    u64 recheck_ns = kMinute;    // between looks at blocks that are marked bad, one of each disk at a time
    // 0: as befits the cluster, sooner on a local one.
    u64 garbage_ns = 0;              // between rounds of asking all shards for garbage
    u64 sweep_ns = 0;                // between looks for blocks to ask about
    std::optional<u64> first_ask_ns; // after a block was written
    u64 ask_again_ns = 0;
    // How long a block stays after the shard's word that no commit can name it any more: a day, and time to write it anew.
    u64 unclaimed_ns = 30 * kHour;
    u64 repair_bytes_per_s = 0; // of each disk; 0: no limit besides that of background.h
};

class Worker {
public:
    struct Context {
        Ring& ring;
        Service& service;
        const WorkOptions& options;
        Cluster& cluster;
        Event& stopping;
    };
    explicit Worker(const Context& c)
        : ring_(c.ring), service_(c.service), options_(c.options), cluster_(c.cluster), stopping_(c.stopping) {}

protected:
    static constexpr u64 kBeat = kSecond;
    static constexpr u64 kAskGapNs = 50 * kMillisecond; // between two shards on average, while there is nothing to do

    // The disk has a number, and belongs to this process.
    static bool usable(const Served& d) { return d.disk.info().service.value != 0 && !d.fenced && d.refused.empty(); }
    static bool mayErase(const Served& d) { return usable(d) && !d.store->index().lostRows(); }
    // The same request may succeed soon.
    static bool passing(Code code) { return code == Code::Unavailable || code == Code::OutcomeUnknown || code == Code::Busy; }
    // Blocks by the shard that owns them, in the order in which they were added. A batch has at most `most` blocks.
    using Batches = std::map<u16, std::vector<std::vector<BlockId>>>;
    static void addTo(Batches& batches, const BlockId& id, std::size_t most) {
        auto& of_shard = batches[id.content.shard().value];
        if (of_shard.empty() || of_shard.back().size() == most) of_shard.emplace_back();
        of_shard.back().push_back(id);
    }

    // A round over all shards continues with this one.
    bool mayAsk(ShardId shard) const { return shard.value < map_.shards && !stopping_.isSet(); }
    // The shards that have work of one kind; all, if the registry has not said which.
    std::vector<ShardId> shardsWith(std::vector<ShardId> registry::Work::* kind) const {
        std::vector<ShardId> shards;
        if (const registry::Work* work = cluster_.work()) shards = work->*kind;
        else
            for (ShardId id{0}; id.value < map_.shards; id.value++) shards.push_back(id);
        std::erase_if(shards, [this](ShardId id) { return id.value >= map_.shards; });
        return shards;
    }
    // The pause after a round that began at `started`, so that rounds begin every `round` nanoseconds.
    u64 leftOf(u64 round, u64 started) const {
        const u64 took = ring_.now().value - started;
        return took < round ? round - took : kMillisecond;
    }
    // Waits for `ns`, or until the process stops.
    Task<> rest(u64 ns) {
        auto pause = stopping_.wait(ring_, ns);
        (void)co_await pause;
    }

    Ring& ring_;
    Service& service_;
    const WorkOptions& options_;
    Cluster& cluster_;
    Event& stopping_;
    net::GroupCaller &registry_ = cluster_.registry(), &shards_ = cluster_.shards();
    const registry::ClusterMap& map_ = cluster_.map();
};

} // namespace skua::blocks
