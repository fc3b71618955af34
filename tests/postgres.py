"""A PostgreSQL server in a folder, for tests and benchmarks. It listens only on a socket of its own."""
import glob, os, shutil, signal, subprocess, tempfile

from harness import ROOT, Skip, run, wait_for

UNPACKED = f"{ROOT}/build/postgresql"    # by tools/deps.sh, where it is not installed
AS_USER = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] if os.geteuid() == 0 else []  # it refuses to run as root


def programs_under(root):
    return max(glob.glob(f"{root}/usr/lib/postgresql/*/bin/pgbench"), default="").removesuffix("/pgbench")


class Postgres:
    def __init__(self, folder, scale=1):
        if not programs_under("") and not programs_under(UNPACKED):
            raise Skip("PostgreSQL is missing; `make deps` fetches it")
        self.folder, self.scale, self.sockets, self.server = folder, scale, tempfile.mkdtemp(prefix="skua-pg-"), None
        # The user that runs the server may be unable to reach this checkout.
        self.programs = programs_under("") or programs_under(shutil.copytree(UNPACKED, f"{self.sockets}/programs", symlinks=True))

    def command(self, program, *args):
        return [*AS_USER, "env", "-C", "/", f"PGHOST={self.sockets}", "PGDATABASE=postgres", f"{self.programs}/{program}", *args]

    def run(self, program, *args, check=True):
        return run(*self.command(program, *args), check=check, timeout=300)

    def sql(self, query):
        return self.run("psql", "-XAtc", query).stdout.decode().strip()

    def start(self):
        command = self.command("postgres", "-D", self.folder, "-k", self.sockets, "-h", "", "-c", "dynamic_shared_memory_type=mmap")
        self.server = subprocess.Popen(command, stderr=subprocess.DEVNULL)
        wait_for(lambda: self.run("pg_isready", check=False).returncode == 0, 120, "PostgreSQL")

    def kill(self):
        """All its processes end at once, without a checkpoint."""
        self.server.send_signal(signal.SIGQUIT)
        self.server.wait(60)

    def __enter__(self):
        try:
            os.mkdir(self.folder, 0o700)
            for folder in (self.folder, self.sockets) if AS_USER else ():
                os.chown(folder, 65534, 65534)
            self.run("initdb", "--no-locale", "--data-checksums", self.folder)
            self.start()
            self.run("pgbench", "-i", "-q", "-s", str(self.scale))
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        if self.server:
            self.kill()
        shutil.rmtree(self.sockets)
