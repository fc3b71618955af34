/* One attempt to take a snapshot of a volume on two shards: Freeze and Cut against writers, a rename and new leaders.

   What must hold of a snapshot that is published: if it has a write, it has every write that ended before that one began. It
   has a renamed name exactly once. If it has a name that an undelete has brought back, that name counts at its inode.

   Processes
     Coordinator  cdc/snapshots/driver.cc:isDrained, :holdsBack, :heard. It may give up at any time.
     Shard        shard/snapshots/pauses.cc:admit, shard/snapshots/history.cc:freeze, :cut, :owesLinks. Its pause may end at any
                  time, by a new leader or by its limit.
     Writer       writes to one shard and then to the other.
     Rename       adds a name on shard 1, and then removes it from shard 0.
     Undelete     brings a name back on shard 0, whose outbox then tells the inode on shard 1.

   Abstracted: replication. A request, once sent, arrives at any time and any number of times.

   Guards that can be taken out
     CUT_WITHOUT_PAUSE    a leader admits Cut although its pause has not lasted
     FREEZE_PAUSES_AGAIN  a repeated Freeze begins a new pause
     CUT_AT_ONCE          the coordinator sends Cut to a shard before the other one has answered Freeze
     NO_DRAIN             the coordinator does not wait for running transactions
     NO_HOLD_BACK         transactions begin during the attempt
     OUTBOX_IGNORED       Freeze succeeds although the outbox owes a link */
#include "probe.pml"

#define IDLE 0
#define DRAINING 1
#define FREEZING 2
#define CUTTING 3
#define OVER 4

byte phase;
bool freeze_sent, cut_sent[2];
bool frozen[2], paused[2], cut[2];

/* The rows of each shard, and those of its cut. */
#define WRITTEN 1
#define NAME 2
#define LINK 4 /* on shard 0 the name that came back, on shard 1 its count */
byte rows[2], saved[2];
byte first; /* the shard that the writer begins with */
bool renaming, owed;

#ifdef CUT_WITHOUT_PAUSE
#define ADMITS_CUT(s) true
#else
#define ADMITS_CUT(s) paused[s]
#endif
#ifdef OUTBOX_IGNORED
#define OWES(s) false
#else
#define OWES(s) (s == 0 && owed)
#endif
#ifdef NO_DRAIN
#define DRAINED true
#else
#define DRAINED (!renaming)
#endif
#ifdef NO_HOLD_BACK
#define HELD_BACK false
#else
#define HELD_BACK (phase != IDLE && phase != OVER)
#endif

proctype Shard(byte s) {
end:
    do
    :: d_step { freeze_sent && !frozen[s] && !OWES(s) -> frozen[s] = true; paused[s] = true }
#ifdef FREEZE_PAUSES_AGAIN
    :: d_step { frozen[s] && !cut[s] -> paused[s] = true }
#endif
    :: d_step { paused[s] -> PROBE("a pause ends before its cut") paused[s] = false }
    :: d_step { cut_sent[s] && frozen[s] && !cut[s] && ADMITS_CUT(s) -> cut[s] = true; saved[s] = rows[s]; paused[s] = false }
    od
}

proctype Coordinator() {
end:
    do
    :: d_step { phase == IDLE -> phase = DRAINING }
    :: d_step { phase == DRAINING && DRAINED -> phase = FREEZING; freeze_sent = true }
    :: d_step { phase == FREEZING && frozen[0] && frozen[1] -> phase = CUTTING; cut_sent[0] = true; cut_sent[1] = true }
#ifdef CUT_AT_ONCE
    :: d_step { phase == FREEZING && frozen[0] -> cut_sent[0] = true }
#endif
    :: d_step { phase == CUTTING && cut[0] && cut[1] ->
        PROBE("a snapshot is published")
        phase = OVER;
        assert((saved[first] & WRITTEN) || !(saved[1 - first] & WRITTEN));
        assert((saved[0] & NAME) != (saved[1] & NAME));
        assert((saved[1] & LINK) || !(saved[0] & LINK))
    }
    :: d_step { phase != IDLE && phase != OVER -> PROBE("an attempt fails") phase = OVER }
    od
}

proctype Writer() {
end_first:
    d_step { !paused[first] -> rows[first] = rows[first] | WRITTEN };
end_second:
    d_step { !paused[1 - first] -> rows[1 - first] = rows[1 - first] | WRITTEN }
}

/* Pauses do not hold the steps of transactions. */
proctype Rename() {
end:
    d_step { !HELD_BACK -> renaming = true };
    rows[1] = rows[1] | NAME;
    rows[0] = rows[0] & ~NAME;
    renaming = false
}

proctype Undelete() {
end_name:
    d_step { !paused[0] -> rows[0] = rows[0] | LINK; owed = true };
end_count:
    d_step { !paused[1] -> rows[1] = rows[1] | LINK };
    owed = false
}

init {
    atomic {
        rows[0] = NAME;
        select(first : 0 .. 1);
        run Shard(0);
        run Shard(1);
        run Coordinator();
        run Writer();
        run Rename();
        run Undelete()
    }
}
