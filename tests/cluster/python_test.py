#!/usr/bin/env python3
"""The Python package: fsspec's suite, pandas, pyarrow and Dask; errors, fork, pickle, threads and Ctrl-C."""
import atexit
import concurrent.futures
import contextlib
import errno
import functools
import io
import multiprocessing
import os
import pickle
import random
import re
import shutil
import signal
import subprocess
import sys
import threading
import time

from programs import PYTHON_ENV, import_skuafs

from harness import ROOT, Cluster, limit, main, promise, run, wait_for, within

DATA = random.Random(1).randbytes(3_000_000)


@functools.cache
def cluster():
    import_skuafs()
    c = Cluster(disks=3, shards=2)
    atexit.register(c.close)
    os.environ["SKUA_CONFIG"] = c.env["SKUA_CONFIG"]
    c.wait_for_level()
    return c


def connect(**options):
    cluster()
    return import_skuafs().SkuaFileSystem(skip_instance_cache=True, **options)


@contextlib.contextmanager
def raises(kind, text=""):
    try:
        yield
    except kind as e:
        assert text in str(e), e
    else:
        raise AssertionError(f"{kind.__name__} was not raised")


@contextlib.contextmanager
def stopped(*names):
    pids = [cluster().pid(name) for name in names]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


@promise
def it_passes_the_suite_of_fsspec():
    c = cluster()
    said = run(sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"--basetemp={c.scratch}/pytest",
               f"{ROOT}/tests/cluster/fsspec_suite.py", env=c.env | PYTHON_ENV, timeout=300).stdout.decode()
    assert int(re.search(r"(\d+) passed", said)[1]) > 100 and "skipped" not in said, said


@promise
def pandas_pyarrow_and_dask_read_and_write_without_a_mount():
    fs = connect()
    import dask.dataframe
    import pandas
    import pyarrow.dataset
    table = pandas.DataFrame({"n": range(50_000), "part": [n % 5 for n in range(50_000)]})
    table.to_parquet("skua://tables/one.parquet")
    table.to_csv("skua:///tables/one.csv.gz", index=False)
    assert pandas.read_parquet("skua://tables/one.parquet").equals(table) and pandas.read_csv("skua://tables/one.csv.gz").equals(table)
    assert cluster().skua("cat", "/tables/one.parquet").stdout.startswith(b"PAR1")
    pyarrow.dataset.write_dataset(pyarrow.table(table), "/tables/set", format="parquet", partitioning=["part"], partitioning_flavor="hive",
                                  filesystem=fs)
    assert pyarrow.dataset.dataset("/tables/set", partitioning="hive", filesystem=fs).count_rows(pyarrow.dataset.field("part") == 2) == 10_000
    assert len(pandas.read_parquet("skua://tables/set")) == 50_000
    dask.dataframe.from_pandas(table, npartitions=4).to_parquet("skua://tables/dask")
    assert dask.dataframe.read_parquet("skua://tables/dask").n.sum().compute() == table.n.sum()


@promise
def no_library_takes_an_open_file_for_a_local_one():
    run(sys.executable, f"{ROOT}/tests/cluster/file_objects.py", env=cluster().env | PYTHON_ENV)


@promise
def pyarrow_reads_a_data_set_under_the_name_that_wrote_it():
    fs = connect()
    import pyarrow.dataset
    for name in ("spelt/a", "spelt/b/", "/spelt/c", "skua://spelt/d"):
        pyarrow.dataset.write_dataset(pyarrow.table({"n": [1, 2], "m": [3, 4]}), name, format="parquet", partitioning=["n"], filesystem=fs)
        assert pyarrow.dataset.dataset(name, filesystem=fs).count_rows() == 2
    assert fs.find("spelt/a")[0] == fs.glob("spelt/a/*/*")[0] == "/spelt/a/1/part-0.parquet"


@promise
def a_listing_gives_paths_that_also_have_the_details_that_duckdb_expects():
    fs = connect()
    fs.pipe({"/listed/d/f": b"", "/listed/f": b"abc"})
    fs.symlink("f", "/listed/link")
    for path in ("/listed", "/listed/f", "/listed/link"):
        listed, details = fs.ls(path), fs.ls(path, detail=True)
        assert [{key: one[key] for key in info} for one, info in zip(listed, details)] == details
        assert listed == fs.ls(path, detail=False) == [info["name"] for info in details]
    (one,) = fs.ls("/listed/f")
    assert (one[1:3], one.get("size"), one.get("colour"), type(pickle.loads(pickle.dumps(one)))) == ("li", 3, None, str)


