#!/usr/bin/env python3
"""Breaks a copy of the tree in one way after the other; the simulator must notice, within 500 seeds.

    python3 tests/sim/mutations.py [NAME...]      make test-long SUITES=mutations

A line of the table: name, edits (file, text, what it becomes; the first place, however it is laid out), and where the simulator cannot be
lucky enough a unit test that must fail instead: of the 16 that the project has promised to find (all but EXTRA) for two at most. If a text is
not found the script says so: mend the table. SEEDS=n other than 500, FROM=n other than 1, KEEP=1 leaves
build/mutations. Ends with a table of the seeds that found the bugs."""
import concurrent.futures, os, re, shutil, signal, subprocess, sys, time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
COPY = os.path.join(ROOT, "build/mutations")
SEEDS, FROM = int(os.environ.get("SEEDS", "500")), int(os.environ.get("FROM", "1"))
GROUP, VOTE, LEAD, HEAD = "raft/consensus/group.cc", "raft/consensus/group_vote.cc", "raft/consensus/group_lead.cc", "raft/consensus/group.h"
BLOCKS, REPAIRS = "shard/ops/replace_block.cc", "shard/repair/repairs.cc"
SESSION, BATCH = "client/meta/lease_session.cc", "shard/ops/commit_batch.cc"
GUARD, INTRUDER = "shard/access/guard.cc", "intruder_test:Seeds/Intruder.*"
SNAPSHOTS = "snapshots_test:"
MUTATIONS = [
    ("vote twice in a term", [(VOTE, "(vote_.store == 0 || vote_ == m.from) &&", "")], None),
    ("forget the vote", [(GROUP, "if (vote.term == term_) vote_ = vote.vote;", "")], None),
    ("commit an old term's entry by counting", [(LEAD, " || log_.termAt(agreed) != term_", "")], None),
    ("answer before persisting", [(LEAD, "matches.push_back(durable_)", "matches.push_back(log_.last())"),
                                  (GROUP, "const Index limit = std::min(commit_, durable_);", "const Index limit = commit_;"),
                                  (HEAD, "handedOut_ < std::min(commit_, durable_)", "handedOut_ < commit_")], None),
    ("a follower acknowledges before persisting", [(GROUP, "std::max(voteWrite_, writeOf(match))", "0")], None),
    ("forget an answer", [("raft/rows/remembered.cc", "if (first) Answers::add(t, key, stored);",
                           "if (!stored.pending) Answers::erase(t, key); else if (first) Answers::add(t, key, stored);")], None),
    ("one request's answer is given to another", [("raft/replica/requests.cc", "byRequest_.find({entry.client, entry.request}); entry.client.value != 0 && at != byRequest_.end()",
                                                   "byRequest_.lower_bound({entry.client, {}}); entry.client.value != 0 && at != byRequest_.end() && at->first.first == entry.client")], None),
    ("a lease is too long", [(HEAD, "return election_ns / 10 * 8;", "return election_ns * 2;")], None),
    ("read without a lease", [(HEAD, "return ready() && !leaseGone_ && now < leaseUntil(now);", "(void)now; return ready();")], None),
    ("skip the watermark", [("shard/ops/step.cc", "if (op.txn < Watermark::get(ctx.rows, {}).value_or(WatermarkRow{}).txn) {", "if (false) {")], None),
    ("truncate committed entries", [(GROUP, "while (known < entries.size() && log_.has", "while (false && log_.has"), (GROUP, "if (keep < commit_) return;", ""),
                                    (GROUP, "    CHECK(i >= commit_);\n", ""), (GROUP, "CHECK(commit_ <= log_.last() && durable_ <= log_.last() && handedOut_ <= commit_);", "")], None),
    ("install an older snapshot", [(GROUP, "if (s.base.index <= commit_ && !(needsRows_ && s.base.index >= handedOut_)) {", "if (false) {"),
                                   (GROUP, "if (base.index <= commit_ && base.index < log_.base().index) return;", ""), (GROUP, "if (base.index <= commit_ || leads()) return;", "if (leads()) return;")], "group_lead_test:GroupTest.AnOlderSnapshotIsRefused"),
    ("apply depends on the binary", [("raft/rows/replica_rows.cc", "true, level_}, command", "true, kLevel}, command")], None),
    ("apply twice after a restart", [(GROUP, "handedOut_(rows.index),", "handedOut_(log_.has(rows.index) ? Index{rows.index.value - 1} : rows.index),")], None),
    ("take corruption for a tear", [("raft/log/segment_scan.cc", "return scan_.last_write + 1 > scan_.synced && !looked_[i].unreadable.contains(at);", "(void)i; (void)at; return true;")], None),
    ("a dropped segment forgets votes", [("raft/log/segment_writer.cc", "state_ ? state_(group) : std::string()", "std::string()")], None),
    ("drop an entry's lock early", [("cdc/ops/rename.cc", "case 2: if (!changesParent(t)) return Skip{};", "case 2: if (!changesParent(t)) return unlockEntry(op_.to_dir, op_.to_name);")], None),
    ("two directory moves at once", [("cdc/state.cc", "if (moveHolder(r) != id) {", "if (false) {")], "cdc_test:CoordinatorTest.DirectoriesAreMovedOneAtATime"),
    ("a late lock is used", [("cdc/state.cc", "flight.locking && isLate(id, now.age)", "false && isLate(id, now.age)")], "late_locks_test:*"),
    ("a late lock is logged before its veto", [("cdc/state.cc", "flight.late_lock = done;", "flight.late_lock = done; leader.propose(net::encodeRequest(done));")],
     "late_locks_test:*"),
    ("a recovered transaction turns back", [("cdc/state.cc", "!isFromBeforeRecovery(r, id)", "(isFromBeforeRecovery(r, id) || true)")], "cdc_test:CoordinatorTest.*IsNeverLate"),
    ("erase while the reservation lives", [("shard/content/contents_blocks.cc", "reservations::isToCome(counters, b.reservation) || Reservations::has(r.rows, {b.reservation})", "reservations::isToCome(counters, b.reservation)")], "shard_content_test:ShardContent.FateIsKeepWhileTheReservationLives"),
    ("replace without checking the old id", [(BLOCKS, "if (old.id != op.old_id) return Error(Code::Conflict, \"another block stands there by now\");", "")], None),
    ("erase before replace", [(BLOCKS, "if (old.service.value != 0) replaced.push_back(old);", "replaced.push_back(op.block);")], None),
    ("a fold removes later patches", [("shard/content/patches.cc", "if (page.generation <= seen)", "if (page.generation.value > 0)")], None),
    ("an old fold replaces newer spans", [("shard/content/patches.cc", "return window && window->since <= seen;", "(void)window; return true;")], None),
    ("two blocks in one failure domain", [("shard/repair/crowding.cc", "return domain == 0 ? 0 : static_cast<u32>(std::ranges::count(domains_, domain));", "(void)domain; return 0;")], None),
    ("a drain ignores staged spans", [("shard/ops/get_repairs.cc", "ServicePrefix{disk})", "ServicePrefix{disk}, [&](const OnServiceKey& key, const OnService&) { return !Staged::has(r.rows, {key.content}); })"),
                                      (REPAIRS, "if (spans++ == step_) return false;", "if (Staged::has(rows, {key.content})) return true; if (spans++ == step_) return false;")], None),
    ("trust a file lock for too long", [("client/meta/file_locks.cc", "kTrustedFor = 20 * kSecond", "kTrustedFor = 60 * kSecond")], None),
    ("a lease outlives its session", [(SESSION, "kLeasesTrusted = 20 * kSecond", "kLeasesTrusted = 90 * kSecond")], None),
    ("a recall is answered before the commit", [(SESSION, "const shard::CommitBatch batch = nextBatch();",
                                                 "const bool early = std::holds_alternative<shard::ReturnLease>(queue_.back().decision.action);"
                                                 "if (early) std::rotate(queue_.begin(), queue_.end() - 1, queue_.end());"
                                                 "shard::CommitBatch batch = nextBatch(); if (early) batch.decisions.resize(1);")], None),
    ("a batch is applied twice", [(BATCH, "if (op.number == session->batches) return Done{}; if (op.number != session->batches + 1)", "if (false)")], None),
    ("a watch misses a change of the leader", [("shard/sharing/watchers.cc", "if (watcher.cursor == 0) makeGap(watcher);", "if (watcher.cursor == 0) watcher.cursor = op.cursor; if (watcher.cursor == 0) makeGap(watcher);")], None),
    ("a new leader admits Cut", [("shard/snapshots/pauses.cc", "if (!lasts &&", "if (!lasts && false &&")], SNAPSHOTS + "Snapshots.ANewLeader*"),
    ("a rename is not awaited", [("cdc/snapshots/driver.cc", "drained = !job.concerns(txn);", "(void)txn;")], None),
    ("a fold saves nothing", [("shard/content/contents_edit.cc", "patches.finish(more); saver.finish(); return Ok{};", "patches.finish(more); return Ok{};")], SNAPSHOTS + "Seeds/*"),
    ("saving ignores higher numbers", [("shard/snapshots/saving.cc", "!has(history_.newest) && !isPassing();", "!has(history_.newest);")], SNAPSHOTS + "Snapshots.AWriteDuring*"),
    ("a snapshot's span is not handed over", [("shard/content/contents_edit.cc", "if (snapshots::takeOver(ctx, content, old)) continue;", "")], SNAPSHOTS + "Seeds/*"),
    ("repair misses a saved span", [("shard/content/span_rows.cc", "if (auto kept = snapshots::keptSpanOf(ctx_.rows, content_, s)) all.push_back(std::move(*kept));", "")], None),
    ("the mirror skips a hole", [("client/tree/snapshots/file_copies.cc", "edit.holes.push_back({at, {}}); edit.hole_lengths.push_back(length);", "")], "mirror_test:Mirrors.ASmallEdit*"),
    ("Spans with limit 0 is unchecked", [(GUARD, "op.limit == 0 && isReserved(op.content, op.range)", "op.limit == 0 || isReserved(op.content, op.range)")], INTRUDER),
    ("a refused read starts a watch", [("shard/state.cc", "if (auto allowed = guard(reading, request); !allowed) return",
                                        "if (leading_) std::visit([&](const auto& op) { eachInodeOf(op, [&](InodeId id) { leading_->watchers.looked(command.client, id); }); }, request);"
                                        "if (auto allowed = guard(reading, request); !allowed) return")], INTRUDER),
    ("a batch edits a foreign inode", [(GUARD, "TRY_OK(check(decision.action));", "(void)decision;")], INTRUDER),
    ("UndeleteDir crosses volumes", [("shard/ops/lock_past.cc", "TRY_OK(checkSameVolume(dir->volume, op.volume));", "(void)dir;")], "volumes_test:Volumes.ARemovedDirectoryComesBackOnlyInItsOwnVolume"),
    ("client id 0 is not replaced", [("raft/host/server.cc", "if (from.limits) request", "if (from.limits && request.client.value != 0) request")], "rights_test:Rights.AKeyWithLimitsCannotChooseItsClientId"),
    ("a write key works in another shard", [("core/data/receipt.cc", "'w', shard,", "'w', ShardId{static_cast<u16>(shard.value & 0)},")], "intruder_test:BlockAccess.*"),
]
LEASES = {"a lease outlives its session", "a recall is answered before the commit", "a batch is applied twice", "a watch misses a change of the leader"}
REPAIR = {"replace without checking the old id", "erase before replace", "two blocks in one failure domain", "a drain ignores staged spans"}
VOLUMES = {name for name, _, _ in MUTATIONS[-6:]}      # unit tests are made for these, so the simulator is not tried
LATE = {"a late lock is used", "a late lock is logged before its veto", "a recovered transaction turns back"}      # the same for these
WITH_SNAPSHOTS = {name for name, _, _ in MUTATIONS[-13:-6]}     # their unit test is enough; others need `--snapshots`
EXTRA = {"take corruption for a tear", "a dropped segment forgets votes", "apply depends on the binary", "trust a file lock for too long",
         "a fold removes later patches", "an old fold replaces newer spans"} | REPAIR | LEASES | VOLUMES | LATE | WITH_SNAPSHOTS
