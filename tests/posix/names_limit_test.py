#!/usr/bin/env python3
"""A mount that lists more names than `-o names_mib` allows it to keep."""
import json
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, Cluster, driver, main, promise


def make_names(c, count):
    words = ("--op", "create", "--size", 0, "--in-flight", 256, "--count", count, "--keep", "--json")
    return json.loads(c.skua("bench", "meta", *words, timeout=600).stdout)["dir"]


def peak_mib(point):
    with open(f"/proc/{driver(point)}/status", encoding="ascii") as f:
        return int(re.search(r"VmHWM:\s+(\d+)", f.read())[1]) / 1024


@promise
def ten_times_the_names_take_no_more_memory_and_open_files_stay_usable():
    with Cluster(disks=1, shards=1) as c:
        peaks = []
        for count in (8000, 80_000):
            folder = make_names(c, count)
            point = c.another_mount("names_mib=4")
            with open(f"{point}{folder}/n0", "r+b", 0) as kept:
                assert set(os.listdir(point + folder)) == {"target", *(f"n{n}" for n in range(count))}
                peaks.append(peak_mib(point))
                kept.write(b"still here")
            assert c.skua("cat", f"{folder}/n0").stdout == b"still here"
            c.skua("put", f"{folder}/n1", input=b"changed")
            assert all(os.stat(f"{point}{folder}/n{n}").st_size == 0 for n in range(2, count, 97))
            with open(f"{point}{folder}/n1", "rb") as f:
                assert f.read() == b"changed"
        if not re.search("address|thread", os.path.basename(BUILD)):       # sanitizers multiply the memory of a process
            assert peaks[1] - peaks[0] < 20, peaks


main()