@promise
def mv_ends_with_the_same_files_as_in_memory():
    fs = connect()
    import fsspec
    for n, (source, target) in enumerate((("a/", "new/"), ("a/", "new"), ("a", "new/"), ("a", "new"), ("a/", "b/"), ("a/", "b"), ("a", "b"),
                                          ("a/", "a/"), ("a/d/", ""), ("a/*.csv", "new"), ("a/*.csv", "b"), ("a/x.csv", "new/"))):
        results, top = [], f"/moved/{n}/"
        for system in (fs, fsspec.filesystem("memory")):
            system.pipe({top + name: name.encode() for name in ("a/x.csv", "a/d/y", "b/x.csv", "b/d/z")})
            system.mv(top + source, top + target, recursive=True)
            results.append((system.cat(system.find(top)), system.exists(top + source)))
        assert results[0] == results[1], (source, target, results)
    fs.pipe(kept := {"/moved/a/b/x": b"1", "/moved/a/b/b/x": b"2"})
    for source, target in (("/moved/a/b/", "/moved/a/"), ("/moved/a/", "/moved/a/b/")):
        with raises(OSError, "part of itself"):
            fs.mv(source, target)
    assert fs.cat("/moved/a", recursive=True) == kept


@promise
def du_counts_links_that_lead_nowhere():
    fs = connect()
    fs.pipe("/used/f", b"12345")
    fs.symlink("loop", "/used/loop")
    fs.symlink("no", "/used/dangling")
    assert fs.du("/used", total=False) == {"/used/f": 5, "/used/loop": 4, "/used/dangling": 2} and fs.du("used/f") == 5


@promise
def a_file_behaves_like_one_in_memory():
    fs, model, dice = connect(), io.BytesIO(), random.Random(2)
    with fs.open("/model", "w+b") as f:
        for _ in range(400):
            at, size = dice.randrange(200_000), dice.choice((1, 100, 70_000))
            step = dice.choice((("seek", at), ("read", size), ("write", DATA[at:at + size]), ("readline",), ("tell",), ("seek", 0, 2)))
            assert getattr(f, step[0])(*step[1:]) == getattr(model, step[0])(*step[1:]), step[0]
    assert fs.cat("/model") == model.getvalue() == cluster().skua("cat", "/model").stdout
    for text in ("ä\n", "b\n"):
        with fs.open("/lines", "a", encoding="utf-8") as f:
            f.write(text)
    assert list(fs.open("/lines", "r", encoding="utf-8")) == ["ä\n", "b\n"]
    with fs.open("/model") as f:
        assert f.read(1 << 50) == model.getvalue()


@promise
def many_files_and_ranges_are_read_at_once():
    fs = connect()
    files = {f"/many/{n % 3}/{n} \udcff": DATA[n:n + n * 1000] for n in range(100)}
    fs.pipe(files)
    assert fs.cat(list(files)) == fs.cat("/many", recursive=True) == fs.cat("/many/*/*") == files
    bounds = [(start, end) for start in (None, 0, 5, -7, 10**30) for end in (None, 0, 3, 70_000, -2, -10**30)]
    path = "/many/0/99 \udcff"
    assert fs.cat_ranges([path] * len(bounds), *zip(*bounds)) == [files[path][a:b] for a, b in bounds] == [fs.cat_file(path, *b) for b in bounds]
    import numpy
    assert fs.cat_ranges((path, path), numpy.array([20, 1], "u8"), numpy.array([10, 3], "u8")) == [b"", files[path][1:3]]
    assert fs.cat((path,)) == fs.cat([path, "/many/gone"], on_error="omit") == {path: files[path]}
    assert isinstance(fs.cat([path, "/many/gone"], on_error="return")["/many/gone"], FileNotFoundError)
    with raises(FileNotFoundError, "/many/gone"):
        fs.cat([path, "/many/gone"])