MOST_BY_UNIT_TESTS = 2
NO_END = -1  # what sh() returns then
BUILD = "build/release"     # in the copy; with the usual name, ccache knows all that a bug does not change
ENV = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MAKELEVEL")}     # The copy chooses its own -j.
FROM_OUTSIDE = {NO_END, -signal.SIGINT, -signal.SIGKILL, -signal.SIGTERM}
TREE = ("Makefile", "tests/tests.mk", "tools", "core", "raft", "registry", "shard", "cdc", "blocks", "client", "fuse", "s3", "tests/common", "tests/precompiled", "tests/sim", "tests/unit")


def sh(command, limit_s=None):
    try:
        done = subprocess.run(command, cwd=COPY, env=ENV, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", timeout=limit_s)
        return done.returncode, done.stdout
    except subprocess.TimeoutExpired as e:
        text = e.stdout or b""
        return NO_END, (text.decode(errors="replace") if isinstance(text, bytes) else text) + f"\nno end after {limit_s} s"


def build(target):
    code, output = sh([*os.environ.get("SLOT", "").split(), "nice", "make", "-s", f"O={BUILD}", target])
    if code:
        sys.exit(f"{target} does not compile:\n{output[-4000:]}")


def broken(path, text, old, new):
    pattern = r"\s*".join(re.escape(word) for word in re.findall(r"\w+|[^\w\s]", old))      # however it is laid out
    if not re.search(pattern, text):
        sys.exit(f"{path} has no such text any more: {old}")
    return re.sub(pattern, lambda _: new, text, count=1)


def simulate(flags):
    """The first seed that fails and why, or nothing: also if the simulator was killed, or did not end, and said nothing of a failure."""
    def one(seed):
        return sh(["nice", f"{BUILD}/tests/skua-sim", "--seed", str(seed), *flags], 600)
    pool = concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0)))
    try:
        return next((failure(code, output) for code, output in pool.map(one, range(FROM, FROM + SEEDS)) if code != 0), None)
    finally:
        pool.shutdown(cancel_futures=True)


