"""A checked workload for tests with faults: Worker writes, replaces, renames and deletes files of a directory of its own and
remembers what was acknowledged; check() finds every acknowledged operation there, once, and uncertain ones whole or absent. Some of
what was acknowledged is read back at once, too. Editor does the same by editing files in place, through a mount.

    with under_load(c) as workers:      # 16 of them work meanwhile, and go on afterwards
        c.kill("shard-0"); ...
        with paused(workers): ...       # no operation is under way
    # Here all were checked, and `skua admin fsck` has found nothing.
"""
import contextlib, ctypes, functools, os, random, shutil, subprocess, tempfile, threading, time

from harness import BUILD, LONG, SANITIZED, random_bytes, wait_for

CLIENTS = 16
PAUSE = 0.0 if LONG else 0.5    # most faults last as long as a timer, and clients that never pause would take all processors meanwhile


class Worker(threading.Thread):
    """Writes, replaces, renames and deletes files of its own directory, and remembers what was acknowledged. `reader`: the
    cluster as another client sees it (Cluster.by), who reads what this one has written."""
    pause = 0.0     # seconds before each operation

    def __init__(self, cluster, number, known=None, reader=None):
        super().__init__()
        self.c, self.reader, self.number, self.rng = cluster, reader or cluster, number, random.Random(number)
        self.dir = f"/w{number}"
        self.known = {} if known is None else known     # name -> the possible contents: one if acknowledged, several if uncertain; None is absent
        self.stop, self.done, self.uncertain, self.longest, self.wrong = False, 0, 0, 0.0, []
        self.may_work, self.working = threading.Event(), threading.Lock()   # for paused()
        self.may_work.set()

    def attempt(self, *command, input=None):
        """put, rm or mv with paths of the cluster: was it acknowledged?"""
        try:
            return self.c.skua(*command, input=input, check=False, timeout=150).returncode == 0
        except subprocess.TimeoutExpired:
            return False

    def timed(self, *command, input=None):
        started = time.monotonic()
        try:
            return self.attempt(*command, input=input)
        finally:
            self.longest = max(self.longest, time.monotonic() - started)

    def read_back(self, name):
        """One that was acknowledged is there for others, too. A reader that fails says nothing: faults are under way."""
        possible = self.known.get(name, {None})
        if len(possible) > 1 or possible == {None}:
            return
        try:
            there = self.reader.skua("cat", f"{self.dir}/{name}", check=False, timeout=150)
        except subprocess.TimeoutExpired:
            return
        if there.returncode == 0 and there.stdout not in possible:
            self.wrong.append(f"{self.dir}/{name} has {len(there.stdout)} bytes that are not those last written")
        if there.returncode != 0 and b"no such" in there.stderr.lower():
            self.wrong.append(f"{self.dir}/{name} was acknowledged and is not there: {there.stderr.decode(errors='replace')}")

    def run(self):
        while not self.stop:
            time.sleep(self.pause)
            self.may_work.wait()
            with self.working:
                name = self.operate()
                if name is None:
                    continue
                if self.rng.random() < 0.2:
                    self.read_back(name)
                self.done += 1
                self.uncertain += len(self.known.get(name, {None})) > 1

    def operate(self):
        """One operation; the name that it was about. None: there was nothing to do."""
        name = f"f{self.rng.randrange(12)}"
        old = self.known.get(name, {None})
        what = self.rng.random()
        if what < 0.6:
            data = random_bytes(self.rng, self.rng.choice([10, 4096, 70_000, 200_000, 1_500_000]))
            fine = self.timed("put", f"{self.dir}/{name}", input=data)
            self.known[name] = {data} if fine else old | {data}
        elif what < 0.8:
            fine = self.timed("rm", f"{self.dir}/{name}")
            if fine or old != {None}:
                self.known[name] = {None} if fine else old | {None}
        else:
            other = f"f{self.rng.randrange(12)}"
            if other == name or old == {None} or None in old or len(old) > 1:
                return None
            if self.timed("mv", f"{self.dir}/{name}", f"{self.dir}/{other}"):
                self.known[name], self.known[other] = {None}, old
            else:
                self.known[name] = old | {None}
                self.known[other] = self.known.get(other, {None}) | old
        return name

    def check(self):
        """The directory has what it may have, and nothing else."""
        assert not self.wrong, "\n".join(self.wrong)
        copy = tempfile.mkdtemp(dir=self.c.scratch)
        try:
            self.reader.skua("cp", "-r", f"skua:{self.dir}", f"{copy}/all", timeout=150)
            there = set(os.listdir(f"{copy}/all"))
            assert there <= set(self.known), f"{self.dir} has {there - set(self.known)}, which nobody made"
            for name, possible in sorted(self.known.items()):
                data = None
                if name in there:
                    with open(f"{copy}/all/{name}", "rb") as f:
                        data = f.read()
                assert data in possible, f"{self.dir}/{name}: {None if data is None else len(data)} bytes, possible are {[p and len(p) for p in possible]}"
        finally:
            shutil.rmtree(copy)


@functools.cache
def libskua():
    library = ctypes.CDLL(f"{BUILD}/libskua.so.1")
    library.skua_open.restype = library.skua_write.restype = ctypes.c_int64
    library.skua_error.restype = ctypes.c_char_p
    return library


