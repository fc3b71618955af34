#!/usr/bin/env python3
"""The Debian package on a minimal Debian: what it installs works there for any user, and removing it deletes no data."""
import os, re, shutil, sys, tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, ROOT, Skip, main, promise, require_mount, run
from minimal_debian import MinimalDebian

machine, tried = None, False


def installed():
    """The machine with the package on it."""
    global machine, tried
    if tried and not machine:
        raise Skip("there is no machine with the package: see the first promise")
    if not tried:
        tried = True
        machine = made()
    return machine


def made():
    if re.search("address|thread", os.path.basename(BUILD)):
        raise Skip("programs with sanitizers are not packaged")
    with tempfile.TemporaryDirectory(prefix="skua-test-") as scratch:
        deb = run(f"{ROOT}/tools/package/deb.sh", BUILD, "0.1.0", scratch).stdout.decode().strip()
        needs = re.sub(r"\([^)]*\)|\s", "", run("dpkg-deb", "-f", deb, "Depends").stdout.decode())
        m = MinimalDebian(needs)
        m.put(deb, "/tmp/skua.deb")
    m.sh("apt-get install -y /tmp/skua.deb")
    return m


@promise
def it_installs_with_nothing_but_what_it_depends_on():
    m = installed()
    assert m.sh("skua --version").startswith("skua: ")
    assert m.sh("stat -c %U:%a /var/lib/skua /etc/skua").split() == ["skua:750", "root:755"]
    assert "/usr/sbin/nologin" in m.sh("getent passwd skua")
    assert m.sh("dpkg --verify skua") == ""


@promise
def it_has_the_alert_rules_and_the_dashboard():
    m = installed()
    for name in ("alerts.yml", "dashboard.json"):
        assert m.sh(f"cat /usr/share/skua/monitoring/{name}") == open(f"{ROOT}/tools/monitoring/{name}").read(), name


@promise
def its_units_are_valid():
    m = installed()
    if not shutil.which("systemd-analyze"):
        raise Skip("systemd-analyze is missing")
    units = m.sh("cd /usr/lib/systemd/system; ls *skua*").split()
    assert len(units) == 9, units
    # The base system has none of systemd's own units, so ours are looked at beside this machine's.
    run("mount", "--bind", f"{m.root}/usr/libexec/skua", "/mnt")
    with tempfile.TemporaryDirectory(prefix="skua-test-") as here:
        for unit in units:
            with open(f"{m.root}/usr/lib/systemd/system/{unit}") as f, open(f"{here}/{unit}", "w") as copy:
                copy.write(f.read().replace("/usr/libexec/skua", "/mnt"))
        said = run("systemd-analyze", "verify", "--man=no", *(f"{here}/{unit}" for unit in units), check=False)
    run("umount", "/mnt")
    assert said.returncode == 0 and not said.stderr, said.stderr.decode()


@promise
def any_user_starts_a_cluster_and_copies_files_in_and_out():
    m = installed()
    m.sh("""skua cluster up --disks 3 --shards 2
            mkdir photos; head -c 3000000 /dev/urandom > photos/large; echo hello > photos/small
            skua cp -r photos skua:/photos
            skua cp -r skua:/photos back
            diff -r photos back""", user="ann")


@promise
def a_user_hears_why_a_mount_cannot_be_unmounted():
    require_mount()
    m = installed()
    m.sh("umount /dev/fuse; rm -f /dev/fuse /etc/mtab; mknod -m 666 /dev/fuse c 10 229")
    m.sh("skua cluster up --disks 3 --shards 2; mkdir mnt; skua mount mnt", user="ann")
    said = m.sh("skua umount mnt 2>&1", user="ann", check=False)
    assert "in use" not in said, said
    m.sh(re.search("as root, run `(.*)`", said)[1])
    assert "is in use by " in m.sh("cd mnt; skua umount ~/mnt 2>&1", user="ann", check=False)
    m.sh("skua umount mnt", user="ann")


@promise
def the_line_of_the_manual_in_fstab_mounts_it():
    require_mount()
    m = installed()
    manual = run("sh", "-c", f"cat {ROOT}/docs/*/*.md").stdout.decode()
    line = re.search(r"/etc/skua/skua\.conf +\S+ +fuse\.skua +\S+ +0 +0", manual)[0]
    point = line.split()[1]
    # The cluster of the promise before this one, or a new one.
    m.sh("skua cluster up --disks 3 --shards 2; echo hello | skua put /greeting", user="ann")
    m.sh(f"""cd /home/ann/.local/share/skua/default; cp skua.conf local.key /etc/skua/
             mkdir -p {point}; echo '{line}' >> /etc/fstab
             mount {point}""")
    assert m.sh(f"cat {point}/greeting") == "hello\n"
    assert m.sh(f"cat {point}/greeting", user="bob") == "hello\n"
    m.sh(f"umount {point}; mount --fake {point}; ! mountpoint -q {point}; rm /etc/skua/*", timeout=20)
    m.sh("skua cluster down", user="ann")


@promise
def purging_it_keeps_data_and_keys_and_says_where_they_are():
    m = installed()
    m.sh("mkdir -p /var/lib/skua/registry; echo key > /etc/skua/cluster.key; echo 'BLOCKS_OPTIONS=--name a --dir /data/0,/data/1' > /etc/skua/server.env")
    said = m.sh("apt-get purge -y skua")
    assert m.sh("ls /etc/skua/cluster.key; ls /var/lib/skua").split() == ["/etc/skua/cluster.key", "registry"]
    for place in ("/etc/skua", "/var/lib/skua", "/data/0,/data/1"):
        assert re.search(f"^skua: .*{place}", said, re.M), said
    m.sh("! command -v skua; apt-get install -y /tmp/skua.deb; skua --version")


@promise
def what_make_install_has_put_elsewhere_works_by_itself():
    m = installed()
    m.sh("apt-get remove -y skua")
    run(f"{ROOT}/tools/package/install.sh", BUILD, f"{m.root}/opt/skua")
    run(f"{ROOT}/tools/package/system.sh", "add", "/opt/skua", m.root)
    m.sh("/sbin/mount.fuse.skua --version; /sbin/umount.fuse.skua --help; ls /opt/skua/share/skua/monitoring/alerts.yml")
    m.sh("""PATH=/opt/skua/bin:$PATH
            skua cluster up --disks 3 --shards 2
            echo hello | skua put /greeting
            [ "$(skua cat /greeting)" = hello ]
            skua cluster down""", user="carl")


@promise
def the_archive_works_wherever_a_user_unpacks_it():
    m = installed()
    m.sh("apt-get remove -y skua")
    archive = run(f"{ROOT}/tools/package/dist.sh", BUILD, "0.1.0", f"{m.root}/tmp").stdout.decode().strip().removeprefix(m.root)
    m.sh(f"""tar xf {archive}; mv skua-* moved; PATH=$PWD/moved/bin:$PATH
             skua cluster up --disks 3 --shards 2
             skua cp moved/bin/skua skua:/large; skua cp skua:/large back; cmp moved/bin/skua back
             skua cluster down""", user="dora")


main(together=True)
