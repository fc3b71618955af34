#!/usr/bin/env python3
"""Access control lists are stored, inherited and enforced as on a local file system."""
import os, subprocess, sys, time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", "../cluster", ".")]
from harness import Cluster, Skip, main, promise, run, wait_for

SCRIPT = """
umask 027
mkdir plain shared
echo a > plain/f; setfacl -m u:1001:rw,g:2002:r plain/f
echo b > plain/masked; setfacl -m u:1001:rwx plain/masked; chmod 640 plain/masked
echo c > plain/stripped; setfacl -m u:1001:rwx plain/stripped; setfacl -b plain/stripped
echo d > plain/mode; setfacl -m o::rw plain/mode
setfacl -m d:u:1001:rwx,d:o::r shared
echo e > shared/f; mkdir -p shared/d/e; mkfifo shared/fifo; ln -s f shared/link; cp plain/mode shared/copy
setfacl -k shared/d; echo f > shared/d/f
mkdir simple; setfacl -m d:g::rwx simple; echo g > simple/f
cp -a plain by-cp; rsync -aA shared/ by-rsync/; mkdir by-tar; tar -c --acls shared | tar -x --acls -C by-tar
"""


def acls(folder):
    return run("sh", "-ec", "find . -mindepth 1 ! -type l | sort | xargs getfacl -n", cwd=folder).stdout.decode()


@promise
def acls_are_set_inherited_and_copied_as_on_a_local_file_system():
    with Cluster(disks=4, shards=2) as c:
        local = f"{c.scratch}/local"
        os.mkdir(local)
        if run("setfacl", "-m", "u:1:r", local, check=False).returncode:
            raise Skip("the local file system has no ACLs")
        run("sh", "-ec", SCRIPT, cwd=local)
        c.wait_for_level()
        for option in ("durable=close", "durable=fsync"):
            mount = c.another_mount(option)
            os.mkdir(f"{mount}/{option}")
            run("sh", "-ec", SCRIPT, cwd=f"{mount}/{option}")
            assert acls(f"{mount}/{option}") == acls(local), acls(f"{mount}/{option}")
            c.skua("umount", mount)
            assert acls(f"{c.another_mount()}/{option}") == acls(local)


@promise
def an_acl_grants_and_denies_access_on_every_mount():
    if os.geteuid() != 0:
        raise Skip("only root can act as other users")
    with Cluster(disks=4, shards=2) as c:
        a, b = c.another_mount(), c.another_mount()

        def readers(mount):
            return [uid for uid in (1001, 1002)
                    if subprocess.run(["cat", "f"], cwd=mount, user=uid, group=uid, extra_groups=[], capture_output=True).returncode == 0]
        for command, allowed in (("echo x > f; chmod 640 f", []), ("setfacl -m u:1001:r f", [1001]), ("chmod 600 f", []),
                                 ("chmod 644 f; setfacl -m u:1001:- f", [1002]), ("setfacl -b f", [1001, 1002])):
            run("sh", "-ec", command, cwd=a)
            assert readers(a) == allowed, command
            wait_for(lambda: readers(b) == allowed, 20, f"the effect of `{command}`")


@promise
def an_old_acl_does_not_come_back_with_a_new_name():
    if os.geteuid() != 0:
        raise Skip("only root can act as other users")
    with Cluster(disks=1, shards=1) as c:
        a, b = c.another_mount(), c.another_mount("attr_timeout=1")

        def readable(*paths):
            return [path for path in paths
                    if subprocess.run(["cat", path], cwd=b, user=1001, group=1001, extra_groups=[], capture_output=True).returncode == 0]
        run("sh", "-ec", "mkdir -m 700 closed; mkdir list; touch moved linked listed denied closed/f; chmod 644 denied closed/f;"
            "chmod 600 moved linked listed; setfacl -m u:1001:rX moved linked listed closed", cwd=a)
        assert len(readable("moved", "linked", "listed", "denied", "closed/f")) == 5
        time.sleep(2.1)     # Afterwards the kernel's attributes have expired, so the mount does not pass notices on to it.
        run("sh", "-ec", "setfacl -x u:1001 -m u:1002:rX moved linked listed closed; setfacl -m u:1001:- denied;"
            "mv moved moved2; ln linked linked2; mv listed list; mv denied denied2; mv closed closed2", cwd=a)
        assert os.listdir(f"{b}/list") == ["listed"]
        assert readable("moved2", "linked2", "list/listed", "denied2", "closed2/f") == []


@promise
def a_directory_whose_inherited_acls_do_not_fit_is_not_left_behind():
    with Cluster(disks=3, shards=1) as c:
        mount = c.mount()
        run("setfacl", "-m", ",".join(f"d:u:{1000 + n}:r" for n in range(300)), mount)
        assert run("mkdir", f"{mount}/d", check=False).returncode == 1
        assert os.listdir(mount) == []


main()
