// Workers: creates the background jobs of a block server, connects them, and starts them. It decides nothing itself.
//
//   one for the process   heartbeat.h   repair.h   rebalance.h   garbage.h   key_copies.h
//   one for each disk     garbage.h     sweep.h    scrub.h
//
// The jobs of the process never wait long for a disk, so a disk that hangs delays no other. A job erases a block only when its
// shard says so: with a garbage row, or with the answer `dead` to Fate. The ring, the transport and the service must outlive this
// object, and this object must outlive its tasks, which are roots of the ring.
#pragma once

#include "blocks/work/garbage.h"
#include "blocks/work/heartbeat.h"
#include "blocks/work/rebalance.h"
#include "blocks/work/sweep.h"

namespace skua::blocks {

class Workers {
public:
    Workers(Ring& ring, net::Transport& transport, Service& service, WorkOptions options);
    // Starts all jobs. A disk that the service adds later gets its jobs then.
    void start();
    // Soon nothing new begins. It does not wait for the tasks.
    void stop();

private:
    void tendNewDisks(); // starts the tasks of the disks that have none yet

    const WorkOptions options_;
    Cluster cluster_;
    Event stopping_;
    const Worker::Context context_;
    std::deque<GarbageWorker> garbage_; // by disk
    std::deque<SweepWorker> sweeps_;    // by disk
    std::deque<ScrubWorker> scrubs_;    // by disk
    GarbageFinder finder_{context_, garbage_};
    RepairWorker repair_{context_};
    RebalanceWorker rebalance_{context_, repair_};
    HeartbeatWorker heartbeat_{context_, repair_, scrubs_};
};

} // namespace skua::blocks
