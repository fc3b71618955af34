#!/usr/bin/env python3
"""mount(8), umount(8) and /etc/fstab with our helpers, and copies of a mount in other mount namespaces. As root; the helpers and
libmount's table exist only in the test's own mount namespace."""
import contextlib, ctypes, functools, os, signal, subprocess, sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import DROP_COPIED_MOUNTS, Cluster, Skip, driver, limit, main, promise, require_mount, run, wait_for

CLONE_NEWNS = 0x20000
cleanup = contextlib.ExitStack()


@functools.cache
def cluster():
    require_mount()
    if os.geteuid() != 0 or ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        raise Skip("only root can make a mount namespace")
    run("mount", "-n", "--make-rprivate", "/")
    run("sh", "-c", DROP_COPIED_MOUNTS)
    run("mount", "-n", "-t", "tmpfs", "run", "/run")
    c = cleanup.enter_context(Cluster(disks=3, shards=1))
    os.mkdir("/run/sbin")
    for helper in ("mount", "umount"):
        os.symlink(os.path.abspath(c.binary("skua-fuse")), f"/run/sbin/{helper}.fuse.skua")
    sbin = os.path.realpath("/sbin")
    run("mount", "-t", "overlay", "-o", f"lowerdir=/run/sbin:{sbin}", "sbin", sbin)
    return c


def mounts_on(point):
    return open("/proc/self/mounts").read().count(f" {point} ")


@contextlib.contextmanager
def directory(name):
    point = f"{cluster().scratch}/{name}"
    os.mkdir(point)
    try:
        yield point
    finally:
        for _ in range(mounts_on(point)):
            run("umount", "-i", "-l", "-c", point)


def mount(point, options, *flags, source=None, check=True):
    """By a line of an fstab. The environment names the cluster too, as /etc/skua/skua.conf would."""
    c = cluster()
    with open("/run/fstab", "w") as f:
        f.write(f"{source or c.env['SKUA_CONFIG']} {point} fuse.skua {options} 0 0\n")
    return run("mount", "-T", "/run/fstab", *(flags or [point]), env=c.env, check=check)


