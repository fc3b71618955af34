#!/usr/bin/env python3
"""Nobody gains access through `skua`, and `skua cp -r` keeps what `cp -a` keeps."""
import atexit, functools, json, os, shutil, stat, subprocess, sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", "../cluster", ".")]
from harness import Cluster, Skip, main, promise, run

TREE = """
mkdir -p t/shared t/private; cd t
echo a > acl; chmod 600 acl; setfacl -m u:4002:rw acl
echo b > masked; setfacl -m u:4002:rwx masked; chmod 640 masked
echo c > private/one; ln private/one two; ln two shared/three; ln -s two link; mkfifo -m 662 fifo; setfacl -m g:4003:r fifo
echo d > program; chown -h 4001:4003 program private link; chmod 6755 program; chmod 2750 private
setfacl -m u:4002:rx,d:u:4002:rwx shared; echo e > shared/inherits
"""


@functools.cache
def shared():
    if os.geteuid() != 0:
        raise Skip("only root can act as other users")
    c = Cluster(disks=3, shards=2)
    atexit.register(c.close)
    c.mount("-o", "attr_timeout=0,entry_timeout=0")
    if run("setfacl", "-m", "u:1:r", c.scratch, check=False).returncode:
        raise Skip("the local file system has no ACLs")
    return c


def shell(script, cwd):
    c = shared()
    return run("sh", "-ec", script, cwd=cwd, env={**c.env, "PATH": f"{os.path.abspath(c.build)}:{c.env['PATH']}"})


def traits(path):
    st = os.lstat(path)
    xattrs = {name: os.getxattr(path, name, follow_symlinks=False) for name in os.listxattr(path, follow_symlinks=False)}
    return stat.filemode(st.st_mode), st.st_uid, st.st_gid, 1 if stat.S_ISDIR(st.st_mode) else st.st_nlink, xattrs


def tree(top):
    return {name: traits(f"{top}/{name}") for name in run("find", ".", cwd=top).stdout.decode().splitlines()}


@promise
def a_tree_keeps_acls_attributes_owners_and_hard_links_in_all_directions():
    c = shared()
    shell(TREE, c.scratch)
    for name in ("acl", "private", "two"):
        os.setxattr(f"{c.scratch}/t/{name}", "user.color", b"\0green")
    shell("mkdir open; setfacl -m d:u:4009:rwx open", c.scratch)
    shell("mkdir open; setfacl -m d:u:4009:rwx open", c.mounted)
    for source, target, seen in ((f"{c.scratch}/t", "skua:/open/in", f"{c.mounted}/open/in"),
                                 ("skua:/open/in", "skua:/open/within", f"{c.mounted}/open/within"),
                                 ("skua:/open/within", f"{c.scratch}/open/out", f"{c.scratch}/open/out")):
        assert c.skua("cp", "-r", source, target).stderr == b""
        assert tree(seen) == tree(f"{c.scratch}/t"), (target, tree(seen))
        again = json.loads(c.skua("cp", "-r", "--update", "--json", source + "/.", target).stdout)
        assert (again["files"], again["not_kept"]) == (0, []), again
        assert tree(seen) == tree(f"{c.scratch}/t"), (target, tree(seen))


@promise
def new_files_inherit_as_those_of_other_programs_do():
    c = shared()
    shell("echo x > plain; chmod 664 plain", c.scratch)
    script = """mkdir {0}; chgrp 4003 {0}; chmod 2775 {0}; mkdir {0}/bare; setfacl -m d:u:4002:rwx,d:o::- {0}; umask 077
        {1}mkdir -p {2}/a/b {2}/bare/d; {1}mkdir -m 750 {2}/m; {1}touch {2}/f {2}/a/f {2}/bare/f; {1}ln -s f {2}/link
        {1}chmod 640 {2}/f; {1}chmod 700 {2}/a; {1}chmod +r {2}/bare/f"""
    shell(script.format("by-sh", "", "by-sh") + "; echo x > by-sh/put", c.mounted)
    shell(script.format("by-skua", "skua ", "/by-skua") + "; echo x | skua put /by-skua/put", c.mounted)
    assert tree(f"{c.mounted}/by-skua") == tree(f"{c.mounted}/by-sh"), tree(f"{c.mounted}/by-skua")
    shell(f"cp {c.scratch}/plain by-sh/copy; skua cp {c.scratch}/plain skua:/by-skua/copy", c.mounted)
    assert traits(f"{c.mounted}/by-skua/copy")[::4] == traits(f"{c.mounted}/by-sh/copy")[::4]


@promise
def a_replaced_file_and_an_existing_directory_stay_private():
    c = shared()
    shell("echo x > secret; chown 4001:4003 secret; chmod 600 secret; setfacl -m u:4002:r secret; mkdir -m 700 closed; touch closed/f", c.mounted)
    before = traits(f"{c.mounted}/secret")
    for command in (("put", "/secret"), ("cp", "-", "skua:/secret")):
        c.skua(*command, input=b"other")
        assert traits(f"{c.mounted}/secret") == before
    shell("mkdir -m 755 public", c.scratch)
    assert b"was not kept" in c.skua("cp", "-r", f"{c.scratch}/public/.", "skua:/closed").stderr
    assert traits(f"{c.mounted}/closed")[0] == "drwx------"


@promise
def what_cannot_be_kept_is_named_and_costs_rights():
    c = shared()
    home = f"{c.scratch}/home"
    shell(f"chmod 755 .; mkdir home; cp {c.dir}/skua.conf home; echo x > home/f", c.scratch)
    with open(f"{home}/skua.conf", encoding="utf-8") as config:
        key = next(line.split("=")[1].strip() for line in config if line.startswith("key"))
    shutil.copy(os.path.join(c.dir, key), f"{home}/key")
    shutil.copy(c.binary(), home)
    shell("chown -R 4001 home; chgrp 4003 home/f; chmod 2670 home/f", c.scratch)
    for source, target, seen in (("f", "skua:/foreign", f"{c.mounted}/foreign"), ("skua:/theirs", "out", f"{home}/out")):
        c.skua("cp", f"{home}/f", "skua:/theirs")
        done = subprocess.run(["./skua", "cp", source, target], cwd=home, user=4001, group=4001, extra_groups=[], capture_output=True,
                              env={"SKUA_CONFIG": "skua.conf", "SKUA_KEY": f"{home}/key"}, timeout=120, check=False)
        assert done.returncode == 0 and b"the group was not kept" in done.stderr, done
        assert traits(seen)[:3] == ("-rw-------", 4001, 4001)


main(together=True)
