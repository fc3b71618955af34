"""For tests in Python: named promises, and real clusters of real processes.

    @promise
    def what_is_promised(): ...          # raise or assert to fail; raise Skip("why") to skip
    main()                               # runs all, or those named on the command line; --list names them

    with Cluster(disks=8) as c:          # `skua cluster up` in a directory of its own; down and gone afterwards
        c.skua("put", "/a", input=b"x")  # runs build/.../skua with this cluster's configuration
        m = c.mount()                    # a mounted path; unmounted by down

`make test` runs each promise in a process of its own, beside many others. If the promises of a file share a cluster, the file ends
with main(together=True).

Nothing sleeps for a fixed time: wait_for(condition, seconds) polls. Every time limit goes through limit(), so that a slow or busy
machine fails no test of `make test`.
"""
import contextlib, copy, ctypes, functools, json, os, shutil, signal, subprocess, sys, tempfile, time, traceback

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BUILD = os.environ.get("SKUA_BUILD") or os.path.join(ROOT, "build/release")
OWN_PROC = ("unshare", "--pid", "--fork", "--mount-proc")     # a client that runs under this shares no memory with block servers
# A new mount namespace has copies of other tests' mounts, which would keep their drivers running.
# Run this only in a private namespace: it unmounts every SkuaFS mount that it sees.
DROP_COPIED_MOUNTS = "umount --all --no-canonicalize --internal-only --lazy --no-mtab --types fuse.skua || true"
SANITIZED = any(name in os.path.basename(BUILD) for name in ("address", "thread"))
LONG = bool(os.environ.get("SKUA_LONG"))
SLACK = float(os.environ.get("SKUA_SLACK") or 0)             # seconds; see limit()
_promises = []
if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:  # as in `make test &` of a script: what we start would never hear it
    signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGQUIT, signal.SIG_DFL)          # A shell ignores this one in the background, too.


class Skip(Exception):
    pass


def promise(f):
    _promises.append(f)
    return f


def slow(f):
    """Marks a promise that waits for half a minute or more. `make test` starts these first."""
    f.slow = True
    return f


def main(together=False):
    """tests/run.py finds `together=True` in the text of the file."""
    wanted = sys.argv[1:]
    if wanted == ["--list"]:
        for f in _promises:
            print(f.__name__, "slow" if hasattr(f, "slow") else "")
        return
    if unknown := set(wanted) - {f.__name__ for f in _promises}:
        sys.exit(f"{sys.argv[0]} has no promise {', '.join(sorted(unknown))}; --list names them")
    failed = 0
    for f in _promises:
        if wanted and f.__name__ not in wanted:
            continue
        started = time.monotonic()
        try:
            f()
            print(f"ok {f.__name__} {time.monotonic() - started:.1f} s", flush=True)
        except Skip as e:
            print(f"skip {f.__name__}: {e}", flush=True)
        except BaseException as e:
            failed += 1
            traceback.print_exc(file=sys.stdout)
            print(f"FAIL {f.__name__}: {str(e)[:2000]}", flush=True)
            if isinstance(e, KeyboardInterrupt):
                break
    sys.exit(1 if failed else 0)


def limit(seconds):
    """A time limit that an idle machine keeps. It holds as written in `make test-long`, and for a test that is started by hand.
    `make test` adds so much that the limit only ends a test that hangs. If the bug that a test looks for is a wait for some timer,
    the test must make that timer longer than this."""
    return seconds + max(seconds, SLACK) if SLACK else seconds


@contextlib.contextmanager
def within(seconds, what):
    started = time.monotonic()
    yield
    took = time.monotonic() - started
    assert took < limit(seconds), f"{what} took {took:.1f} s"