@contextlib.contextmanager
def uncommitted(point, name):
    """A closed file that cannot be committed until the block ends."""
    c = cluster()
    with open(f"{point}/{name}", "wb", buffering=0) as f:
        f.write(b"closed")
        os.kill(c.pid("shard-0"), signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(c.pid("shard-0"), signal.SIGCONT)


def unmount_waits(point, name, *command):
    c = cluster()
    socket = f"@skua-fuse/0:{os.minor(os.stat(point).st_dev)}/"
    with uncommitted(point, name):
        umount = subprocess.Popen([*command, point], stderr=subprocess.PIPE, env=c.env)
        # The driver's socket is listed once more for each connection.
        wait_for(lambda: mounts_on(point) == 0 or open("/proc/net/unix").read().count(socket) > 1, 30, "the question to the driver")
        with contextlib.suppress(subprocess.TimeoutExpired):
            umount.wait(0.3)
        assert umount.poll() is None, f"{command} ended with {umount.returncode} before the commit"
    said = umount.communicate(timeout=limit(60))[1]
    assert umount.returncode == 0 and not said and mounts_on(point) == 0, said
    assert c.skua("cat", f"/{name}").stdout == b"closed"


@promise
def umount_waits_for_closed_files_however_the_mount_was_made():
    c = cluster()
    with directory("waits") as point:
        for n, (options, command) in enumerate([("_netdev", ["umount"]), ("defaults", ["umount"]), ("_netdev", ["umount", "-l"]),
                                                ("_netdev", [c.binary(), "umount"])]):
            mount(point, options + ",durable=fsync")
            unmount_waits(point, f"by-fstab-{n}", *command)
        c.skua("mount", point, "-o", "durable=fsync")
        unmount_waits(point, "by-skua", "umount")
        mount(point, "durable=fsync")
        os.mkdir(f"{point}/leased")
        unmount_waits(point, "leased/file", "umount")
        assert point not in open("/run/mount/utab").read()


@promise
def umount_fails_and_names_the_file_that_was_not_committed():
    with directory("fails") as point:
        mount(point, "durable=fsync,soft,timeout=1")
        with open(f"{point}/lost", "wb", buffering=0) as f:
            f.write(b"closed")
            cluster().kill("shard-0")
        told = run("umount", point, check=False)
        cluster().start("shard-0")
        assert told.returncode == 32 and b"1 file was not committed: /lost" in told.stderr, told


@promise
def umount_of_a_busy_mount_commits_no_half_written_file():
    c = cluster()
    with directory("busy") as point:
        mount(point, "durable=fsync")
        with open(f"{point}/half", "wb", buffering=0) as f:
            f.write(b"one ")
            told = run("umount", point, check=False)
            assert told.returncode == 32 and b"busy" in told.stderr, told
            assert c.skua("cat", "/half", check=False).stdout == b""
            f.write(b"two")
        run("umount", point)
        assert c.skua("cat", "/half").stdout == b"one two"


@promise
def a_driver_commits_although_it_is_told_twice_to_end():
    c = cluster()
    with directory("twice") as point:
        c.skua("mount", point, "-o", "durable=fsync")
        pid = driver(point)
        name = next(n[:-4] for n in os.listdir(f"{c.dir}/run") if n.endswith(".pid") and c.pid(n[:-4]) == pid)
        with uncommitted(point, "told-twice"):
            run("fusermount3", "-u", point)
            os.kill(pid, signal.SIGTERM)
            wait_for(lambda: "leaving signal=15" in c.log(name), 30, "the first signal")
            os.kill(pid, signal.SIGTERM)
        c.skua("umount", point)
        assert c.skua("cat", "/told-twice").stdout == b"closed"


@promise
def mounting_a_line_again_leaves_one_mount():
    c = cluster()
    with directory("again") as point:
        for flags in (["-a"], ["-a"], [point]):
            mount(point, "defaults,_netdev", *flags)
            assert mounts_on(point) == 1, flags
        told = mount(point, "defaults", source="skua", check=False)
        assert told.returncode != 0 and c.env["SKUA_CONFIG"].encode() in told.stderr and mounts_on(point) == 1, told


@promise
def a_mistyped_source_mounts_no_other_cluster():
    c = cluster()
    with directory("typo") as point:
        for source in (f"{c.dir}/skua.cnof", "other.conf", c.dir):
            for flags in ([point], ["-f", point]):
                told = mount(point, "defaults", *flags, source=source, check=False)
                assert told.returncode != 0 and source.encode() in told.stderr and mounts_on(point) == 0, told


@promise
def the_flags_of_mount_work():
    with directory("flags") as point:
        mount(point, "defaults", "-f", point)
        assert mount(point, "depth=many", "-f", point, check=False).returncode != 0
        assert mounts_on(point) == 0
        told = mount(point, "depth=many", "-s", "-n", "-v", point)
        assert b"depth=many" in told.stderr and b"is mounted on" in told.stdout and mounts_on(point) == 1, told


@promise
def a_copy_in_another_namespace_holds_up_neither_a_new_mount_nor_cluster_down():
    c = cluster()
    with directory("copied") as point:
        c.skua("mount", point, "-o", "durable=fsync")
        script = f"echo ready; read go; echo late > {point}/late; exec 3> {point}/open; echo open >&3; echo written; read end"
        with subprocess.Popen(["unshare", "-m", "sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as other:
            assert other.stdout.readline() == b"ready\n"
            assert b"the driver runs on" in c.skua("umount", point).stdout
            c.skua("mount", point)
            other.stdin.write(b"go\n")
            assert other.stdout.readline() == b"written\n"
            with subprocess.Popen(["unshare", "-m", "sh", "-c", "echo; read end"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as third:
                third.stdout.readline()
                said = c.cluster("down").stdout.decode()
        assert f"Unmounted {point}" in said and said.count(f"Stopped the driver of {point}") == 2 and "Stopped 6 servers" in said, said
        assert "running" not in c.cluster("status", check=False).stdout.decode()
        c.up()
        assert c.skua("cat", "/late", "/open").stdout == b"late\nopen\n"


try:
    main(together=True)
finally:
    cleanup.close()