@promise
def a_batch_gives_one_version_of_a_file_that_is_being_rewritten():
    fs, other = connect(), connect(timeout=200)       # The other one has a connection of its own.
    versions = [b"a" * 30_000_000, b"b" * 30_000_000, b"c" * 700]
    library, blank_bytes = import_skuafs()._library, import_skuafs()._library.blank_bytes
    for later in versions[1:]:
        for looks in (False, True):
            def rewrite_once(size, later=later, looks=looks):
                library.blank_bytes = blank_bytes
                other.pipe("/rewritten", later)
                assert not looks or fs.size("/rewritten") == len(later)      # It tells the connection of the change.
                return blank_bytes(size)
            fs.pipe("/rewritten", versions[0])
            library.blank_bytes = rewrite_once
            whole, *footers = fs.cat_ranges(["/rewritten"] * 2000, [0] + [-8] * 1999, [None] + [-1] * 1999)
            assert whole in (versions[0], later) and set(footers) == {whole[-8:-1]}, (len(whole), set(whole), set(footers))
    stat = fs._stat_if_there

    def stat_and_rewrite(path):     # A negative end needs the size, and the file changes between that call and the batch.
        fs._stat_if_there, found = stat, stat(path)
        other.pipe(path, b"a longer one" * 100)
        return found
    fs._stat_if_there = stat_and_rewrite
    assert fs.cat_file("/rewritten", 0, -1) == (b"a longer one" * 100)[:-1]


@promise
def a_batch_needs_no_second_copy_of_its_bytes():
    c = cluster()
    c.skua("put", "/copies", input=DATA)
    script = """if True:
        import resource, skuafs
        fs = skuafs.SkuaFileSystem()
        with fs.open("/copies", "r+b") as f:
            f.truncate(300 << 20)
        (data,) = fs.cat(["/copies"]).values()
        print(len(data) >> 20, next(line.split()[1] for line in open("/proc/self/status") if line.startswith("VmHWM")))
        del data
        with fs.open("/copies", "r+b") as f:
            f.truncate(1 << 50)
        resource.setrlimit(resource.RLIMIT_AS, (8 << 30, 8 << 30))
        try:
            fs.cat(["/copies"])
        except MemoryError:
            print(sum(map(len, fs.cat_ranges(["/copies"] * 2, [-3, 1], [1 << 50, 5 - (1 << 50)]))))"""
    mib, peak_kib, afterwards = map(int, run(sys.executable, "-c", script, env=c.env | PYTHON_ENV).stdout.split())
    assert (mib, afterwards) == (300, 7) and peak_kib < 450 << 10, peak_kib


@promise
def a_read_at_some_place_is_one_request_so_that_nothing_is_read_ahead():
    fs, sizes = connect(), []
    fs.pipe("/places", DATA)
    for mode in ("rb", "r+b"):
        with fs.open("/places", mode) as f:
            f.raw.call = lambda name, *rest, call=f.raw.call: (name == "read" and sizes.append(rest[1]), call(name, *rest))[1]
            f.seek(1_000_001)
            assert f.read(100_000) == DATA[1_000_001:1_100_001] and f.tell() == 1_100_001
    assert sizes == [100_000] * 2, sizes


@promise
def threads_that_share_a_file_get_each_byte_once():
    fs, parts = connect(), []
    fs.pipe("/shared", b"".join(records := [b"%07d\n" % n for n in range(400_000)]))
    with fs.open("/shared") as f:
        def read(step):
            while part := step():
                parts.append(part)
                time.sleep(0.0001)      # It lets the others run.
        threads = [threading.Thread(target=read, args=(functools.partial(f.read, size),)) for size in (1000, 40_000) * 2]
        for step in ("start", "join"):
            for one in threads:
                getattr(one, step)()
        assert b"".join(sorted(parts)) == b"".join(records) and f.tell() == 3_200_000