def wait_for(condition, seconds=30, what="the condition"):
    """Polls until condition() is true; its last value is returned. Most conditions start a program, so long waits poll less often."""
    started = time.monotonic()
    while True:
        value = condition()
        if value:
            return value
        waited = time.monotonic() - started
        if waited > limit(seconds):
            raise AssertionError(f"{what} did not come within {limit(seconds):.0f} s")
        time.sleep(min(0.05 + waited / 3, 0.5))


def hangs(seconds, *command, input=b"", env=None):
    """Whether the program is still running after that time. It is killed then."""
    try:
        subprocess.run(command, input=input, capture_output=True, timeout=seconds, env=env)
        return False
    except subprocess.TimeoutExpired:
        return True


def run(*command, input=None, check=True, timeout=120, cwd=None, env=None):
    """Runs a program; returns CompletedProcess with bytes. A failure shows both streams."""
    done = subprocess.run(command, input=input, stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=limit(timeout), cwd=cwd, env=env)
    if check and done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))} ended {done.returncode}\n{done.stdout.decode(errors='replace')[-2000:]}"
                             f"\n{done.stderr.decode(errors='replace')[-3000:]}")
    return done


@functools.cache
def _libcrypto():
    library = ctypes.CDLL("libcrypto.so.3")
    library.EVP_CIPHER_CTX_new.restype = library.EVP_aes_128_ctr.restype = ctypes.c_void_p
    return library


def random_bytes(rng, size):
    """Like rng.randbytes(size), but several times as fast for megabytes: it is the AES key stream of a key from `rng`."""
    crypto, data = _libcrypto(), ctypes.create_string_buffer(size)
    context = ctypes.c_void_p(crypto.EVP_CIPHER_CTX_new())
    assert crypto.EVP_EncryptInit_ex(context, ctypes.c_void_p(crypto.EVP_aes_128_ctr()), None, rng.randbytes(16), bytes(16))
    assert crypto.EVP_EncryptUpdate(context, data, ctypes.byref(ctypes.c_int()), data, size)
    crypto.EVP_CIPHER_CTX_free(context)
    return data.raw


def can_mount():
    return os.path.exists("/dev/fuse") and os.access("/dev/fuse", os.R_OK | os.W_OK)


def require_mount():
    if can_mount():
        return
    if os.environ.get("SKUA_REQUIRE_MOUNT"):
        raise AssertionError("SKUA_REQUIRE_MOUNT is set and /dev/fuse cannot be used here")
    raise Skip("no usable /dev/fuse")


