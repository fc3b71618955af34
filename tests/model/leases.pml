/* The lease on one directory: grant, batches, recall, expiry and changes of the leader.

   What must hold: the holder decides nothing after another client has seen the directory. Each batch is applied once and in
   order. After the other client has seen the directory, no batch changes it. A returned lease leaves no decision behind.

   Processes
     Holder  client/meta/lease_session.cc:answered, :tree, :giveBack, :takeTurn. It may stop for any time before any line.
     Shard   shard/ops/commit_batch.cc:apply, :EndLeases, shard/sharing/leases.cc:inTheWay, shard/state.cc:recallLeases. A new leader has
             forgotten the recalls.
     Time    one clock for all; the holder's margin stands for clocks that drift.

   Abstracted: replication. A request, once sent, arrives at any time and any number of times. Answers are late.
   Bounds: two decisions, each in a batch of its own, and seven steps of time.

   Guards that can be taken out
     TRUST_FROM_ANSWER  the holder counts its session from the answer, not from the first sending
     LATE_GRANT         the holder uses a grant that arrives after the recall
     NO_NUMBERS         the shard applies a batch whatever its number is
     NO_SESSION_CHECK   the shard applies batches of a session that has ended
     END_UNCHECKED      the end of a session is applied although a batch has extended the session since
     RETURN_FIRST       the holder returns the lease before it has committed its decisions */
#include "probe.pml"

#define LIVES 3
#define TRUSTED 2

byte now;
byte decided, sent, confirmed, asked, heard; /* the holder's */
bool granted, recalled, returned;
byte applied, until = LIVES; /* the shard's */
bool leased = true, session = true, recall, ending, seen;

#ifdef TRUST_FROM_ANSWER
#define SINCE now
#else
#define SINCE asked
#endif
#ifdef LATE_GRANT
#define WANTED true
#else
#define WANTED (!recalled)
#endif
#ifdef RETURN_FIRST
#define ALL_COMMITTED true
#else
#define ALL_COMMITTED (confirmed == decided)
#endif
#ifdef NO_NUMBERS
#define NEXT(n) true
#else
#define NEXT(n) (n == applied + 1)
#endif
#ifdef NO_SESSION_CHECK
#define HELD leased
#else
#define HELD (leased && session)
#endif
#ifdef END_UNCHECKED
#define STILL_EXPIRED true
#else
#define STILL_EXPIRED (until <= now)
#endif

inline apply(n) {
    assert(n == applied + 1 && !seen);
    applied = n;
    until = now + LIVES
}

active proctype Time() {
end:
    do
    :: d_step { now < 7 -> now++ }
    od
}

active proctype Holder() {
    bool answered;
end:
    do
    :: d_step { !answered -> answered = true; granted = WANTED }
    :: d_step { granted && now < heard + TRUSTED && decided < 2 -> assert(!seen); decided++ }
    :: d_step { sent == confirmed && sent < decided -> sent++; asked = now }
    :: d_step { confirmed < sent && applied >= sent -> confirmed = sent; heard = SINCE }
    :: d_step { recall && !recalled -> recalled = true; granted = false }
    :: d_step { recalled && ALL_COMMITTED -> returned = true }
    od
}

active proctype Shard() {
end:
    do
    :: d_step { sent >= 1 && HELD && NEXT(1) -> apply(1) }
    :: d_step { sent >= 2 && HELD && NEXT(2) -> apply(2) }
    :: d_step { returned && HELD -> assert(applied == decided); leased = false; PROBE("a lease is returned") }
    :: d_step { leased && session -> recall = true; ending = ending || until <= now } /* the other client hears Busy */
    :: d_step { ending && session && STILL_EXPIRED -> session = false; PROBE("a session expires") }
    :: d_step { !(leased && session) -> seen = true }
    :: d_step { recall -> recall = false; PROBE("a new leader has forgotten a recall") }
    od
}