@promise
def the_caches_of_fsspec_work():
    fs = connect()
    import fsspec.parquet
    import pandas
    fs.pipe("/cached/f", DATA)
    for kind in ("blockcache", "filecache", "simplecache"):
        for at in (2_000_000, 5):
            with fsspec.open(f"{kind}::skua://cached/f", **{kind: {"cache_storage": f"{cluster().scratch}/{kind}"}}) as f:
                assert f.seek(at) == at and f.read(70_000) == DATA[at:at + 70_000]
    with fs.open("/cached/f", cache_type="blockcache", block_size=4096) as f:
        assert f.read(10) == DATA[:10] and f.cache.miss_count == 1
        with pickle.loads(pickle.dumps(f)) as again:
            assert again.read() == DATA[10:]
    with fs.open("/cached/f", cache_type="background", block_size=65536) as f:     # It fetches on two threads.
        for at in random.Random(3).sample(range(len(DATA)), 300):
            assert f.seek(at) == at and f.read(100_000) == DATA[at:at + 100_000]
        fs.rm("/cached/f")
        fs.pipe("/cached/f", DATA)
        with raises(OSError, "replaced"):
            pickle.loads(pickle.dumps(f))
    pandas.DataFrame({"a": range(1000), "b": range(1000)}).to_parquet("skua://cached/t.parquet")
    with fsspec.parquet.open_parquet_file("skua://cached/t.parquet", columns=["b"]) as f:
        assert pandas.read_parquet(f, columns=["b"]).b.sum() == 499_500


@promise
def errors_are_the_usual_ones_and_lose_nothing():
    fs = connect()
    fs.pipe("/errors/f", b"kept")
    for kind, call, *arguments in (
            (FileNotFoundError, fs.cat, "/errors/gone"), (IsADirectoryError, fs.cat, "/errors"), (NotADirectoryError, fs.info, "/errors/f/g"),
            (FileExistsError, fs.open, "/errors/f", "xb"), (FileExistsError, fs.makedirs, "/errors/f", True), (IsADirectoryError, fs.rm, "/errors"),
            (OSError, fs.rmdir, "/errors"), (OSError, fs.cp, "/errors/f", "/errors/f"), (TypeError, fs.pipe_file, "/errors/f", "text"),
            (ValueError, fs.rm_file, "/errors/f\0g"), (ValueError, fs.open, "/errors/f", "rwb"),
            (FileNotFoundError, fs.rm, "", True), (OSError, fs.rm, "/errors/.", True), (FileNotFoundError, connect(auto_mkdir=False).touch, "/errors/a/b")):
        with raises(kind):
            call(*arguments)
    assert fs.cat("/errors/f") == b"kept"
    fs.pipe({"/errors/a[1]": memoryview(b"abcd")[::2], "/errors/a1": b"stays"})
    assert fs.cat(fs.ls("/errors")) == {"/errors/a[1]": b"ac", "/errors/a1": b"stays", "/errors/f": b"kept"}
    fs.mv(["/errors/a[1]"], "/errors/moved")
    assert fs.cat("/errors/moved") == b"ac" and fs.cat("/errors/a1") == b"stays"
    fs.pipe(twins := {"/errors/1/data": b"1", "/errors/2/data": b"2"})
    with raises(FileExistsError, "2 files"):
        fs.mv("/errors/*/data", "/errors/")
    assert fs.cat(list(twins)) == twins
    with raises(FileNotFoundError, "/nowhere.conf"):
        connect(config="/nowhere.conf")
    with raises(TypeError, "confg"):
        connect(confg="skua.conf")
    with fs.open("/errors/f") as holder, fs.open("/errors/f") as other, raises(BlockingIOError):
        holder.lock()
        other.lock(wait=False)


@promise
def removing_and_moving_a_link_leaves_its_target_alone():
    fs = connect()
    fs.pipe({"/links/target/f": b"f", "/links/tree/[a]": b"a"})
    for name in ("/links/tree/inside", "/links/outside"):
        fs.symlink("/links/target", name)
    fs.mv("/links/tree", "/links/new/tree")
    assert fs.find("/links/new") == ["/links/new/tree/[a]", "/links/new/tree/inside"]
    fs.rm(["/links/new", "/links/outside"], recursive=True)
    assert fs.find("/links") == ["/links/target/f"]


@promise
def a_transaction_shows_its_files_only_when_it_succeeds():
    fs = connect()
    fs.pipe("/together/a", b"old")
    with raises(KeyError), fs.transaction:
        fs.pipe("/together/a", b"new")
        raise KeyError
    assert fs.cat("/together", recursive=True) == {"/together/a": b"old"}
    with fs.transaction:
        fs.pipe({"/together/a": b"new", "/together/b": b"b"})
        assert fs.cat("/together/a") == b"old"
    assert fs.cat("/together", recursive=True) == {"/together/a": b"new", "/together/b": b"b"}


