#!/usr/bin/env python3
"""Values and keys that people type, in policies, options and skua.conf: each means what it says, or is named."""
import atexit, functools, json, os, re, sys
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import Cluster, main, promise, run


@functools.cache
def cluster():
    c = Cluster(disks=2, shards=1, up=False)
    atexit.register(c.close)
    c.first_words = c.up("--set", "capacity=1gi", "--set", "retention=30", "--set", "reservation=1h").stderr.decode()
    return c


def refusal(*command, code=1, env=None):
    c = cluster()
    done = run(c.binary(command[0]), *command[1:], check=False, env={**c.env, **(env or {})}, timeout=60)
    assert done.returncode == code, done
    return done.stderr.decode()


def changed_config(pattern, replacement):
    c = cluster()
    with open(f"{c.dir}/skua.conf") as old, open(f"{c.dir}/changed.conf", "w") as new:
        new.write(re.sub(pattern, replacement, old.read(), flags=re.M))
    return f"{c.dir}/changed.conf"


@promise
def answers_repeat_values_with_their_units():
    c = cluster()
    assert "capacity=1 GiB" in c.first_words and "retention=30s" in c.first_words and "warning" not in c.first_words, c.first_words
    c.skua("mkdir", "/units")
    said = c.skua("policy", "set", "/units", "retention=30", "inline=4kb").stdout.decode()
    assert "retention=30s, inline=4 KiB" in said, said
    c.skua("policy", "set", "/units", "retention=1w", "quota=100Gi")
    own = json.loads(c.skua("policy", "get", "--json", "/units").stdout)["own"]
    assert own == {"retention_s": 7 * 86400, "inline": 4096, "quota_bytes": 100 << 30}, own
    assert b"retention=2h is only for a new cluster" in c.up("--set", "retention=120m").stderr


@promise
def a_bad_value_is_refused_by_name():
    for setting in ("quota=0.5", "quota=1,5G", "quota_entries=1.5", "retention=1M", "cell=-1", "scheme=-4294967292+2"):
        key, value = setting.split("=")
        assert f'{key}: "{value}"' in refusal("skua", "policy", "set", "/d", setting, code=2)
    assert "did you mean 'retention'" in refusal("skua", "policy", "set", "/d", "retension=1d", code=2)
    assert "did you mean 'dead_after'" in refusal("skua", "cluster", "up", "--dir", cluster().dir, "--set", "dead-after=1m", code=2)
    assert "`reservation`" in refusal("skua", "ls", "/", "--config", changed_config("^reservation.*", "reservation = soon"))


@promise
def servers_read_values_as_the_command_line_does():
    c = cluster()
    disk = f"{c.scratch}/disk"
    os.mkdir(disk)
    assert '"1Gx"' in refusal("skua-blocks", "format", "--capacity", "1Gx", disk, code=2)
    run(c.binary("skua-blocks"), "format", "--capacity", "1gb", disk, env=c.env)
    assert "whole number of days" in refusal("skua-blocks", "--scrub-days", "12h", code=2)
    assert "at least 5 seconds" in refusal("skua-registry", "--name", "x", "--dir", f"{c.scratch}/x", "--dead-after", "2000ms", code=2)


@promise
def bench_disk_names_a_bad_option_and_ends_with_2():
    for flag, values in (("--mib", ("0", "-1", "0.5", "lots")), ("--depth", ("0", "100000", "1.5")), ("--seconds", ("0", "nan", "1w"))):
        for value in values:
            assert flag in refusal("skua", "bench", "disk", cluster().scratch, f"{flag}={value}", code=2), (flag, value)


@promise
def an_unknown_key_gets_one_warning_and_known_keys_none():
    c = cluster()
    assert c.skua("ls", "/").stderr == b""
    said = c.skua("ls", "/", "--config", changed_config("^reservation", "reservaton")).stderr.decode()
    assert said.count("'reservaton' is unknown") == 1 and "did you mean 'reservation'" in said, said


@promise
def every_program_refuses_a_wrong_cluster():
    c = cluster()
    wrong = changed_config("^cluster =.*", "cluster = 0123456789abcdef")
    server = ("--name", "x", "--dir", f"{c.scratch}/x")
    os.mkdir(f"{c.scratch}/point")
    for command in (("skua", "ls", "/"), ("skua-fuse", f"{c.scratch}/point"), ("skua-shard", *server), ("skua-blocks", *server)):
        assert "`cluster` is 0123456789abcdef" in refusal(*command, "--config", wrong), command
    assert "SKUA_CLUSTER: `cluster`" in refusal("skua", "ls", "/", env={"SKUA_CLUSTER": "0123456789abcdef"})
    with open(wrong) as f:  # the environment names a cluster completely, so the file's does not matter
        elsewhere = {"SKUA_KEY": f"{c.dir}/local.key", "SKUA_REGISTRY": re.search(r"^registry = (.*)", f.read(), re.M)[1]}
    run(c.binary(), "ls", "/", "--config", wrong, env={**c.env, **elsewhere})


@promise
def an_edit_of_skua_conf_does_not_change_a_local_cluster():
    c = cluster()
    config = f"{c.dir}/skua.conf"
    with open(config) as f:
        right = f.read()
    before = sorted(os.listdir(f"{c.dir}/logs"))
    for line, edited in (("disks = 2", "disks = 1"), ("disks = 2", "disks = 3"), ("replicas = 1", "replicas = 3"), ("shards = 1", "shards = 2")):
        with open(config, "w") as f:
            f.write(right.replace(line, edited))
        assert f"write `{line}` again" in refusal("skua", "cluster", "up", "--dir", c.dir)
    with open(config, "w") as f:
        f.write(right.replace("disks = 2", ""))
    assert b"2 disks" in c.cluster("up").stdout
    assert sorted(os.listdir(f"{c.dir}/logs")) == before


main(together=True)
