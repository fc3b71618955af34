#!/usr/bin/env python3
"""libskua does what skua.h says, and it and the programs need neither io_uring nor a particular distribution."""
import functools
import glob
import os
import random
import re
import sys
import tempfile

from programs import PARTS, PYTHON_ENV, SANITIZER, compile_c, examples, require_python

from harness import BUILD, ROOT, Cluster, Skip, main, promise, require_mount, run

c_program = functools.partial(os.path.join, ROOT, "tests/cluster/c")


@promise
def the_calls_do_what_the_header_says_with_and_without_io_uring():
    with Cluster(disks=3, shards=2) as c:
        calls, forbidding = (compile_c(c_program(name), c.scratch) for name in ("calls.c", "no_io_uring.c"))
        c.wait_for_level()
        for part in PARTS:
            assert run(calls, part, f"/{part}", env=c.env).stderr == b""
            assert run(forbidding, calls, part, f"/{part}-epoll", env=c.env).stderr == b""


@promise
def functions_of_the_host_program_do_not_replace_those_that_compute_parity():
    with Cluster(disks=6, shards=1) as c:
        calls = compile_c(c_program("calls.c"), c.scratch, c_program("own_names.c"), "-Wl,--export-dynamic")
        run(calls, "write", "/written", env=c.env)
        for name in ("blocks-1", "blocks-2"):
            c.kill(name)
        run(calls, "read", "/read", env=c.env)


@promise
def a_whole_cluster_and_its_mount_work_where_io_uring_is_forbidden():
    with Cluster(up=False) as c:
        skua = functools.partial(run, compile_c(c_program("no_io_uring.c"), c.scratch), c.binary(), env=c.env)
        data = random.Random(1).randbytes(20_000_000)
        skua("cluster", "up", "--dir", c.dir, "--disks", "4", "--shards", "2", "--replicas", "1")
        skua("put", "/f", input=data)
        skua("cp", "skua:/f", f"{c.scratch}/out")
        skua("cp", f"{c.scratch}/out", "skua:/g")
        for name in ("blocks-1", "shard-0"):
            c.kill(name)
        skua("cluster", "start", "--dir", c.dir, "shard-0")
        assert skua("cat", "/g").stdout == data
        require_mount()
        os.mkdir(point := f"{c.scratch}/mnt")
        skua("mount", point)
        with open(f"{point}/f", "rb") as f, open(f"{point}/h", "wb") as copy:
            copy.write(f.read())
        skua("umount", point, timeout=10)
        assert skua("cat", "/h").stdout == data


@promise
def the_library_exports_what_the_header_declares_and_nothing_else():
    with open(f"{ROOT}/client/api/skua.h", encoding="utf-8") as f:
        declared = set(re.findall(r"^\w[\w *]* (skua_\w+)\(", f.read(), re.M))
    exported = {line.split()[-1] for line in run("nm", "-D", "--defined-only", f"{BUILD}/libskua.so.1").stdout.decode().splitlines()}
    later = {"skua_read_many_into": "SKUA_2"} | {f"skua_batch_{step}": "SKUA_3" for step in ("begin", "continue", "end")}
    assert len(declared) > 30 and exported - {"SKUA_1", *later.values()} == {f"{name}@@{later.get(name, 'SKUA_1')}" for name in declared}, exported


@promise
def programs_and_library_need_only_glibc_2_34_and_the_isa_l_that_they_bring():
    if SANITIZER:
        raise Skip("programs with sanitizers use the system's libraries")
    for path in [*glob.glob(f"{BUILD}/skua*"), f"{BUILD}/libskua.so.1"]:
        said, isal = run("objdump", "-p", path).stdout.decode(), "libskua-isal.so.2" if path.endswith(".so.1") else "libisal.so.2"
        assert {name for name in re.findall(r"NEEDED +(\S+)", said) if not name.startswith("ld-")} <= {"libc.so.6", "libm.so.6", isal}, path
        assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", said))) <= 34, path


@promise
def no_library_inside_a_program_replaces_a_function_of_isa_l():
    def symbols(*arguments):
        return set(run("nm", "--format=just-symbols", *arguments).stdout.decode().split())
    isal = symbols("-D", "--defined-only", re.search(r"=> (\S*libisal\S*)", run("ldd", f"{BUILD}/skua").stdout.decode())[1])
    called = symbols("--undefined-only", *glob.glob(f"{BUILD}/joined/*.o"), *glob.glob(f"{BUILD}/obj/core/*/*.o")) & isal
    assert "gf_mul" in isal and "ec_encode_data" in called
    for path in glob.glob(f"{BUILD}/skua*"):
        replaced = symbols("-D", "--defined-only", path) & isal | symbols("--defined-only", path) & called
        assert not replaced, (path, replaced)


@promise
def the_library_shares_no_name_with_its_host_but_those_of_the_c_library():
    if SANITIZER:
        raise Skip("programs with sanitizers use the system's libraries")
    for path in (f"{BUILD}/libskua.so.1", f"{BUILD}/libskua-isal.so.2"):
        names = run("nm", "-D", "--format=just-symbols", path).stdout.decode().split()
        assert not [name for name in names if not re.match(r"skua_|SKUA_|_ITM_|__gmon_start__|.*@GLIBC_", name)], path


@promise
def an_empty_local_cluster_takes_less_than_200_mb():
    if os.statvfs(tempfile.gettempdir()).f_bavail * os.statvfs(tempfile.gettempdir()).f_frsize < 8 << 30:
        raise Skip("on a disk with little room, the servers set some aside")
    with Cluster(up=False) as c:
        c.cluster("up", timeout=90)
        c.wait_for_level()
        used = run("du", "-sB1", c.dir, check=False).stdout.split()[0]     # Files come and go meanwhile.
        assert int(used) < 200e6, run("du", "-hd2", c.dir, check=False).stdout.decode()


@promise
def the_examples_of_the_manual_run_as_they_are_printed():
    require_python()
    with Cluster(disks=3, shards=2) as c:
        c.wait_for_level()
        run(f"{ROOT}/tools/package/install.sh", BUILD, f"{c.scratch}/installed")
        env = c.env | PYTHON_ENV | {"PKG_CONFIG_PATH": f"{c.scratch}/installed/lib/pkgconfig"}
        (source,) = examples("c")
        with open(f"{c.scratch}/hello.c", "w", encoding="utf-8") as f:
            f.write(source)
        command = re.search(r"cc hello\.c .*", "".join(examples("sh")))[0]
        assert run("sh", "-ec", command, cwd=c.scratch, env=env).stdout == b"Hello world\n"
        assert len(examples("python")) == 3
        for example in examples("python"):
            # A comment after print() is what it prints. The entry point of an installed package does the import.
            said = run(sys.executable, "-c", f"__import__('skuafs')\n{example}", env=env).stdout.decode()
            assert said.splitlines() == re.findall(r"print\(.*\) +# (.*)", example) != [], said


main()