@promise
def a_transaction_concerns_only_its_own_thread_and_hides_its_drafts():
    fs = connect()
    with raises(KeyError), fs.transaction:
        fs.pipe("/own/draft", b"x")
        for worker in (threading.Thread(target=fs.touch, args=("/own/thread",)),
                       multiprocessing.get_context("fork").Process(target=fs.touch, args=("/own/child",))):
            worker.start()
            worker.join()
        assert fs.glob("/own/*") == fs.find("/own") == fs.ls("/own") == ["/own/child", "/own/thread"]
        raise KeyError
    try:
        with fs.transaction:
            fs.pipe("/own/parent", b"x")
            if (child := os.fork()) == 0:
                raise SystemExit
            os.waitpid(child, 0)
    finally:
        if child == 0:
            os._exit(0)
    assert cluster().skua("ls", "-a", "/own").stdout.split() == [b"child", b"parent", b"thread"]


@promise
def a_transaction_includes_inner_blocks_and_unclosed_files():
    fs = connect()
    with fs.transaction:
        fs.pipe("/inner/before", b"1")
        with fs.transaction:
            fs.pipe("/inner/inside", b"2")
        with raises(KeyError), fs.transaction:
            fs.pipe("/inner/failed", b"3")
            raise KeyError
        unclosed = fs.open("/inner/text.gz", "w", compression="infer")
        unclosed.write("4")
        assert fs.ls("/inner") == []
    assert cluster().skua("ls", "-a", "/inner").stdout.split() == [b"before", b"inside", b"text.gz"]
    assert fs.read_text("/inner/text.gz", compression="gzip") == "4"


@promise
def a_transaction_keeps_a_private_file_private():
    fs = connect()
    fs.pipe("/private/f", b"old")
    fs.chmod("/private/f", 0o600)
    fs.setxattr("/private/f", "user.a", b"1")
    cluster().skua("chown", "1001:1002", "/private/f")
    with fs.transaction:
        fs.pipe("/private/f", b"new")
    assert fs.cat("/private/f") == b"new" and fs.getxattr("/private/f", "user.a") == b"1"
    assert cluster().skua("ls", "-l", "/private/f").stdout.startswith(b"-rw-------")
    info = fs.info("/private/f")
    assert (info["uid"], info["gid"]) == (1001, 1002), info


@promise
def a_failed_write_raises_its_cause_through_any_layers():
    fs = connect()
    fs.mkdir("/limited")
    cluster().skua("policy", "set", "/limited", "quota=100K")

    def is_refused():
        try:
            fs.pipe("/limited/probe", DATA[:200_000])
        except OSError as e:
            return e.errno == errno.EDQUOT
        fs.rm("/limited/probe")
    wait_for(is_refused, what="the quota")
    cause = f"[Errno {errno.EDQUOT}]"
    for compression, mode in [(one, "wb") for one in ("gzip", "bz2", "xz", "zip")] + [("gzip", "w"), ("gzip", "ab"), (None, "w"), (None, "ab")]:
        with raises(OSError, cause), fs.open(f"/limited/{compression}-{mode}", mode, compression=compression) as f:
            f.write(DATA[:200_000] if "b" in mode else DATA[:200_000].hex())
    for catching in (contextlib.nullcontext(), contextlib.suppress(OSError)):
        with raises(OSError, cause), fs.transaction:
            fs.pipe("/unlimited", b"x")
            with catching:
                fs.pipe("/limited/draft", DATA[:200_000])
        assert not fs.exists("/unlimited")
    fs.pipe("/unlimited", b"kept")
    with raises(ValueError):
        fs.open("/unlimited", "wb", compression="gzap")
    assert fs.cat("/unlimited") == b"kept"


@promise
def attributes_versions_and_snapshots_are_those_of_the_command_line():
    fs = connect()
    fs.pipe("/past/f", b"one")
    fs.setxattr("/past/f", "user.colour", b"red")
    assert fs.listxattr("/past/f") == ["user.colour"] and fs.getxattr("/past/f", "user.colour") == b"red"
    fs.create_snapshot("/", "v1")
    cluster().skua("put", "/past/f", input=b"second")
    assert [one.name for one in fs.snapshots()] == ["v1"] and fs.cat(["/past/.snapshots/v1/f", "/past/f"]) == {
        "/past/.snapshots/v1/f": b"one", "/past/f": b"second"}
    assert fs.ls("/past/.snapshots/v1") == ["/past/.snapshots/v1/f"]
    assert fs.ukey("/past/.snapshots/v1/f") == connect(timeout=201).ukey("/past/.snapshots/v1/f")     # another connection
    (version,) = fs.versions("/past/f")
    fs.undelete("/past/f", version.number)
    assert version.size == 3 and cluster().skua("cat", "/past/f").stdout == b"one"
    fs.delete_snapshot("/", "v1")


