#!/usr/bin/env python3
"""One block server with disks that hang or come late, with few descriptors, or with the name of another server."""
import atexit, contextlib, functools, os, signal, socket, subprocess, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, Skip, limit, main, promise, run, wait_for
from own_server import BlockServer, new_disk


def bare_cluster():
    """A cluster without its block server, and the folder of that server's disk."""
    c = Cluster(disks=1, shards=1, options=("--set", "capacity=900M", "--set", "dead_after=10m"))
    atexit.register(c.close)
    c.kill("blocks-0")
    return c, f"{c.dir}/blocks-0/disk0"


shared = functools.cache(bare_cluster)


def wait_for_disks(c, server, count):
    server.wait_for_log("registered name=")
    wait_for(lambda: sum(d["up"] for d in c.status()["disks"]) == count, 60, f"{count} disks that are up")


@contextlib.contextmanager
def own_file_system(c):
    image, point = f"{c.scratch}/image", f"{c.scratch}/point"
    os.mkdir(point)
    with open(image, "wb") as f:
        f.truncate(1 << 30)
    run("mkfs.ext4", "-q", "-F", image)
    if run("mount", "-o", "loop", image, point, check=False).returncode != 0:
        raise Skip("no loop device can be mounted here")
    try:
        yield point
    finally:
        run("umount", "-l", point)


@contextlib.contextmanager
def frozen(point):
    run("fsfreeze", "-f", point)
    try:
        yield
    finally:
        run("fsfreeze", "-u", point)


@promise
def disks_that_hang_stop_no_other_disk_even_across_a_restart():
    if os.geteuid() != 0:
        raise Skip("only root can freeze a file system")
    c, good = bare_cluster()
    data = os.urandom(300_000)
    with open(f"{c.scratch}/data", "wb") as f:
        f.write(data)
    with own_file_system(c) as point, contextlib.ExitStack() as servers:
        hanging = [new_disk(c, f"{point}/{n}") for n in range(5)]
        first = servers.enter_context(BlockServer(c, [good, *hanging]))
        wait_for_disks(c, first, 6)
        writers = []

        def all_are_named():    # a disk is known to hang once a write has gone to it
            writers[:] = [w for w in writers if w.poll() is None]
            while len(writers) < 12:
                with open(f"{c.scratch}/data", "rb") as source:
                    writers.append(subprocess.Popen([c.binary(), "put", f"/{os.urandom(8).hex()}"], env=c.env, stdin=source, stderr=subprocess.DEVNULL))
            text = c.status_text()
            return all(f"The disk {folder} does not respond" in text for folder in hanging)

        with frozen(point):
            try:
                wait_for(all_are_named, 90, "a status that names the disks that hang")
            finally:
                for writer in writers:
                    writer.kill()
                    writer.wait()
            c.skua("put", "/during", input=data)
            wait_for_disks(c, first, 1)

            first.process.terminate()
            first.wait_for_log("stopped name=")
            second = servers.enter_context(BlockServer(c, [*hanging, good], port=first.port))
            second.wait_for_log("registered name=")
            wait_for(lambda: c.skua("cat", "/during", check=False).stdout == data, 60, "the file from the healthy disk")
            assert second.get("/healthz")[0] == 503, "the first server has given up the monitor port"
        assert first.process.wait(limit(60)) == 0
        second.wait_for_log("opened dir=" + hanging[-1] + " service")
        wait_for_disks(c, second, 6)


@promise
def a_disk_that_is_mounted_late_is_opened():
    c, old = bare_cluster()
    new = f"{c.scratch}/new"
    os.rename(old, old + ".away")
    os.mkdir(old)
    assert b"Is the disk mounted?" in c.cluster("start", "blocks-0", check=False).stderr
    with BlockServer(c, [old, new]) as server:
        wait_for(lambda: "Is the disk mounted?" in server.get("/healthz")[1], 30, "the reason in /healthz")
        os.rename(old + ".away", old)
        wait_for_disks(c, server, 1)
        assert f"The disk {new} could not be opened" in c.status_text()
        os.rename(new_disk(c, new + ".away"), new)
        wait_for_disks(c, server, 2)
        assert "could not be opened" not in c.status_text()


@promise
def a_server_ends_if_all_its_disks_belong_to_another_cluster():
    c, _ = shared()
    run(c.binary("skua-blocks"), "format", "--cluster", "0123456789abcdef", "--capacity", "200M", f"{c.scratch}/foreign")
    with BlockServer(c, [f"{c.scratch}/foreign"]) as server:
        assert server.process.wait(limit(60)) == 1 and "belongs to cluster 0123456789abcdef" in server.log()


