#!/usr/bin/env python3
"""`skua undelete` restores the version or the moment that was meant, and nothing else."""
import atexit, functools, json, os, sys, time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", "../cluster", ".")]
from harness import Cluster, main, promise, run, wait_for


@functools.cache
def shared():
    c = Cluster(disks=3, shards=3)
    atexit.register(c.close)
    c.wait_for_level()
    return c


@functools.cache
def mount(option="durable=close"):
    return shared().another_mount(option)


def skua(*args, **more):
    return shared().skua(*args, **more).stdout


def shell(script, cwd):
    run("sh", "-ec", script, cwd=cwd)


def names(path):
    return sorted(line[len(path) + 1:] for line in skua("find", path).decode().splitlines()[1:])


def refused(code, *args):
    done = shared().skua(*args, check=False)
    assert done.returncode == code, (args, done)
    return done.stderr.decode()


@promise
def an_earlier_content_is_copied_and_the_file_stays():
    skua("mkdir", "/content", "/content-other")
    for size in (3, 20_000, 300_000):
        old, path = os.urandom(size), f"/content/{size}"
        for data in (old, b"new"):
            with open(os.open(mount() + path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as f:
                f.write(data)
                f.flush()
                os.fsync(f.fileno())
        copy = f"/content-other/{size}"
        skua("undelete", "--number", 1, "--to", copy, path)
        assert (skua("cat", copy), skua("cat", path)) == (old, b"new")
        assert json.loads(skua("ls", "--json", copy))[0]["mode"] & 0o777 == 0o600
    assert "free" in refused(1, "undelete", "--number", 1, "--to", copy, path)
    skua("rm", path)
    skua("undelete", "--number", 2, path)
    assert skua("cat", path) == old, "the content of a removed file gets its name, too"


@promise
def a_numbered_version_replaces_the_file_which_becomes_a_version():
    skua("mkdir", "/put", "/put-other")
    for text in (b"1", b"2", b"3"):
        skua("put", "/put/f", input=text)
    assert "--number" in refused(1, "undelete", "/put/f")
    skua("undelete", "--number", 2, "/put/f")
    assert skua("cat", "/put/f") == b"1" and names("/put") == ["f"]
    skua("undelete", "--number", 1, "--to", "/put-other/f", "/put/f")
    assert (skua("cat", "/put/f"), skua("cat", "/put-other/f")) == (b"1", b"3")
    until = json.loads(skua("versions", "--json", "/put/f"))[0]["until_ns"]
    skua("undelete", "--at", f"@{until // 10**9}.{until % 10**9:09}", "/put/f")
    assert skua("cat", "/put/f") == b"2"
    skua("ln", "-s", "f", "/put/link")
    skua("rm", "/put/link")
    skua("undelete", "--to", "/put-other/link", "/put/link")
    assert skua("cat", "/put-other/link") == b"3"


def newest_end(path):
    """A nanosecond before the newest past version of the path ended, for --at."""
    until = json.loads(skua("versions", "--json", path))[0]["until_ns"] - 1
    return f"@{until // 10**9}.{until % 10**9:09}"


@promise
def a_time_means_the_same_version_after_other_restores():
    def rewrite(path, text):
        shell(f"printf {text} > .{path}; sync .{path}", mount())

    for path, write in (("/at-put", lambda path, text: skua("put", path, input=text.encode())), ("/at-rewritten", rewrite)):
        write(path, "1")
        times = {}
        for old, new in ("12", "23"):
            times[old] = f"@{time.time():.6f}"
            write(path, new)
        for text in "11221":
            skua("undelete", "--at", times[text], path)
            assert skua("cat", path) == text.encode(), (path, text)
        assert "no past version of that time" in refused(1, "undelete", "--at", "2020-01-01", path)


@promise
def a_chosen_moment_does_not_bind_a_later_undelete():
    shell("mkdir bound; cd bound; echo > early; echo > mark; unlink mark; echo > late", mount())
    moment = newest_end("/bound/mark")
    skua("rm", "-r", "/bound")
    assert "no past version of that time" in refused(1, "undelete", "-r", "--at", "2020-01-01", "/bound")
    skua("undelete", "-r", "--at", moment, "/bound")
    assert names("/bound") == ["early", "mark"]
    skua("undelete", "-r", "/bound")
    assert names("/bound") == ["early", "late", "mark"]


@promise
def a_tree_comes_back_without_what_was_removed_just_before():
    for option in ("durable=close", "durable=fsync"):
        top = "/" + option
        shell(f"mkdir -p .{top}/t/d .{top}/t/empty; cd .{top}; echo 1 > t/d/f; echo 2 > t/new; mv t/new t/d/f; ln -s d t/link;"
              "echo > t/journal; echo > t/d/lock; unlink t/journal; unlink t/d/lock; rm -rf t", mount(option))
        assert b"when its removal began" in skua("undelete", "-r", f"{top}/t")
        assert names(f"{top}/t") == ["d", "d/f", "empty", "link"] and skua("cat", f"{top}/t/d/f") == b"2\n"
        again = json.loads(skua("undelete", "-r", "--json", f"{top}/t"))
        assert (again["restored"], again["left"]) == (0, 2), again
        assert os.listxattr(f"{mount()}{top}/t") == []


@promise
def another_moment_is_chosen_by_time_and_another_directory_by_number():
    shell("mkdir moment; cd moment; mkdir t; echo > t/first; rm -r t; mkdir t; echo > t/a; echo > t/b; unlink t/a; echo > t/late; rm -r t", mount())
    gone = {v["path"]: v for v in json.loads(skua("versions", "-r", "--json", "/moment/t"))}
    assert {path: v["program"] for path, v in gone.items()} == {"/moment/t/a": "unlink", "/moment/t/b": "rm", "/moment/t/late": "rm"}
    skua("undelete", "-r", "--number", 2, "--to", "/moment/older", "/moment/t")
    assert names("/moment/older") == ["first"]
    until = gone["/moment/t/a"]["until_ns"]
    skua("undelete", "-r", "--at", f"@{until // 10**9}.{until % 10**9:09}", "/moment/t")
    assert names("/moment/t") == ["a", "b"]


@promise
def an_emptied_directory_is_filled_again_but_one_in_use_is_left_alone():
    shell("mkdir -p emptied/d; cd emptied; echo > .hidden; echo > d/f; echo > journal; unlink journal", mount())
    assert "--at" in refused(1, "undelete", "-r", "/emptied")
    shell("rm -rf emptied/*", mount())
    skua("undelete", "-r", "/emptied")
    assert names("/emptied") == [".hidden", "d", "d/f"]


@promise
def versions_are_found_in_a_directory_that_was_removed_and_made_again():
    data = os.urandom(100_000)
    skua("mkdir", "-p", "/again/a/sub")
    skua("put", "/again/a/f", input=data)
    skua("put", "/again/a/sub/g", input=b"g")
    skua("ln", "-s", "f", "/again/a/link")
    skua("rm", "-r", "/again")
    then = newest_end("/again/a/f")
    assert "--to" in refused(1, "undelete", "/again/a/f")
    skua("undelete", "--to", "/again-copy", "/again/a/f")
    for _ in range(2):      # the last removed directory never had these names
        skua("mkdir", "-p", "/again/a")
        skua("rm", "-r", "/again")
    skua("mkdir", "-p", "/again/a")
    for name in ("f", "link", "sub"):
        skua("undelete", "-r", f"/again/a/{name}")
    assert [skua("cat", path) for path in ("/again-copy", "/again/a/link", "/again/a/sub/g")] == [data, data, b"g"]
    skua("put", "/again/a/f", input=b"new")
    skua("undelete", "--at", then, "/again/a/f")
    assert skua("cat", "/again/a/f") == data
    assert json.loads(skua("purge", "--json", "/again/a/link")) == {"purged": 1}
    assert "no past versions" in refused(1, "undelete", "/again/a/never")


@promise
def an_undelete_that_stopped_continues_with_its_moment():
    shell("mkdir -p stopped/t/d; cd stopped; echo > t/d/f; echo > t/g; echo > t/d/old; unlink t/d/old; rm -r t", mount())
    skua("undelete", "/stopped/t")
    skua("undelete", "-r", "/stopped/t")
    assert names("/stopped/t") == ["d", "d/f", "g"]
    # What a run leaves that was killed before its last name: the record says "not finished", and that name is still removed.
    record = skua("xattr", "get", "/stopped/t", "system.skua.undelete").decode().split()
    shell("rm stopped/t/g; echo > stopped/t/journal; unlink stopped/t/journal", mount())
    skua("xattr", "set", "/stopped/t", "system.skua.undelete", " ".join(record[:4] + ["0"] + record[5:]))
    skua("undelete", "-r", "/stopped/t")
    assert names("/stopped/t") == ["d", "d/f", "g"]


@promise
def a_path_on_a_mount_names_the_file_and_its_cluster():
    c, point = shared(), mount()
    shell("mkdir 'on mount'; echo x > 'on mount/f'; rm 'on mount/f'", point)
    elsewhere = {**c.env, "SKUA_CONFIG": "/dev/null"}
    assert len(json.loads(run(c.binary(), "versions", "--json", f"{point}/on mount/f", env=elsewhere).stdout)) == 1
    run(c.binary(), "undelete", "--to", "g", "f", env=elsewhere, cwd=f"{point}/on mount")
    wait_for(lambda: os.path.exists(f"{point}/on mount/g"), 20, "the restored file")
    said = refused(1, "ls", f"{point}/on mount")
    assert ": name " not in said and "without the mount point" in said, said


@promise
def options_that_cannot_take_effect_are_refused_or_named():
    for command in ("undelete --number 1 --at @1 /f", "cp --verify skua:/f -", "cp --update - skua:/f",
                    "mv -n --exchange /f /g", "policy apply --status --purge /",
                    "bench meta --op stat --size 1", f"--config {shared().dir}/skua.conf cluster status"):
        refused(2, *command.split())
    for command in ("ls --human /", "tree --depth 1 --all --most 3", f"--config {shared().dir}/skua.conf cluster status --dir {shared().dir}"):
        assert b"has no effect" in shared().skua(*command.split()).stderr, command
    skua("mkdir", "/now")
    skua("rm", "-d", "--now", "/now")
    assert all(v["kept_until_ns"] - v["until_ns"] < 31 * 60 * 10**9 for v in json.loads(skua("versions", "--json", "/now")))


main(together=True)