@promise
def forked_children_use_the_parents_file_system_and_its_open_files():
    fs = connect()
    fs.pipe("/forked/f", DATA)
    fs.create_snapshot("/", "forked")
    with fs.open("/forked/f") as reader, fs.open("/forked/.snapshots/forked/f") as fixed, fs.open("/forked/unfinished", "wb") as writer:
        assert reader.read(10) == DATA[:10]
        writer.write(b"once")

        def child(n):
            assert reader.read() == DATA[10:] and fixed.read() == DATA
            fs.pipe(f"/forked/{n}", b"%d" % n)
            with raises(OSError, f"[Errno {errno.EBADF}]"):
                writer.flush()
        children = [multiprocessing.get_context("fork").Process(target=child, args=(n,)) for n in range(3)]
        for step in ("start", "join"):
            for one in children:
                getattr(one, step)()
        assert [one.exitcode for one in children] == [0] * 3 and reader.read() == DATA[10:]
    assert fs.cat("/forked/2") == b"2" and fs.cat("/forked/unfinished") == b"once"
    fs.delete_snapshot("/", "forked")


@promise
def a_child_that_cannot_connect_does_not_take_files_for_missing():
    c = cluster()
    shutil.copy(f"{c.dir}/local.key", key := f"{c.scratch}/passing.key")
    script = """if True:
        import errno, os, skuafs
        fs = skuafs.SkuaFileSystem()
        os.remove(os.environ["SKUA_KEY"])
        if os.fork() == 0:
            try:
                fs.exists("/")
            except OSError as e:
                print(errno.errorcode[e.errno], flush=True)
            os._exit(0)
        os.wait()"""
    assert run(sys.executable, "-c", script, env=c.env | PYTHON_ENV | {"SKUA_KEY": key}).stdout == b"ENOTCONN\n"


@promise
def a_program_that_just_ends_keeps_its_writes_and_delays_nobody():
    c = cluster()
    script = """if True:
        import concurrent.futures, contextlib, os, skuafs
        def write(n):
            skuafs.SkuaFileSystem().pipe(f"/ended/a/b/{n}", b"x")
        with concurrent.futures.ThreadPoolExecutor(16) as threads:
            list(threads.map(write, range(64)))
        def name_of(thread):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):    # A thread that was joined may still be ending.
                return open(f"/proc/self/task/{thread}/comm").read()
        print(sum(name_of(one) == "skua\\n" for one in os.listdir("/proc/self/task")))
        unclosed = skuafs.SkuaFileSystem().open("/ended/a/b/unclosed", "wb")
        unclosed.write(bytes(20_000_000))"""
    done = run(sys.executable, "-c", script, env=c.env | PYTHON_ENV)
    assert (done.stdout, done.stderr) == (b"1\n", b""), done      # All threads share one connection.
    assert len(c.skua("ls", "/ended/a/b", timeout=20).stdout.split()) == 65
    assert c.skua("cat", "/ended/a/b/unclosed").stdout == bytes(20_000_000)


@promise
def the_interpreter_does_not_end_under_a_thread_that_closes_its_file_late_as_pyarrow_does():
    connect().pipe("/late", b"x")
    script = """if True:
        import atexit, time
        atexit.register(lambda: print(f.closed or time.monotonic() - ended >= 1))     # It runs after the handlers of skuafs.
        import skuafs, threading
        f, has_read = skuafs.SkuaFileSystem().open("/late"), threading.Event()
        threading.Thread(target=lambda: (f.read(), has_read.set(), time.sleep(0.2), f.close()), daemon=True).start()
        has_read.wait()
        ended = time.monotonic()"""
    assert run(sys.executable, "-c", script, env=cluster().env | PYTHON_ENV).stdout == b"True\n"


