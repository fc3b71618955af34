"""For tests of snapshots and mirrors: programs that keep writing, and what must hold of their files."""
import contextlib
import hashlib
import json
import os
import shutil
import sqlite3
import stat
import subprocess
import tempfile
import threading

from harness import run

ACCOUNTS, BALANCE = 200, 100
GIT = ("git", "-c", "user.name=test", "-c", "user.email=test@example.invalid", "-c", "core.fsync=all", "-c", "gc.auto=0")


def snapshots(c, volume):
    return [one["name"] for one in json.loads(c.skua("snapshot", "list", volume, "--json").stdout)["snapshots"]]


def mirror_words(c, volume, to, *options):
    return ["mirror", volume, "--to", to, "--state", f"{c.scratch}/state", "--json", *options]


def mirror_once(c, volume, to, *options, timeout=120):
    return json.loads(c.skua(*mirror_words(c, volume, to, *options), timeout=timeout).stdout)


@contextlib.contextmanager
def running_mirror(c, volume, to, *options):
    with subprocess.Popen([c.binary(), *mirror_words(c, volume, to, *options)], env=c.env, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def described(top):
    """Each path with all that a mirror must keep."""
    found = {}
    for folder, folders, files in os.walk(top):
        for path in (os.path.join(folder, name) for name in folders + files):
            s, content = os.lstat(path), None
            if stat.S_ISREG(s.st_mode):
                with open(path, "rb") as f:
                    content = hashlib.file_digest(f, "sha256").hexdigest()
            elif stat.S_ISLNK(s.st_mode):
                content = os.readlink(path)
            found[os.path.relpath(path, top)] = (s.st_mode, s.st_uid, s.st_gid, s.st_mtime_ns, content)
    return found


class Programs:
    """SQLite moves money between accounts, with a journal and with a write-ahead log, and git commits."""

    def __init__(self, top):
        self.top, self.stop, self.errors = top, False, []
        self.done = dict.fromkeys(("delete", "wal", "git"), 0)
        self.threads = [threading.Thread(target=self.work, args=(name,)) for name in self.done]

    def transfers(self, journal):
        with contextlib.closing(sqlite3.connect(f"{self.top}/{journal}.db")) as db:
            db.execute("pragma locking_mode=exclusive")     # With a mapped file, a lost cluster would end this process.
            db.executescript(f"pragma journal_mode={journal}; create table accounts(id integer primary key, money, note)")
            with db:
                db.executemany("insert into accounts values(?, ?, randomblob(1000))", ((n, BALANCE) for n in range(ACCOUNTS)))
            while True:
                with db:
                    for change in (1, -1):
                        db.execute("update accounts set money = money + ?, note = randomblob(1000) where id = ?",
                                   (change, os.urandom(1)[0] % ACCOUNTS))
                yield

    def commits(self):
        run(*GIT, "init", "-q", f"{self.top}/git")
        while True:
            with open(f"{self.top}/git/file-{self.done['git'] % 5}", "wb") as f:
                f.write(os.urandom(50_000))
            run(*GIT, "add", ".", cwd=f"{self.top}/git")
            run(*GIT, "commit", "-qm", "more", cwd=f"{self.top}/git")
            yield

    def work(self, name):
        try:
            with contextlib.closing(self.commits() if name == "git" else self.transfers(name)) as steps:
                for _ in steps:
                    self.done[name] += 1
                    if self.stop:
                        break
        except (OSError, sqlite3.Error, AssertionError) as e:
            self.errors.append(e)

    def progress(self):
        assert not self.errors, self.errors
        return min(self.done.values())

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stop = True
        for thread in self.threads:
            thread.join()


def check_programs(top):
    """On a copy, because SQLite recovers from its journal as after a crash."""
    with tempfile.TemporaryDirectory() as scratch:
        copy = shutil.copytree(top, f"{scratch}/copy")
        for journal in ("delete", "wal"):
            with contextlib.closing(sqlite3.connect(f"{copy}/{journal}.db")) as db:
                assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
                assert db.execute("select sum(money) from accounts").fetchone() == (ACCOUNTS * BALANCE,)
        run(*GIT, "fsck", "--full", cwd=f"{copy}/git")
        assert run(*GIT, "log", "--oneline", cwd=f"{copy}/git").stdout
