"""The processor time that TLS adds at each end, for bench.py: the part `tls`. The bytes go through sockets."""
import pathlib
import shutil
import statistics

from harness import OWN_PROC, run
from large_files import cluster_without_cache, transfer, write_file
from small_files import Record, bounded


def cipher_s() -> float:
    """Seconds for a GiB, by `openssl speed`. 0: that program is missing."""
    if not shutil.which("openssl"):
        return 0
    done = run("openssl", "speed", "-mr", "-seconds", "1", "-bytes", "16384", "-evp", "aes-128-gcm")
    return (1 << 30) / float(done.stdout.split(b":")[-1])


def bench(record: Record, quick: bool) -> None:
    mib, rounds = (128, 1) if quick else (1024, 5)
    added: dict[str, list[float]] = {"command": [], "block servers": []}
    with cluster_without_cache(disks=8, shards=2) as c:
        key, source = pathlib.Path(c.dir, "local.key"), f"{c.scratch}/source"
        text = key.read_text(encoding="utf-8")
        write_file(source, mib)
        c.skua("cp", source, "skua:/f")

        def read(tls: str) -> dict[str, float]:
            key.write_text(f"{text}tls = {tls}\n", encoding="utf-8")
            return dict(transfer(c, mib, *OWN_PROC, c.binary(), "cp", "skua:/f", "/dev/null")[1])
        for _ in range(rounds):
            clear, encrypted = read("no"), read("yes")
            for end, found in added.items():
                found.append(encrypted[end] - clear[end])
    cipher = cipher_s()
    for end, name in (("block servers", "the sender"), ("command", "the receiver")):
        bounded(record, f"processor time that TLS adds for {name}", statistics.median(added[end]), "s/GiB", f"<= {max(0.4, 1.5 * cipher):.2f}",
                f"`skua cp` out through sockets; `openssl speed` needs {cipher:.2f}")
