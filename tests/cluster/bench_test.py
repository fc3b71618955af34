#!/usr/bin/env python3
"""`skua bench io` and `skua bench disk` report consistent figures, refuse bad options, and leave nothing behind."""
import json, os, signal, subprocess, sys, tempfile
from xml.etree import ElementTree

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, Cluster, limit, main, promise, run, wait_for

SHORT = ("--mib", "16", "--seconds", "0.05")


def checked_rows(report):
    for row in report["workloads"]:
        assert row["p50_us"] <= row["p95_us"] <= row["p99_us"] > 0, row
        assert abs(row["mb_s"] - row["ops_per_s"] * row["size"] / 1e6) < 0.01, row
    return {row["name"]: row for row in report["workloads"]}


@promise
def bench_disk_reports_rates_and_latencies():
    with tempfile.TemporaryDirectory() as folder:
        command = (f"{BUILD}/skua", "bench", "disk", folder)
        report = json.loads(run(*command, *SHORT, "--depth", "4", "--json").stdout)
        rows = checked_rows(report)
        assert abs(report["write_mb_s"] - rows["write"]["mb_s"]) < 1 and report["read_mb_s"] > 0 and "syncs_per_s" in report
        assert [row["depth"] for row in report["workloads"] if row["name"] == "random-read"] == [1, 4]
        assert b"median ms" in run(*command, *SHORT).stdout
        for flag, value in (("--depth", "0"), ("--seconds", "nan"), ("--mib", str(1 << 60))):
            refused = run(*command, flag, value, check=False)
            assert refused.returncode and flag.encode() in refused.stderr, refused
        assert not os.listdir(folder)


@promise
def bench_io_runs_all_workloads_also_without_two_disks():
    with Cluster(disks=6, shards=1) as c:
        command, picture = ("bench", "io", *SHORT, "--rounds", 2), f"{c.scratch}/out.svg"
        report = json.loads(c.skua(*command, "--degraded", 2, "--stages", "--plot", picture, "--json").stdout)
        rows = checked_rows(report)
        assert list(rows) == ["write", "read", "random-read", "random-write", "small-write", "small-read", "mixed"]
        assert len(report["writes"]) == len(report["reads"]) == 2
        assert abs(rows["read"]["ratio_to_disk"] * report["disk"]["read_mb_s"] / report["read_mb_s"] - 1) < 0.02
        assert rows["read"]["decoded"] > 0 and rows["write"]["stages"]["FinishBlock"]["count"] >= 2 * 2 * 6
        assert rows["write"]["cpu_s_per_gib"]["skua-blocks"] > 0
        assert set(rows) <= set(ElementTree.parse(picture).getroot().itertext())
        text = c.skua(*command, "--workload", "random").stdout.decode()
        assert [line.split()[0] for line in text.splitlines()] == ["workload", "random-read", "random-write"], text
        absent = f"{c.scratch}/absent/x"
        for flag, value, said in (("--degraded", 3, "at most 2"), ("--workload", "x", "sequential"), ("--plot", absent, absent), ("--disk", absent, absent)):
            refused = c.skua(*command, flag, value, check=False)
            assert refused.returncode and said.encode() in refused.stderr, refused
        assert b".bench" not in c.skua("find", "/").stdout


@promise
def an_interrupted_bench_io_removes_its_files():
    with Cluster(disks=6, shards=1) as c:
        bench = subprocess.Popen([c.binary(), "bench", "io", "--mib", "16", "--seconds", "0.2", "--rounds", "100", "--workload", "random"], env=c.env)
        try:
            wait_for(lambda: b"stream-0" in c.skua("find", "/").stdout, 60, "the benchmark's file")
            bench.send_signal(signal.SIGINT)
            assert bench.wait(limit(30)) == 130
        finally:
            bench.kill()
        assert b".bench" not in c.skua("find", "/").stdout


main()