@promise
def daemon_threads_that_read_do_not_abort_the_exit():
    connect().pipe("/prefetched", b"x")
    script = """if True:
        import skuafs, threading, time
        class Last:
            def __del__(self, sleep=time.sleep):    # The threads get their answers while the interpreter ends.
                sleep(0.2)
        fs, last, busy = skuafs.SkuaFileSystem(), Last(), threading.Semaphore(0)
        code = "while True: fs.cat_ranges(['/prefetched'] * 200, 0, 1); busy.release()"
        for _ in range(8):
            threading.Thread(target=exec, args=(code, {"fs": fs, "busy": busy}), daemon=True).start()
        for _ in range(16):
            busy.acquire()"""
    assert run(sys.executable, "-c", script, env=cluster().env | PYTHON_ENV).stderr == b""


@promise
def an_interrupted_append_is_not_repeated():
    fs = connect()
    f = fs.open("/appended", "ab")
    f.write(b"once")
    call = f.raw.call

    def interrupted_afterwards(*arguments):
        call(*arguments)
        f.raw.call = call
        raise KeyboardInterrupt
    f.raw.call = interrupted_afterwards
    with raises(KeyboardInterrupt):
        f.flush()
    with raises(OSError, "earlier append"):
        f.close()
    with fs.open("/appended", "a+b") as f:
        f.write(b"!")
        f.flush()
        assert f.tell() == 5 and f.seek(0) == 0 and f.read() == b"once!"


@promise
def another_process_uses_a_pickled_file_system_and_file():
    fs = connect(config=cluster().env["SKUA_CONFIG"])
    fs.pipe("/pickled", b"0123456789")
    with fs.open("/pickled") as f:
        f.read(4)
        script = "import pickle, sys; fs, f = pickle.load(sys.stdin.buffer); print(fs.size('/pickled'), f.read())"
        assert run(sys.executable, "-c", script, input=pickle.dumps((fs, f)), env=PYTHON_ENV).stdout == b"10 b'456789'\n"
        cluster().skua("put", "/pickled", input=b"another file")
        with raises(OSError, "replaced"):
            pickle.loads(pickle.dumps(f))
    with fs.open("/pickled", "ab") as f, raises(TypeError):
        pickle.dumps(f)


@promise
def other_threads_run_while_one_waits_and_a_timeout_is_no_missing_file():
    patient, hasty, found = connect(), connect(timeout=1), []
    patient.touch("/waited")
    with stopped("shard-0"):
        waiting = threading.Thread(target=lambda: found.append(patient.exists("/waited")))
        waiting.start()
        for call in (hasty.exists, hasty.find):
            with raises(TimeoutError):
                call("/waited")
        with raises(TimeoutError), within(10, "a batch without servers"):
            hasty.cat([f"/waited-{n}" for n in range(20_000)], on_error="omit")
        assert waiting.is_alive()
    waiting.join()
    assert found == [True] and hasty.exists("/waited")


@promise
def missing_disks_are_decoded_awaited_or_reported_and_the_first_read_after_their_return_works():
    import_skuafs()
    with Cluster(disks=6, shards=1) as c:
        fs = connect(config=c.env["SKUA_CONFIG"], timeout=7)     # longer than the command line waits
        c.skua("put", "/f", input=DATA)
        names = [f"blocks-{n}" for n in range(6)]
        for name in names[:2]:
            c.kill(name)
        assert connect(config=c.env["SKUA_CONFIG"]).cat("/f") == DATA
        for name in names[2:]:
            c.kill(name)
        patient = connect(config=c.env["SKUA_CONFIG"])
        with concurrent.futures.ThreadPoolExecutor() as threads:
            read, written = threads.submit(patient.cat, "/f"), threads.submit(patient.pipe, "/g", DATA)
            try:
                with raises(OSError):
                    fs.cat(["/f"], on_error="omit")
            finally:
                c.cluster("start", *names)
            assert read.result() == DATA and written.result() is None
        time.sleep(1)       # For so long, a client trusts what it has last heard.
        assert c.skua("cat", "/f").stdout == DATA == fs.cat("/f")


