"""Library: the calls of `os` that tests/posix/same.py uses, answered by client/vfs without a kernel (tests/tools/vfs_calls.cc)."""
import json, os, stat, subprocess, types

from harness import limit


class Library:
    can_map = False

    def __init__(self, cluster, durable_at_fsync=False):
        command = [cluster.binary("tests/vfs_calls")] + ["fsync"] * durable_at_fsync
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=cluster.env, text=True)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind:
            self.process.kill()
        self.process.communicate(timeout=limit(60))
        assert kind or self.process.returncode == 0, f"the library ended with {self.process.returncode}"

    def call(self, *words):
        print(json.dumps(words), file=self.process.stdin, flush=True)
        error, value = json.loads(self.process.stdout.readline())
        if error:
            raise OSError(error, os.strerror(error))
        return value

    def __getattr__(self, name):
        """Most calls pass their arguments and results unchanged. A descriptor may stand in place of a path."""
        name = {"ftruncate": "truncate", "fchmod": "chmod", "renameat2": "rename"}.get(name, name)
        return lambda *words, **_: self.call(name, *words)

    def stat(self, where, call="stat"):
        fields = ("st_mode", "st_nlink", "st_uid", "st_gid", "st_size", "st_atime_ns", "st_mtime_ns")
        return types.SimpleNamespace(**dict(zip(fields, self.call(call, where))))

    fstat = stat

    def lstat(self, path):
        return self.stat(path, "lstat")

    def open(self, path, flags, mode=0o644):
        return self.call("open", path, flags, mode)

    def pread(self, fd, size, offset):
        return bytes.fromhex(self.call("pread", fd, size, offset))

    def pwrite(self, fd, data, offset):
        self.call("pwrite", fd, data.hex(), offset)
        return len(data)

    def mkdir(self, path, mode=0o777):
        self.call("make", path, "", stat.S_IFDIR | mode)

    def mkfifo(self, path, mode):
        self.call("make", path, "", stat.S_IFIFO | mode)

    def symlink(self, target, path):
        self.call("make", path, target, stat.S_IFLNK)

    def utime(self, path, ns):
        self.call("utime", path, *ns)

    def listdir(self, path):
        return [name for name in self.call("listdir", path) if name not in (".", "..")]

    def getxattr(self, path, name):
        return bytes.fromhex(self.call("getxattr", path, name))

    def setxattr(self, path, name, value):
        self.call("setxattr", path, name, value.hex())