@promise
def descriptors_do_not_grow_with_the_data_and_their_lack_is_reported():
    c, disk = shared()
    files = {f"/size{n}": os.urandom(int(65_536 * 1.2 ** (n + 1))) for n in range(20)}     # each size has its own segment file
    with BlockServer(c, [disk], before=("prlimit", "--nofile=64:64")) as server:
        wait_for_disks(c, server, 1)
        at_first = server.descriptors()
        for name, data in files.items():
            c.skua("put", name, input=data)
        assert len(os.listdir(f"{disk}/segments")) >= 16
        wait_for(lambda: server.descriptors() <= at_first + 10, 10, "no more than 10 further descriptors")
        for name, data in files.items():
            assert c.skua("cat", name).stdout == data

        host, port = server.address().split(":")
        with contextlib.ExitStack() as held:
            def reported():     # the server closes idle connections after some seconds, so more of them follow
                for _ in range(64):
                    held.enter_context(socket.create_connection((host, int(port)), 30))
                status = c.skua("status", check=False)
                return b"too many open files" in status.stdout and b"everything works" not in status.stdout
            wait_for(reported, 30, "the lack of descriptors in the status")
            wait_for(lambda: "too many open files" in server.get("/healthz")[1], 30, "the lack of descriptors in /healthz")


@promise
def a_disk_that_the_kernel_has_made_read_only_can_still_be_read():
    if os.geteuid() != 0:
        raise Skip("only root can mount a file system")
    c, _ = bare_cluster()
    files = {f"/size{n}": os.urandom(int(65_536 * 1.2 ** (n + 1))) for n in range(20)}     # more segment files than stay open
    with own_file_system(c) as point, BlockServer(c, [new_disk(c, f"{point}/d", "800M")], before=("prlimit", "--nofile=64:64")) as server:
        server.wait_for_log("registered name=")
        wait_for(lambda: c.skua("admin", "confirm-dead", "--disk", 1, "--force", check=False).returncode == 0, 30, "the first disk's end")
        for name, data in files.items():
            c.skua("put", name, input=data)
        run("mount", "-o", "remount,errors=remount-ro", point)
        device = os.path.basename(run("findmnt", "-no", "SOURCE", point).stdout.decode().strip())
        with open(f"/sys/fs/ext4/{device}/trigger_fs_error", "w", encoding="ascii") as trigger:
            trigger.write("test")
        wait_for(lambda: run("touch", f"{point}/probe", check=False).returncode != 0, 30, "a read-only file system")
        for name, data in files.items():
            assert c.skua("cat", name).stdout == data


@promise
def a_second_block_server_is_refused_until_the_first_is_gone():
    c, disk = shared()
    with BlockServer(c, [disk]) as first:
        wait_for_disks(c, first, 1)
        with BlockServer(c, [new_disk(c, f"{c.scratch}/second")]) as second:
            second.wait_for_log(f"another process uses the name blocks-0, at {first.address()}")
            assert "registered" not in second.log() and first.log().count("registered name=") == 1
            first.process.send_signal(signal.SIGSTOP)   # as a machine that is switched off: its address does not refuse connections
            second.wait_for_log("registered name=")
            first.process.send_signal(signal.SIGCONT)
            first.wait_for_log(f"another process uses the name blocks-0, at {second.address()}")
            assert first.log().count("registered name=") == 1 and second.log().count("registered name=") == 1


@promise
def a_file_that_is_read_again_and_again_comes_from_the_cache():
    c, disk = bare_cluster()
    c.env["SKUA_BLOCK_CACHE"] = "40M"
    data = os.urandom(6 << 20)
    with BlockServer(c, [disk]) as server:
        def metric(name):
            return sum(float(line.split()[-1]) for line in server.get("/metrics")[1].splitlines() if line.startswith(f"skua_disk_{name}{{"))
        wait_for_disks(c, server, 1)
        c.skua("put", "/popular", input=data)
        for _ in range(5):
            assert c.skua("cat", "/popular").stdout == data
        wait_for(lambda: metric("read_bytes_total") >= 5 * len(data), 30, "the metrics of all reads")
        assert metric("fetched_bytes_total") <= 2.1 * len(data)     # over loopback, the first read bypasses the cache
        assert metric("cache_hit_bytes_total") >= 3 * len(data)
        assert len(data) <= metric("cache_bytes") <= metric("cache_limit_bytes") == 40 << 20


@promise
def a_second_metadata_server_is_refused():
    c, _ = shared()
    second = run(c.binary("skua-shard"), "--config", c.env["SKUA_CONFIG"], "--name", "shard-0", "--dir", f"{c.scratch}/shard", "--listen", "127.0.0.1:0",
                 env=c.env, check=False, timeout=30)
    assert second.returncode == 1 and b"another process uses the name shard-0, at 127.0.0.1:" in second.stderr, second
    c.skua("mkdir", "/still-served")


main(together=True)
