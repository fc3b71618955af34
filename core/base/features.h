// Feature: what a cluster does only from some level on (core/base/version.h). This is the one table of those levels, and
// docs/operating/upgrades.md lists the same features for administrators.
//
// A server asks `now.has(feature)` (raft/state_machine.h), which answers from the log, so that all replicas agree. A client asks
// `metadata.features().has(feature)` (client/meta/features.h). The value of a feature is its level, and never changes.
// Messages and fields declare their own levels with SINCE and GROWN, and servers refuse them earlier (core/wire/level.h).
#pragma once

#include "core/base/types.h"

namespace skua {

enum class Feature : u32 {
    kEarlierWall = 3,      // A log entry may have an earlier wall time than the one before it (raft/replica/group_clock.h).
    kRaisedNumbers = 3,    // A recovery raises the numbers that a group gives out (StateMachine::raiseNumbers).
    kManyReservations = 3, // The id of a reservation may need more than 32 bits.

    kLocks = 4,            // Shards keep file locks.
    kShardDirectories = 4, // Shards make, remove and lease directories without the coordinator.
    kContentsApart = 4,    // A small content may have a row of its own.
    kRestore = 4,          // A backup can be restored, and the registry can be rebuilt. Making a backup works at any level.
    kReturnedDomains = 4,  // A failure domain stops counting as dead when its disks return.

    kEdits = 5,          // Files have patches and partial spans. Clients of earlier releases cannot read such files.
    kQuotas = 5,         // Shards keep quotas and claims, and free past versions early on full disks.
    kLockLeases = 5,     // A client may grant the locks of a file by itself.
    kReplacesBarred = 5, // A group may replace members that the recovery of another group has shut out.

    kBackupAge = 6,        // Groups record their last backup.
    kRemovers = 6,         // A past entry records which program removed it.
    kGivenTimes = 6,       // A commit may bring its own times, which programs have seen before it is applied.
    kDirectoryHolds = 6,   // A hold on a directory means that a client is writing a new file there.
    kUncommittedMoves = 6, // A writer may give up single blocks of an uncommitted content, and so leave a disk.

    kTakenLeases = 7, // A client may lease a directory that exists already.
    kFewerReads = 7,  // A listing brings extended attributes, and an open leaves out bytes that the client has.

    kSummaries = 8,   // Leaders tell the registry which shards have work for block servers, and how many inodes.
    kAddedShards = 8, // A cluster can get more shards.
    kKeptEntries = 8, // Followers keep the log entries that another member lacks.

    kVolumes = 9, // A cluster can have volumes and named keys, become secure, and rotate its key.

    kObjects = 10, // Shards keep uploads, list names in the order of their bytes, and check the conditions of writes.

    kSnapshots = 11, // Volumes can have snapshots.

    kCheckedParity = 12, // Shards check the parity of new spans, and the scrub checks that of older ones.
    kOwnRetention = 12,  // An overwritten content gets the retention of its directory.
};

constexpr u32 levelFor(Feature feature) { return static_cast<u32>(feature); }

} // namespace skua
