#!/usr/bin/env python3
"""The services of the package and of the archive under a real systemd, which systemd-nspawn boots in a container. As root."""
import contextlib, functools, os, re, shutil, signal, subprocess, sys, tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, ROOT, Skip, can_mount, main, promise, require_mount, run, wait_for
from minimal_debian import base_system

OWN = "systemd,systemd-sysv,dbus"


class Booted:
    """A minimal Debian with the package on it. What is written there is kept in memory, across restarts, and ends with this."""

    def __enter__(self):
        if os.geteuid() != 0:
            raise Skip("only root can boot a container")
        if not shutil.which("systemd-nspawn"):
            raise Skip("systemd-nspawn is missing; `make deps` installs it")
        self.scratch = tempfile.mkdtemp(prefix="skua-test-systemd-")
        run("mount", "-t", "tmpfs", "-o", "mode=755", "scratch", self.scratch)
        self.process = None
        try:
            deb = run(f"{ROOT}/tools/package/deb.sh", BUILD, "0.1.0", self.scratch).stdout.decode().strip()
            needs = re.sub(r"\([^)]*\)|\s", "", run("dpkg-deb", "-f", deb, "Depends").stdout.decode())
            base = base_system(f"{needs},{OWN}")
            for folder in ("upper", "work", "root"):
                os.mkdir(f"{self.scratch}/{folder}")
            options = f"lowerdir={base},upperdir={self.scratch}/upper,workdir={self.scratch}/work"
            run("mount", "-t", "overlay", "-o", options, "root", f"{self.scratch}/root")
            shutil.copy(deb, f"{self.scratch}/root/opt/skua.deb")
            self.boot()
            self.sh("DEBIAN_FRONTEND=noninteractive apt-get install -y /opt/skua.deb; mkdir -p /data/disk0 /data/disk1")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.halt()
        run("umount", "--recursive", "--lazy", self.scratch, check=False)
        os.rmdir(self.scratch)

    def boot(self):
        # nspawn allows no io_uring by itself, as some container engines.
        self.process = subprocess.Popen(["systemd-nspawn", "--quiet", "-D", f"{self.scratch}/root", "--boot", "--register=no", "--keep-unit",
                                         "--private-network", "--console=pipe", *(["--bind=/dev/fuse"] if can_mount() else []),
                                         "--system-call-filter=io_uring_setup io_uring_enter io_uring_register"],
                                        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        wait_for(lambda: self.sh("systemctl is-system-running", check=False).strip() in ("running", "degraded"), 60, "a booted system")

    def halt(self):
        """As `shutdown` does."""
        if self.process and self.process.poll() is None:
            os.kill(self.process.pid, signal.SIGTERM)
            try:
                self.process.wait(60)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()

    def sh(self, script, check=True):
        if self.process.poll() is not None:
            raise Skip("no container can be booted here: " + self.process.stderr.read().decode(errors="replace").strip()[-300:])
        leader = run("ps", "-o", "pid=", "--ppid", str(self.process.pid), check=False).stdout.split()
        if not leader:
            return ""
        env = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8"}
        return run("nsenter", "-t", leader[0].decode(), "-a", "sh", "-ec", script, check=check, timeout=120, env=env).stdout.decode()


def reads(machine):
    return machine.sh("timeout 20 skua cat /file", check=False) == "kept\n"


cleanup = contextlib.ExitStack()


@functools.cache
def with_cluster():
    machine = cleanup.enter_context(Booted())
    machine.sh("skua setup --address 127.0.0.1 --metadata 127.0.0.1 --yes /data/disk0 /data/disk1")
    machine.sh("echo kept | skua put /file")
    return machine


def restart(machine):
    machine.halt()
    machine.boot()
    wait_for(lambda: reads(machine), 60, "the cluster after a restart of the machine")


@promise
def a_shutdown_commits_what_mounts_have_before_it_stops_the_servers():
    require_mount()
    machine = with_cluster()
    machine.sh("""mkdir /mnt/fstab /mnt/skua /mnt/lazy
                  echo '/etc/skua/skua.conf /mnt/fstab fuse.skua defaults,_netdev,durable=fsync 0 0' >> /etc/fstab
                  systemctl daemon-reload; mount /mnt/fstab
                  for name in skua lazy; do skua mount /mnt/$name -o durable=fsync; done""")
    # These files stay open, and so uncommitted, until the shutdown ends their drivers.
    for name in ("fstab", "skua", "lazy"):
        machine.sh(f"perl -e 'open F, q(>), q(/mnt/{name}/{name}); syswrite F, q(written); open M, q(>), q(/run/{name}); sleep' > /dev/null 2>&1 &")
        wait_for(lambda name=name: machine.sh(f"ls /run/{name}", check=False), 30, "the write")
    machine.sh("umount -l /mnt/lazy")
    restart(machine)
    assert machine.sh("skua cat /fstab /skua /lazy", check=False) == "written" * 3
    assert machine.sh("systemctl start mnt-fstab.mount; cat /mnt/fstab/lazy") == "written"


@promise
def a_further_shard_server_runs_as_a_service_of_its_own():
    machine = with_cluster()
    machine.sh("""echo 'SHARD_OPTIONS=--name shard-b --dir /var/lib/skua/shard-b --listen 127.0.0.1:4715 --cache-mib 64' > /etc/skua/shard-b.env
                  systemctl enable --now skua-shard@b""")
    wait_for(lambda: "shard-b" in machine.sh("skua admin servers"), 30, "the further server")


@promise
def a_mirror_runs_as_a_service_and_goes_on_after_a_restart():
    machine = with_cluster()
    machine.sh("""skua volume create /lab; skua volume create /copy; echo first | skua put /lab/f
                  skua admin key add mirror --rights policy,purge -o /etc/skua/mirror.conf; chown skua /etc/skua/mirror.conf
                  echo 'MIRROR=/lab --config /etc/skua/mirror.conf --to /etc/skua/mirror.conf:/copy --every 1s' > /etc/skua/mirror-lab.env
                  systemctl enable --now skua-mirror@lab""")
    wait_for(lambda: machine.sh("skua cat /copy/f", check=False) == "first\n", 60, "the first copy")
    restart(machine)
    machine.sh("echo second | skua put /lab/f")
    wait_for(lambda: machine.sh("skua cat /copy/f", check=False) == "second\n", 90, "a round after the restart")
    machine.sh("systemctl disable --now skua-mirror@lab")


@promise
def servers_start_at_boot_and_again_after_a_crash():
    machine = with_cluster()
    for service in ("skua-shard", "skua-blocks"):
        machine.sh(f"kill -9 $(systemctl show -P MainPID {service})")
        wait_for(lambda: reads(machine), 30, f"{service}, started again,")
    machine.sh("skua setup --s3")
    restart(machine)
    wait_for(lambda: machine.sh("systemctl is-active skua-s3 || true").strip() == "active", 30, "the gateway, after a boot,")
    machine.sh("systemctl stop skua.target")
    running = "systemctl list-units --state=active --plain --no-legend 'skua-*'"
    assert machine.sh(running) == "", machine.sh(running)


@promise
def the_archive_brings_the_same_services():
    with Booted() as machine:
        run(f"{ROOT}/tools/package/dist.sh", BUILD, "0.1.0", f"{machine.scratch}/root/opt")
        machine.sh("cd /opt; tar xf skua-*.tar.gz; mv skua-*/ skua")
        assert "Debian package" in machine.sh("/opt/skua/sbin/skua-services add 2>&1", check=False)
        machine.sh("""apt-get purge -y skua; userdel skua; rm -rf /var/lib/skua
                      /opt/skua/sbin/skua-services add; /opt/skua/sbin/skua-services add; ln -s /usr/local/bin/skua /usr/bin/
                      skua setup --address 127.0.0.1 --metadata 127.0.0.1 --yes /data/disk0 /data/disk1
                      echo kept | skua put /file; /sbin/mount.fuse.skua --version""")
        restart(machine)
        assert machine.sh("systemctl is-active umount-skua; stat -c %U /proc/$(systemctl show -P MainPID skua-shard)") == "active\nskua\n"
        machine.sh("/opt/skua/sbin/skua-services remove; ls /etc/skua/cluster.key")
        assert machine.sh("find /etc/systemd /usr/sbin /usr/local -name '*skua*' ! -type d; grep -sl ^skua /proc/*/comm || true") == ""


try:
    main(together=True)
finally:
    cleanup.close()