def driver(point):
    """The process that serves a mount."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            words = open(f"/proc/{pid}/cmdline", "rb").read().split(b"\0")
        except OSError:
            continue
        if words[0].endswith(b"skua-fuse") and point.encode() in words:
            return int(pid)
    raise AssertionError(f"no driver serves {point}")


class Cluster:
    def __init__(self, disks=8, shards=4, replicas=1, directory=None, up=True, options=(), build=BUILD):
        self.build = build
        self.scratch = directory or tempfile.mkdtemp(prefix="skua-test-")
        self.own = directory is None
        self.dir = os.path.join(self.scratch, "cluster")
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("SKUA_") or k == "SKUA_LOOPS"}
        self.env["SKUA_CONFIG"] = os.path.join(self.dir, "skua.conf")
        self.disks, self.shards, self.replicas, self.options = disks, shards, replicas, list(options)
        self.mounted = None
        self.foreign_mounts = []    # with another configuration file, so `cluster down` does not know them
        self.blind_mounts = []      # each with the process that its driver ends with
        if up:
            try:
                self.up()
            except BaseException:
                self.close(keep=True)
                raise

    def by(self, build):
        """The same cluster for the programs in another folder: their commands, their mounts, their servers where they start one."""
        other = copy.copy(self)
        other.build = build
        return other

    def binary(self, name="skua"):
        return os.path.join(self.build, name)

    def skua(self, *args, input=None, check=True, timeout=120):
        return run(self.binary(), *map(str, args), input=input, check=check, timeout=timeout, env=self.env)

    def cluster(self, *args, **kw):
        return self.skua("cluster", args[0], "--dir", self.dir, *args[1:], **kw)

    def up(self, *extra):
        return self.cluster("up", "--disks", self.disks, "--shards", self.shards, "--replicas", self.replicas, *self.options, *extra, timeout=90)

    def status(self):
        done = self.skua("status", "--json", check=False)   # 1: not healthy
        assert done.stdout, done.stderr
        return json.loads(done.stdout)

    def wait_for_level(self):
        """A new cluster reaches the newest level some seconds after its start."""
        def reached():
            now = json.loads(self.skua("admin", "upgrade", "--json", check=False).stdout or "{}")
            return now and now["level"] == now["newest"] and not now["under_way"]
        wait_for(reached, 60, "the newest level")

    def status_text(self):
        return self.skua("status", check=False).stdout.decode()

    def pid(self, name):
        return int(open(os.path.join(self.dir, "run", name + ".pid")).read().split()[0])

    def damage_log(self, name, text):
        """Flips the first byte of `text`, which a record in the server's first segment has."""
        with open(f"{self.dir}/{name}/log/segment-000000000001", "r+b") as f:
            at = f.read(1 << 24).find(text)
            assert at > 0
            f.seek(at)
            f.write(bytes([text[0] ^ 0x20]))

    def kill(self, name):
        return self.cluster("kill", name)

    def start(self, name):
        return self.cluster("start", name)

    def log(self, name):
        with open(os.path.join(self.dir, "logs", name + ".log"), errors="replace") as f:
            return f.read()

    def mount(self, *options):
        require_mount()
        self.mounted = os.path.join(self.scratch, "mnt")
        os.makedirs(self.mounted, exist_ok=True)
        self.skua("mount", self.mounted, *options)
        return self.mounted

    def another_mount(self, *options):
        """Each call makes a new mount with these -o options. `cluster down` unmounts them."""
        require_mount()
        point = tempfile.mkdtemp(prefix="mnt-", dir=self.scratch)
        self.skua("mount", point, "-o", ",".join(options) or "defaults")
        if not self.env["SKUA_CONFIG"].startswith(self.dir):
            self.foreign_mounts.append(point)
        return point

    def blind_mount(self, *options):
        """A mount whose driver has a PID namespace of its own, so that it cannot see the programs of the test."""
        require_mount()
        if os.geteuid() != 0:
            raise Skip("only root can make a PID namespace")
        point = tempfile.mkdtemp(prefix="mnt-", dir=self.scratch)
        process = subprocess.Popen(["unshare", "--pid", "--fork", "--kill-child", self.binary("skua-fuse"), "--ready-fd", "1", "--log",
                                    f"{self.dir}/logs/blind.log", "-o", ",".join(options) or "defaults", point], env=self.env, stdout=subprocess.PIPE)
        self.blind_mounts.append((point, process))
        assert (line := process.stdout.readline()).startswith(b"ok"), line
        return point

    def unmount(self):
        if self.mounted:
            self.skua("umount", self.mounted)
            self.mounted = None

    def close(self, keep=False):
        try:
            for point, process in self.blind_mounts:
                process.kill()
                process.communicate()
                run("umount", "--internal-only", "--no-canonicalize", "--lazy", point, check=False)
            for point in self.foreign_mounts:
                self.skua("umount", "--force", point, check=False, timeout=30)
            if os.path.isdir(self.dir):
                if self.mounted:
                    self.skua("umount", self.mounted, check=False)
                self.cluster("down", "--force", check=False, timeout=60)
        finally:
            if keep:
                for name in sorted(os.listdir(os.path.join(self.dir, "logs"))) if os.path.isdir(os.path.join(self.dir, "logs")) else []:
                    print(f"--- {name}\n" + "\n".join(self.log(name[:-4]).splitlines()[-8:]), flush=True)
            if self.own:
                shutil.rmtree(self.scratch, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.close(keep=kind is not None)
