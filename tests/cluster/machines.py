"""Machines for tests of deployment: each has a host name, a network, processes and a root of its own, in Linux namespaces. They see
the host's /usr, the programs of this build as if the package were installed, and disks that are file systems of their own.

    with Machines(3) as all:                    # 10.0.0.1, 10.0.0.2, 10.0.0.3 on one switch that nothing else can reach
        all[0].sh("sudo skua status")           # as a person would type it; `sudo`, `scp` and `systemctl` are there

Servers run by the command lines of the units in tools/package (systemctl.py), as the user `skua`. Needs root; Skip says so. All of
it ends with `with`, or with this process.
"""
import os, shutil, signal, subprocess, sys, tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, DROP_COPIED_MOUNTS, ROOT, Skip, run, wait_for
from two_nets import unshare

DISKS, DISK_MIB = 3, 600
HERE = os.path.dirname(os.path.abspath(__file__))
FROM_ETC = ("ld.so.cache", "ld.so.conf", "nsswitch.conf", "localtime", "alternatives", "ssl", "fuse.conf", "skel", "protocols", "services")


class Machine:
    def __init__(self, scratch, number):
        self.address, self.root = f"10.0.0.{number}", f"{scratch}/10.0.0.{number}"
        self.name = f"node{number}"
        self.make_root()
        mounts = self.mounts(scratch)
        begin = f"{DROP_COPIED_MOUNTS}\n{mounts}\nhostname {self.name}\nexec chroot {self.root} sh -c 'touch /ready; exec sleep infinity'"
        self.holder = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "unshare", "-n", "-m", "-u", "-p", "--fork", "--kill-child",
                                        "--propagation", "private", "sh", "-ec", begin], stderr=subprocess.DEVNULL)
        wait_for(lambda: os.path.exists(f"{self.root}/ready") or self.holder.poll() is not None, 10, self.name)
        if self.holder.poll() is not None:
            raise Skip("no machine can be made of namespaces here")
        with open(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children") as f:
            self.pid = int(f.read().split()[0])
        run("ip", "link", "add", f"to{number}", "type", "veth", "peer", "name", "eth0", "netns", str(self.pid))
        run("ip", "link", "set", f"to{number}", "master", "switch", "up")
        for command in (f"addr add {self.address}/24 dev eth0", "link set eth0 up", "link set lo up"):
            run("nsenter", "-t", str(self.pid), "-n", "ip", *command.split())

    def make_root(self):
        for folder in ("etc/skua", "var/lib/skua", "var/log", "run/systemd/system", "tmp", "root", "mnt", "proc", "sys", "dev", "usr", "machines",
                       "sbin", *(f"data/disk{n}" for n in range(DISKS))):
            os.makedirs(f"{self.root}/{folder}")
        for name in ("bin", "lib", "lib64"):
            os.symlink(f"usr/{name}", f"{self.root}/{name}")
        os.symlink("/usr/libexec/skua/skua-fuse", f"{self.root}/sbin/mount.fuse.skua")
        for name in FROM_ETC:
            if os.path.exists(f"/etc/{name}"):
                run("cp", "-a", f"/etc/{name}", f"{self.root}/etc/")
        with open(f"{self.root}/etc/passwd", "w") as f:
            f.write("root:x:0:0:root:/root:/bin/sh\nskua:x:990:990::/var/lib/skua:/usr/sbin/nologin\n")
        with open(f"{self.root}/etc/group", "w") as f:
            f.write("root:x:0:\nskua:x:990:\n")
        os.chown(f"{self.root}/var/lib/skua", 990, 990)

    def mounts(self, scratch):
        r = self.root
        lines = [f"mount --rbind /usr {r}/usr", f"mount --rbind /dev {r}/dev", f"mount --rbind /sys {r}/sys", f"mount -t proc proc {r}/proc",
                 f"mount --bind {scratch} {r}/machines",
                 f"mount -t tmpfs none {r}/usr/libexec", f"mkdir {r}/usr/libexec/skua", f"mount --bind {BUILD} {r}/usr/libexec/skua",
                 f"mount -t tmpfs none {r}/usr/local", f"mkdir {r}/usr/local/bin", f"cp {scratch}/bin/* {r}/usr/local/bin/",
                 f"ln -s /usr/libexec/skua/skua {r}/usr/local/bin/skua"]
        lines += [f"mount -t tmpfs -o size={DISK_MIB}m none {r}/data/disk{n}" for n in range(DISKS)]
        return "\n".join(lines)

    def sh(self, command, check=True, timeout=60):
        """A command line, as it is typed."""
        env = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8"}
        return run("nsenter", "-t", str(self.pid), "-n", "-u", "-p", "-m", "-r", "-w", "/bin/bash", "-c", command,
                   check=check, timeout=timeout, env=env)

    def read(self, path):
        with open(self.root + path) as f:
            return f.read()

    def off(self):
        """The power cut: all its processes are gone, and its mounts with them."""
        os.kill(self.pid, signal.SIGKILL)
        self.holder.wait()


class Machines:
    def __init__(self, count):
        if os.geteuid() != 0:
            raise Skip("machines in namespaces need root")
        if not os.path.exists(f"{ROOT}/tools/package/skua-shard.service"):
            raise Skip("tools/package has no systemd units")
        unshare()
        self.scratch = tempfile.mkdtemp(prefix="skua-machines-")
        self.all = []
        self.make_commands()
        run("ip", "link", "set", "lo", "up")
        made = run("ip", "link", "add", "switch", "type", "bridge", check=False)
        if made.returncode != 0:
            shutil.rmtree(self.scratch)
            raise Skip("no switch between machines: " + made.stderr.decode(errors="replace").strip())
        run("ip", "link", "set", "switch", "up")
        try:
            for number in range(1, count + 1):
                self.all.append(Machine(self.scratch, number))
        except BaseException:
            self.close()
            raise

    def make_commands(self):
        os.mkdir(f"{self.scratch}/bin")
        commands = {"sudo": '#!/bin/sh\nexec "$@"\n',
                    # scp -p FILE... root@ADDRESS:FOLDER
                    "scp": '#!/bin/bash\nto=${@: -1}\nto=${to#*@}\nexec cp -p "${@:2:$#-2}" "/machines/${to%%:*}${to#*:}"\n',
                    "systemctl": '#!/bin/sh\nUNITS=/machines/units exec /usr/bin/python3 /machines/systemctl.py "$@"\n'}
        for name, text in commands.items():
            with open(f"{self.scratch}/bin/{name}", "w") as f:
                f.write(text)
            os.chmod(f"{self.scratch}/bin/{name}", 0o755)
        shutil.copy(f"{HERE}/systemctl.py", self.scratch)
        shutil.copytree(f"{ROOT}/tools/package", f"{self.scratch}/units")

    def __getitem__(self, n):
        return self.all[n]

    def logs(self):
        for machine in self.all:
            folder = f"{machine.root}/var/log"
            for name in sorted(os.listdir(folder)):
                with open(f"{folder}/{name}", errors="replace") as f:
                    print(f"--- {machine.name} {name}\n" + "".join(f.readlines()[-8:]), flush=True)

    def close(self):
        for machine in self.all:
            if machine.holder.poll() is None:
                machine.off()
        shutil.rmtree(self.scratch)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        try:
            if kind:
                self.logs()
        finally:
            self.close()
