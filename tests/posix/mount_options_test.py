#!/usr/bin/env python3
"""Mount options take effect, or are refused by name."""
import atexit, functools, os, sys
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import Cluster, Skip, main, promise, require_mount, run, wait_for


@functools.cache
def cluster():
    require_mount()
    c = Cluster(disks=3, shards=1, options=("--set", "capacity=1G"))
    atexit.register(c.close)
    return c


def mount_as_root(*options):
    if os.geteuid() != 0:
        raise Skip("only root may set these flags")
    return cluster().another_mount(*options)


def options_of(point):
    with open("/proc/self/mounts") as f:
        return set(next(line.split()[3] for line in f if line.split()[1] == point).split(","))


@promise
def general_options_take_effect_and_survive_a_remount():
    kept = {"nodiratime", "lazytime", "nosymfollow", "sync", "dirsync", "noexec"}
    m = mount_as_root(*kept, "noatime", "nofail", "_netdev", "user", "x-systemd.automount", "X-mount.mkdir", "iversion", "ro=false")
    assert kept | {"noatime", "rw", "nosuid", "nodev"} <= options_of(m), options_of(m)
    os.symlink(".", f"{m}/link")
    assert not os.path.exists(f"{m}/link/.")
    cluster().skua("mount", m, "-o", "remount,ro=yes,atime")
    assert kept | {"relatime", "ro"} <= options_of(m), options_of(m)
    for option in ("rw=perhaps", "noexce"):
        said = cluster().skua("mount", m, "-o", "remount," + option, check=False)
        assert said.returncode == 1 and option.encode() in said.stderr, said
    assert b"does not change soft" in cluster().skua("mount", m, "-o", "remount,soft").stderr


@promise
def with_strictatime_every_read_changes_the_access_time():
    m = mount_as_root("strictatime")
    cluster().skua("put", "/read", input=b"x")

    def read():
        with open(f"{m}/read", "rb") as f:
            f.read()
        return os.stat(f"{m}/read").st_atime_ns
    wait_for(lambda: read() > os.stat(f"{m}/read").st_mtime_ns, 20, "a first access time")
    first = read()
    wait_for(lambda: read() > first, 20, "a second access time")


@promise
def a_synchronous_write_to_a_new_file_is_stored_when_it_returns():
    c = cluster()
    usual, sync = c.another_mount("durable=fsync"), c.another_mount("sync")
    for name, m, flag in (("o_sync", usual, os.O_SYNC), ("o_dsync", usual, os.O_DSYNC), ("sync", sync, 0)):
        # Another mount, and no child process: a child would close its copy of the descriptor, which can commit.
        other = sync if m == usual else usual
        fd = os.open(f"{m}/{name}", os.O_WRONLY | os.O_CREAT | flag)
        try:
            for length in (5, 10):
                os.write(fd, b"12345")
                with open(f"{other}/{name}", "rb") as f:
                    assert len(f.read()) == length, name
        finally:
            os.close(fd)


@promise
def max_read_limits_requests_and_reads_stay_whole():
    m = cluster().another_mount("max_read=8K")
    assert "max_read=8192" in options_of(m)
    data = os.urandom(300_000)
    cluster().skua("put", "/large", input=data)
    with open(f"{m}/large", "rb") as f:
        assert f.read() == data


@promise
def a_misspelt_option_is_named_with_the_nearest():
    c = cluster()
    os.mkdir(f"{c.scratch}/never")
    said = run(c.binary(), "mount", f"{c.scratch}/never", "-o", "ro,durabel=fsync", check=False, env=c.env)
    assert said.returncode == 1 and b"-o durabel=fsync" in said.stderr and b"did you mean 'durable'" in said.stderr, said


main(together=True)
