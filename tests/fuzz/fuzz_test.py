#!/usr/bin/env python3
"""Every decoder under libFuzzer with a fixed seed and number of inputs (SKUA_LONG: any seed, ten minutes each): no crash, no hang, no huge allocation."""
import concurrent.futures, glob, os, subprocess, sys, tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import LONG, ROOT, limit, main, promise

targets = sorted(glob.glob(os.path.join(ROOT, "build/fuzz/tests/fuzz/*_fuzz")))
INPUTS = {"blocks_fuzz": 100_000, "machines_fuzz": 2500}  # others get 60,000; each takes about ten seconds of a processor


def fuzz(target):
    with tempfile.TemporaryDirectory(prefix="skua-fuzz-") as scratch:
        kept = os.path.join(ROOT, "tests/fuzz/corpus", os.path.basename(target))
        corpora = [os.path.join(scratch, "new")] + ([kept] if os.path.isdir(kept) else [])
        os.mkdir(corpora[0])
        # In a short run, weighing the inputs by their entropy would take longer than trying them.
        amount = ["-max_total_time=600"] if LONG else ["-seed=1", "-entropic=0", f"-runs={INPUTS.get(os.path.basename(target), 60_000)}"]
        done = subprocess.run([target, *amount, f"-timeout={limit(10):.0f}", "-rss_limit_mb=1024", "-max_len=8192", "-print_final_stats=1",
                               f"-artifact_prefix={scratch}/", *corpora], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
                              timeout=limit(720))
        if done.returncode != 0:
            for path in glob.glob(os.path.join(scratch, "crash-*")) + glob.glob(os.path.join(scratch, "timeout-*")) + glob.glob(os.path.join(scratch, "oom-*")):
                print("input:", open(path, "rb").read().hex())
            raise AssertionError(done.stdout[-3000:])


pool = concurrent.futures.ThreadPoolExecutor(os.cpu_count())  # each target has a processor of its own
running = {target: pool.submit(fuzz, target) for target in targets}
for target in targets:
    def check(target=target):
        running[target].result()
    check.__name__ = os.path.basename(target) + "_finds_nothing"
    promise(check)

main()
