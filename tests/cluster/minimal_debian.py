"""A minimal Debian for tests of the package: MinimalDebian(packages) runs commands in a fresh file system that has nothing but
the base system and `packages`, in mount, process and network namespaces of its own, without /sys as in some
containers. What is written there is kept in memory, and
all of it ends with this process.

    machine = MinimalDebian("libc6,fuse3")
    machine.sh("apt-get install -y /tmp/x.deb")      # as root
    machine.sh("skua status", user="ann")            # as an ordinary user, who is made if missing

The base system is made once, with mmdebstrap and the Debian mirror that apt uses on this machine, and kept in build/debian.
Skip says why it cannot be made here.
"""
import atexit, ctypes, fcntl, glob, hashlib, os, re, shutil, subprocess, sys, tempfile, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import DROP_COPIED_MOUNTS, ROOT, Skip, run

CLONE_NEWNS, CLONE_NEWNET, CLONE_NEWPID = 0x00020000, 0x40000000, 0x20000000
DEVICES = ("null", "zero", "full", "random", "urandom", "tty", "fuse")
# The first process of the namespaces: it takes leave of those whose parents have ended.
FIRST = "import os, time\nwhile True:\n    try: os.wait()\n    except ChildProcessError: time.sleep(0.05)"


def sources():
    """The release that this machine runs, and apt's lines for it; of Debian's own archives only."""
    indexes = run("apt-get", "indextargets", "--format", "$(REPO_URI) $(CODENAME) $(COMPONENT)", "Created-By: Packages", "Origin: Debian",
                  check=False).stdout.decode().split("\n")
    lines = [f"deb {line}" for line in indexes if line]
    codename = run("sh", "-c", ". /etc/os-release; echo $VERSION_CODENAME").stdout.decode().strip()
    if not any(line.split()[2] == codename for line in lines):
        raise Skip("apt has no package lists of Debian here; `apt-get update` gets them")
    return codename, lines


def base_system(packages, release=""):
    """The folder with the base system and these packages, made if it is not there. By default it has this machine's release."""
    if not shutil.which("mmdebstrap"):
        raise Skip("mmdebstrap is missing; `make deps` installs it")
    os.makedirs(f"{ROOT}/build/debian", exist_ok=True)
    place = f"{ROOT}/build/debian/{hashlib.sha256((packages + release).encode()).hexdigest()[:12]}"
    with open(f"{ROOT}/build/debian/LOCK", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if os.path.isdir(place):
            return place
        for old in glob.glob(f"{ROOT}/build/debian/*/"):
            if old.startswith(place) or time.time() - os.path.getmtime(old) > 86400:  # another test may still use a younger one
                shutil.rmtree(old)
        codename, lines = sources()
        if release and release != codename:
            codename, lines = release, [line.replace(f" {codename} ", f" {release} ") for line in lines if line.split()[2] == codename]
        made = run("mmdebstrap", "--variant=minbase", "--format=directory", f"--include={packages}", "--dpkgopt=force-unsafe-io",
                   codename, place + "-new", *lines, check=False, timeout=500)
        if made.returncode != 0:
            shutil.rmtree(place + "-new", ignore_errors=True)
            why = made.stderr.decode(errors="replace")
            if re.search("Failed to fetch|Could not resolve|Unable to connect|Connection failed|not have a Release file", why):
                raise Skip("the Debian mirror of this machine's apt cannot be reached")
            raise AssertionError("no minimal Debian could be made: " + why[-2000:])
        os.rename(place + "-new", place)
        return place


class MinimalDebian:
    def __init__(self, packages, release=""):
        if os.geteuid() != 0:
            raise Skip("only root can make a minimal Debian")
        base = base_system(packages, release)
        libc = ctypes.CDLL(None, use_errno=True)
        if libc.unshare(CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWPID) != 0:
            raise Skip("no namespaces can be made here: " + os.strerror(ctypes.get_errno()))
        atexit.register(self.close)
        self.scratch = tempfile.mkdtemp(prefix="skua-test-debian-")
        self.first = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", sys.executable, "-c", FIRST])
        run("mount", "--make-rprivate", "/")
        run("sh", "-c", DROP_COPIED_MOUNTS)
        run("ip", "link", "set", "lo", "up")
        # Mounted in our namespace only, so the folder outside stays empty.
        run("mount", "-t", "tmpfs", "-o", "mode=755", "scratch", self.scratch)
        self.root = f"{self.scratch}/root"
        for folder in ("upper", "work", "root"):
            os.mkdir(f"{self.scratch}/{folder}")
        run("mount", "-t", "overlay", "-o", f"lowerdir={base},upperdir={self.scratch}/upper,workdir={self.scratch}/work", "root", self.root)
        run("mount", "-t", "proc", "proc", f"{self.root}/proc")
        run("mount", "-t", "tmpfs", "-o", "mode=755", "dev", f"{self.root}/dev")
        os.mkdir(f"{self.root}/dev/pts")
        run("mount", "-t", "devpts", "-o", "newinstance,ptmxmode=666", "devpts", f"{self.root}/dev/pts")
        os.symlink("pts/ptmx", f"{self.root}/dev/ptmx")
        for device in DEVICES:
            if os.path.exists(f"/dev/{device}"):
                open(f"{self.root}/dev/{device}", "w").close()
                run("mount", "--bind", f"/dev/{device}", f"{self.root}/dev/{device}")

    def put(self, path, to):
        shutil.copy(path, self.root + to)

    def sh(self, script, user="root", check=True, timeout=120, **kw):
        env = {"PATH": "/usr/sbin:/usr/bin", "HOME": "/root" if user == "root" else f"/home/{user}", "LANG": "C.UTF-8",
               "DEBIAN_FRONTEND": "noninteractive"}
        if user != "root":
            run("chroot", self.root, "sh", "-c", f"id {user} 2>/dev/null || useradd --create-home {user}", env=env)
        # runuser is in every base system. It keeps the environment, and starts in the user's folder.
        command = ["sh", "-ec", f"cd {env['HOME']}\n{script}"]
        if user != "root":
            command = ["runuser", "-u", user, "--", *command]
        return run("chroot", self.root, *command, check=check, timeout=timeout, env=env, **kw).stdout.decode(errors="replace")

    def close(self):
        run("umount", "--recursive", "--lazy", self.scratch, check=False)
        self.first.kill()  # and with it everything in its namespace; no process can be started there after this
        self.first.wait()
        os.rmdir(self.scratch)
