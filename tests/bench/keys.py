"""What named keys and volumes cost, for bench.py: the part `keys`."""
import json
import os
import re
import shutil
import statistics
import tempfile
import time

from growth import processor_s, servers
from harness import BUILD, Cluster, run
from keyed import with_key
from small_files import Record, bounded

CONFINED = ("--volume", "/lab", "--rights", "purge")      # `skua bench meta` purges what it has made


def rate(client: Cluster, op: str, count: int) -> float:
    return float(json.loads(client.skua("bench", "meta", "--op", op, "--count", count, "--json").stdout)["ops_per_s"])


def ratio(client: Cluster, baseline: Cluster, op: str, count: int, rounds: int) -> tuple[float, str]:
    """The two take turns at going first, because each round leaves work behind."""
    ratios = []
    for n in range(rounds):
        rates = {one: rate(one, op, count) for one in ((client, baseline) if n % 2 else (baseline, client))}
        ratios.append(rates[client] / rates[baseline])
    return statistics.median(ratios), f"{rounds} rounds, {min(ratios):.2f} to {max(ratios):.2f}"


def revoking_s(c: Cluster, name: str) -> float:
    """The command ends when every server has closed the key's connections."""
    started = time.monotonic()
    c.skua("admin", "key", "revoke", name)
    return time.monotonic() - started


def servers_us(c: Cluster, client: Cluster, count: int) -> float:
    """Returns the processor time of all servers for a create."""
    pids = servers(c)
    before = processor_s(pids)
    rate(client, "create", count)
    return (processor_s(pids) - before) / count * 1e6


def instructions(creates: int, volumes: int) -> float:
    """Returns those of a shard for a create. Two runs of different lengths cancel out the start."""
    def counted(files: int) -> int:
        with tempfile.TemporaryDirectory() as folder:       # Debian's Valgrind cannot read clang's debug information.
            run("strip", "-g", "-o", f"{folder}/measure", os.path.join(BUILD, "tests/apply_measure"))
            done = run("valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null",
                       f"{folder}/measure", str(files), "0", "1", str(volumes), timeout=600)
        return int(re.findall(rb"I +refs: +([\d,]+)", done.stderr)[0].replace(b",", b""))
    return (counted(2 * creates) - counted(creates)) / creates


def bench(record: Record, quick: bool) -> None:
    count, rounds, volumes = (300, 1, 10) if quick else (10_000, 9, 1000)
    with Cluster(disks=8, shards=2) as c:
        c.skua("volume", "create", "/lab")
        clear, encrypted = with_key(c, "clear", *CONFINED, "--clear"), with_key(c, "tls", *CONFINED)
        for client, how, bound in ((clear, "without TLS", ">= 0.95"), (encrypted, "with TLS", ">= 0.85")):
            for op in ("create", "stat"):
                value, detail = ratio(client, c, op, count, rounds)
                bounded(record, f"{op} with a confined key, {how} / with an unnamed key", value, "x", bound, detail)
        run(os.path.join(BUILD, "tests/many_keys"), str(volumes), str(10 * volumes), env=c.env, timeout=600)
        with Cluster(disks=8, shards=2) as few:
            few.skua("volume", "create", "/lab")
            alone = with_key(few, "clear", *CONFINED, "--clear")
            ratios = [servers_us(c, clear, count) / servers_us(few, alone, count) for _ in range(rounds)]
        bounded(record, f"the servers' processor time for a create, {volumes} volumes and {10 * volumes} keys / one of each",
                statistics.median(ratios), "x", "<= 1.05", f"{rounds} rounds, {min(ratios):.2f} to {max(ratios):.2f}")
        longest = max(revoking_s(c, f"key-{n}") for n in range(rounds))
        bounded(record, "`skua admin key revoke` until all servers have confirmed", longest, "s", "<= 2",
                f"the longest of {rounds}; 11 servers, {10 * volumes} keys")
    if shutil.which("valgrind"):
        one, many = instructions(count, 1), instructions(count, volumes)
        bounded(record, f"a shard's instructions for a create, {volumes} volumes / one", many / one, "x", "<= 1.05",
                f"{many:.0f} and {one:.0f}, by Valgrind")
