#include "blocks/work/workers.h"

#include "blocks/work/key_copies.h"
#include "blocks/work/parity.h"
#include "core/cluster/key_client.h"

namespace skua::blocks {

Workers::Workers(Ring& ring, net::Transport& transport, Service& service, WorkOptions options)
    : options_(std::move(options)),
      cluster_(ring, transport, options_.registry, options_.config),
      context_{ring, service, options_, cluster_, stopping_} {}

void Workers::start() {
    context_.service.onAdded([this] { tendNewDisks(); });
    context_.service.setParityChecker(
        [this](ContentId content, SpanRecord span) { return checkParity(context_.service, cluster_, content, std::move(span)); });
    tendNewDisks();
    context_.ring.spawn(heartbeat_.beat());
    context_.ring.spawn(registry::followKeys(
        cluster_.registry(), context_.service.gate(), [this] { updateKeyCopies(context_.service); },
        [this] { return stopping_.isSet(); }));
    context_.ring.spawn(finder_.find());
    context_.ring.spawn(repair_.repair(rebalance_));
}

void Workers::stop() {
    stopping_.set();
    repair_.wake();
    context_.service.gate().behind().set();
    cluster_.workHeard().pulse();
    for (GarbageWorker& worker : garbage_) worker.wake();
}

void Workers::tendNewDisks() {
    for (std::size_t i = scrubs_.size(); i < context_.service.disks().size(); i++) {
        Served& disk = *context_.service.disks()[i];
        ScrubWorker& scrub = scrubs_.emplace_back(context_, disk);
        repair_.add(disk);
        rebalance_.add(disk);
        context_.ring.spawn(garbage_.emplace_back(context_, disk).collectGarbage());
        context_.ring.spawn(sweeps_.emplace_back(context_, disk).sweep());
        if (options_.scrub_ns) context_.ring.spawn(scrub.beginScrub());
        if (!disk.store->health().damage().empty()) context_.ring.spawn(scrub.reportMissing());
    }
    updateKeyCopies(context_.service);
    heartbeat_.announceSoon(); // the disk may have an older format
}

} // namespace skua::blocks
