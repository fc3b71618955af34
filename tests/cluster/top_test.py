#!/usr/bin/env python3
"""`skua top`: what servers and disks do now (client/cli/status/top.cc)."""
import json, os, pty, select, signal, subprocess, sys, threading, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, limit, main, promise, wait_for


@promise
def top_shows_what_is_written_and_by_whom():
    with Cluster(disks=3, shards=2) as c:
        done = threading.Event()

        def write():
            while not done.is_set():
                c.skua("put", "/a", input=bytes(4_000_000))

        def busy():
            """On a slow machine, a sample may see no write, or lack the answer of a server."""
            now = json.loads(c.skua("top", "--json").stdout)
            answered = now["repair"] and now["space"] and all(d.get("written_bytes_per_s") is not None for d in now["disks"])
            settled = answered and now["repair"]["spans"] == 0 and sum(s["leads"] for s in now["servers"]) == 4   # registry, cdc and two shards
            return settled and now["written_bytes_per_s"] > 100_000 and now["requests_per_s"] and now

        writer = threading.Thread(target=write)
        writer.start()
        try:
            now = wait_for(busy, 60, "a sample with writes")
            text = c.skua("top").stdout.decode()
        finally:
            done.set()
            writer.join()
        assert len(now["disks"]) == 3 and sum(d["written_bytes_per_s"] for d in now["disks"]) == now["written_bytes_per_s"], now
        assert now["space"]["capacity"] > 0, now
        assert "SERVER" in text and "blocks-2" in text and "\x1b" not in text, text


@promise
def on_a_terminal_it_goes_on_until_it_is_interrupted():
    with Cluster(disks=3, shards=1) as c:
        ours, its = pty.openpty()
        # skua ends by Ctrl-C as any program of a terminal
        with subprocess.Popen([c.binary(), "top"], stdin=its, stdout=its, stderr=its, env=c.env, start_new_session=True) as top:
            os.close(its)
            seen, end = b"", time.monotonic() + limit(30)
            while seen.count(b"SERVER") < 2 and time.monotonic() < end:
                if select.select([ours], [], [], 1)[0]:
                    seen += os.read(ours, 65536)
            top.send_signal(signal.SIGINT)
            assert top.wait(limit(10)) == 130
        os.close(ours)
        assert seen.count(b"SERVER") >= 2 and b"blocks-0" in seen, seen


main()
