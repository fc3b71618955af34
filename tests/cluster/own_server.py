"""A block server that a test starts itself, with several disks in one process and a monitor port, as `skua setup` runs it."""
import contextlib, os, socket, subprocess, tempfile, urllib.error, urllib.request

from harness import limit, run, wait_for


def new_disk(c, folder, capacity="200M"):
    run(c.binary("skua-blocks"), "format", "--config", c.env["SKUA_CONFIG"], "--capacity", capacity, folder)
    return folder


class BlockServer:
    def __init__(self, c, dirs, name="blocks-0", before=(), port=None):
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            self.port = port or probe.getsockname()[1]
        handle, self.log_file = tempfile.mkstemp(dir=c.scratch)
        self.process = subprocess.Popen([*before, c.binary("skua-blocks"), "--config", c.env["SKUA_CONFIG"], "--name", name, "--dir", ",".join(dirs),
                                         "--listen", "127.0.0.1:0", "--monitor", f"127.0.0.1:{self.port}"], env=c.env, stderr=handle)
        os.close(handle)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.process.kill()
        if kind:
            print(self.log()[-3000:])
        self.process.wait(limit(60))

    def log(self):
        with open(self.log_file, errors="replace") as f:
            return f.read()

    def wait_for_log(self, text, count=1):
        wait_for(lambda: self.log().count(text) >= count, 60, f"'{text}' in the log")

    def address(self):
        self.wait_for_log("serving name=")
        return self.log().split("serving name=")[1].split("address=")[1].split()[0]

    def get(self, path):
        """The status and the text of the answer; 0 if there is none."""
        with contextlib.suppress(OSError):
            try:
                answer = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{self.port}{path}", timeout=limit(5))
            except urllib.error.HTTPError as refusal:
                answer = refusal
            return answer.status, answer.read().decode()
        return 0, ""

    def descriptors(self):
        return len(os.listdir(f"/proc/{self.process.pid}/fd"))