class LibraryWorker(Worker):
    """Makes its changes through one connection of libskua, which costs far less than a process for each. `skua` reads them back."""

    def run(self):
        self.fs = ctypes.c_void_p()
        if libskua().skua_connect(self.c.env["SKUA_CONFIG"].encode(), b"timeout=150s", ctypes.byref(self.fs)) != 0:
            self.wrong.append(f"{self.dir}: {libskua().skua_error().decode()}")
            return
        try:
            super().run()
        finally:
            libskua().skua_disconnect(self.fs)

    def attempt(self, command, path, to=None, input=None):
        library, path = libskua(), path.encode()
        if command == "rm":
            return library.skua_unlink(self.fs, path) == 0
        if command == "mv":
            return library.skua_rename(self.fs, path, to.encode(), 0) == 0
        file = ctypes.c_int64(library.skua_open(self.fs, path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644))
        if file.value < 0:
            return False
        written = library.skua_write(self.fs, file, input, ctypes.c_size_t(len(input)), ctypes.c_uint64(0))
        if written != len(input):   # Closing may commit a part, so the checks could not tell what the file should hold.
            self.wrong.append(f"{path.decode()}: a write has failed: {library.skua_error().decode()}")
        return library.skua_close(self.fs, file) == 0 and written == len(input)


class Editor(Worker):
    """Edits files in place, through a mount that waits for missing servers: so no call may fail."""

    def __init__(self, cluster, number, mount):
        super().__init__(cluster, number)
        self.dir = f"/e{number}"
        self.here = mount + self.dir

    def operate(self):
        name = f"f{self.rng.randrange(4)}"
        path, (old,) = f"{self.here}/{name}", self.known.get(name, {None})
        what, started = self.rng.random(), time.monotonic()
        try:
            if old is None:
                new = random_bytes(self.rng, self.rng.choice([5000, 70_000, 300_000, 3_000_000]))
                store(path, 0, new)
            elif what < 0.1:
                new = None
                os.unlink(path)
            elif what < 0.2:
                new = old[:self.rng.randrange(len(old) + 1)]
                store(path, len(new), b"", cut=True)
            else:
                at, some = self.rng.randrange(len(old) + 1), random_bytes(self.rng, self.rng.choice([10, 5000, 100_000]))
                new = old[:at] + some + old[at + len(some):]
                store(path, at, some)
            self.known[name] = {new}
        except OSError as e:
            self.wrong.append(f"{path}: {e}")
            self.stop = True
        self.longest = max(self.longest, time.monotonic() - started)
        return name


def store(path, at, data, cut=False):
    """Writes `data` there, durably. `cut`: the file ends there before."""
    fd = os.open(path, os.O_WRONLY | os.O_CREAT, 0o644)
    try:
        if cut:
            os.ftruncate(fd, at)
        while data:
            n = os.pwrite(fd, data, at)
            at, data = at + n, data[n:]
        os.fsync(fd)
    finally:
        os.close(fd)


@contextlib.contextmanager
def paused(workers):
    """No operation is under way, and none begins."""
    for w in workers:
        w.may_work.clear()
    with contextlib.ExitStack() as all_of_them:
        for w in workers:
            all_of_them.enter_context(w.working)
        yield
        for w in workers:
            w.may_work.set()


def check_all(c, workers):
    """Every acknowledged operation is there exactly once, and the namespace has no problems."""
    for w in workers:
        w.check()
    assert b"no problems" in c.skua("admin", "fsck").stdout


@contextlib.contextmanager
def under_load(c, seed=0, known=None, over=True, workers=None, limit=60, pause=PAUSE):
    """Workers at work, which must get on after what is done meanwhile; then check_all(). `known`: of each, from an earlier time.
    `over`: the cluster is to be healthy by then. `workers`: others than CLIENTS of the usual ones. `limit`: seconds for each wait.
    `pause`: of the usual workers, before each operation."""
    if not workers:
        # Without a pause, the library would write gigabytes. Python cannot load it if it has a sanitizer.
        kinds = [Worker] + 3 * [LibraryWorker if pause and not SANITIZED else Worker]
        workers = [kinds[n % len(kinds)](c, n, known and known[n]) for n in range(CLIENTS)]
        for w in workers:
            w.pause = pause
    if not any(w.known for w in workers):
        c.skua("mkdir", *[w.dir for w in workers])
    for w in workers:
        w.rng.seed(seed * CLIENTS + w.number)
        w.start()

    def work(operations):
        before = [w.done for w in workers]
        wait_for(lambda: all(w.done >= b + operations for w, b in zip(workers, before)), limit, "work of all clients")
    try:
        work(1)
        yield workers
        work(2)     # the first may have begun before
    finally:
        for w in workers:
            w.stop = True
            w.may_work.set()
        for w in workers:
            w.join()
    if over:
        wait_for(lambda: c.status()["healthy"], limit, "a healthy cluster")
    check_all(c, workers)
    print(f"clients={len(workers)} operations={sum(w.done for w in workers)} uncertain={sum(w.uncertain for w in workers)} "
          f"longest={max(w.longest for w in workers):.1f} s", flush=True)