def failure(code, output):
    said = re.search(r"^seed (\d+) failed after [\d.]+ s: (.*)", output, re.M)
    if code != 0 and said:
        check = re.search(r"CHECK.*", output)
        return said[1], check[0] if check else said[2]
    if code != 0:
        print(f"the simulator ended with {code}, and no seed failed: {(output.strip().splitlines() or ['it said nothing'])[-1]}", flush=True)
    return None


def main():
    chosen = [m for m in MUTATIONS if not sys.argv[1:] or m[0] in sys.argv[1:]]
    if not chosen:
        sys.exit("no such mutation; there are: " + "; ".join(m[0] for m in MUTATIONS))
    shutil.rmtree(COPY, ignore_errors=True)
    files = subprocess.run(["git", "ls-files", *TREE], cwd=ROOT, capture_output=True, text=True, check=True).stdout.split("\n")
    for f in filter(None, files):
        os.makedirs(os.path.dirname(os.path.join(COPY, f)), exist_ok=True)
        shutil.copyfile(os.path.join(ROOT, f), os.path.join(COPY, f))
        shutil.copymode(os.path.join(ROOT, f), os.path.join(COPY, f))
    rows, missed, by_unit_tests = [], 0, 0
    for name, edits, unit in chosen:
        started = time.monotonic()
        texts = {}
        for path, old, new in edits:
            before = texts.get(path) or open(os.path.join(ROOT, path)).read()
            texts[path] = broken(path, before, old, new)
        for path, text in texts.items():
            open(os.path.join(COPY, path), "w").write(text)
        found = None
        if name not in VOLUMES | LATE and not (unit and name in WITH_SNAPSHOTS):
            build(f"{BUILD}/tests/skua-sim")
            found = simulate(["--snapshots"] if name in WITH_SNAPSHOTS else [])
        if not found and unit:
            build(f"{BUILD}/tests/unit/" + unit.split(":")[0])
            code, output = sh([f"{BUILD}/tests/unit/" + unit.split(":")[0], "--gtest_filter=" + unit.split(":")[1]], 300)
            found = ("-", "unit test " + unit.split(":")[1]) if code != 0 and code not in FROM_OUTSIDE else None
            by_unit_tests += bool(found) and name not in EXTRA
        for path in texts:
            shutil.copyfile(os.path.join(ROOT, path), os.path.join(COPY, path))
        took = time.monotonic() - started
        if found:
            print(f"ok {name}: seed {found[0]}: {found[1]} ({took:.0f} s)", flush=True)
        else:
            missed += 1
            print(f"FAIL {name}: nobody noticed ({took:.0f} s)", flush=True)
        rows.append(f"| {name} | `{edits[0][0]}` | {found[0] if found else ''} | {found[1] if found else '**nobody**'} |")
    print("\n| mutation | file | seed | found by |\n|---|---|---|---|\n" + "\n".join(rows))
    if by_unit_tests > MOST_BY_UNIT_TESTS:
        print(f"FAIL the simulator finds at least 14 of 16: {by_unit_tests} were left to unit tests")
    if "KEEP" not in os.environ:
        shutil.rmtree(COPY)
    return 1 if missed or by_unit_tests > MOST_BY_UNIT_TESTS else 0


if __name__ == "__main__":
    sys.exit(main())