@promise
def ctrl_c_ends_any_wait_and_other_signals_do_not():
    """The interrupted calls have only looked their paths up, so they must change nothing when the servers are back."""
    c = cluster()
    connect().pipe("/interrupted", DATA)
    script = """if True:
        import signal, skuafs, sys
        signal.signal(signal.SIGUSR1, lambda *_: print("handled", flush=True))
        fs = skuafs.SkuaFileSystem()
        f = fs.open("/interrupted")
        print("ready", flush=True)
        sys.stdin.readline()
        for call in (f.read, lambda: fs.cat(["/interrupted"]), lambda: fs.open("/interrupted", "wb"), lambda: fs.rm_file("/interrupted")):
            try:
                print("calling", flush=True)
                call()
            except KeyboardInterrupt:
                print("interrupted", flush=True)
        sys.stdin.readline()
        print(len(f.read()), flush=True)"""
    with subprocess.Popen([sys.executable, "-c", script], env=c.env | PYTHON_ENV, stdin=-1, stdout=-1, bufsize=0) as python:
        watchdog = threading.Timer(limit(60), python.kill)
        watchdog.start()
        try:
            assert python.stdout.readline() == b"ready\n"
            with stopped("shard-0", "blocks-0", "blocks-1", "blocks-2"):
                python.stdin.write(b"\n")
                for _ in range(4):
                    assert python.stdout.readline() == b"calling\n"
                    wait_for(lambda: re.search(r"\) S ", run("cat", f"/proc/{python.pid}/stat").stdout.decode()), what="the wait")
                    for number, answer in ((signal.SIGUSR1, b"handled\n"), (signal.SIGINT, b"interrupted\n")):
                        time.sleep(0.06)
                        with within(1, "the signal"):
                            python.send_signal(number)
                            assert python.stdout.readline() == answer
            assert python.communicate(b"\n")[0] == b"%d\n" % len(DATA) and python.returncode == 0
            assert c.skua("cat", "/interrupted").stdout == DATA
        finally:
            watchdog.cancel()
            python.kill()


@promise
def one_ctrl_c_ends_a_loop_that_writes_while_the_servers_are_away():
    c = cluster()
    start = """if True:
        import signal, skuafs
        fs, data = skuafs.SkuaFileSystem(), bytes(300_000)
        def write(*files, data=data):
            print(flush=True)
            input()
            signal.signal(signal.SIGALRM, signal.default_int_handler)
            signal.setitimer(signal.ITIMER_REAL, 0.5)
            while True:
                for f in files:
                    f.write(data)
                files[0].sync() if hasattr(files[0], "sync") else signal.pause()\n"""
    loops = ('with fs.open("/ctrl-c/a", "wb") as a, fs.open("/ctrl-c/b", "ab") as b: write(a, b)',
             'with fs.open("/ctrl-c/text", "w", compression="gzip") as f: write(f, data="text")',
             'with fs.transaction, fs.open("/ctrl-c/draft", "wb") as f: write(f)',
             'write(fs.open("/ctrl-c/unclosed", "wb"), fs.open("/ctrl-c/too", "wb"))')
    with contextlib.ExitStack() as stack:
        programs = [stack.enter_context(subprocess.Popen([sys.executable, "-c", start + loop], env=c.env | PYTHON_ENV, stdin=-1, stdout=-1, stderr=-1))
                    for loop in loops]
        for python in programs:
            stack.callback(python.kill)
            assert python.stdout.readline() == b"\n"
        with stopped("shard-0", "blocks-0", "blocks-1", "blocks-2"):
            for python in programs:
                os.write(python.stdin.fileno(), b"\n")
            for python in programs:
                said = python.communicate(timeout=limit(10))[1]
                assert python.returncode == -signal.SIGINT and b"may be lost" in said, said
    fs = connect()
    with raises(KeyboardInterrupt), fs.open("/ctrl-c/log", "w") as f:     # Servers that answer get everything.
        f.write("kept")
        raise KeyboardInterrupt
    assert fs.cat("/ctrl-c/log") == b"kept"


@promise
def a_batch_loses_no_ctrl_c_while_it_makes_its_bytes():
    connect().pipe("/busy", b"x")
    script = """if True:
        import signal, skuafs
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        fs, interrupted = skuafs.SkuaFileSystem(), 0
        for n in range(1, 41):     # Some of the signals come while the library asks Python for memory.
            try:
                signal.setitimer(signal.ITIMER_REAL, n / 1000)
                while True:
                    assert fs.cat_ranges(["/busy"] * 1000, 0, 1) == [b"x"] * 1000
            except KeyboardInterrupt:
                interrupted += 1
        print(interrupted)"""
    done = run(sys.executable, "-c", script, env=cluster().env | PYTHON_ENV)
    assert (done.stdout, done.stderr) == (b"40\n", b""), done


main(together=True)
