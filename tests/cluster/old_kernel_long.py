#!/usr/bin/env python3
"""The archive on the oldest kernel that the manual names: that of Debian 11, in an emulated machine without a network.

Its processor has only x86-64-v2, the least that RHEL 9 runs on, so the codes and checksums work without AVX there."""
import glob
import os
import platform
import shutil
import tempfile

from minimal_debian import base_system
from programs import PARTS, SANITIZER, compile_c

from harness import BUILD, ROOT, Skip, main, promise, run

INIT = """#!/bin/sh
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev; ip link set lo up
ln -s /proc/self/mounts /etc/mtab; insmod /fuse.ko; chmod 666 /dev/fuse; useradd --create-home ann
runuser -u ann -- sh -ex /steps && echo "all steps have passed on $(uname -r)"
echo o > /proc/sysrq-trigger; sleep 60
"""
STEPS = f"""cd; tar xf /skua-*.tar.gz; mv skua-* skua; PATH=$PWD/skua/bin:$PATH
skua cluster up --disks 6 --shards 2 --replicas 1
head -c 20000000 /dev/urandom > data
skua cp data skua:/data; skua cp skua:/data back; cmp data back
mkdir mnt; skua mount mnt
cp data mnt/copy; cp -a /etc/apt mnt/apt; flock mnt/copy true
skua umount mnt; skua mount mnt
cmp data mnt/copy; diff -r /etc/apt mnt/apt
skua umount mnt
for part in {" ".join(PARTS)}; do LD_LIBRARY_PATH=skua/lib /calls $part /$part; done
skua cluster kill blocks-1; skua cluster kill blocks-2; skua cluster kill shard-0; skua cluster start shard-0
skua cat /copy | cmp data
skua cluster down
"""


@promise
def a_cluster_its_mount_and_the_library_work_on_linux_5_10():
    if os.geteuid() != 0 or SANITIZER or platform.machine() != "x86_64":
        raise Skip("it needs root, and programs for x86-64 without sanitizers")
    if not shutil.which("qemu-system-x86_64"):
        raise Skip("qemu-system-x86 is missing; `tools/deps.sh long` installs it")
    old = base_system("linux-image-cloud-amd64", "bullseye")     # Its C library is too old, so only its kernel is used.
    (kernel,), (fuse,) = glob.glob(f"{old}/boot/vmlinuz-*"), glob.glob(f"{old}/lib/modules/*/kernel/fs/fuse/fuse.ko")
    with tempfile.TemporaryDirectory(prefix="skua-test-") as scratch:
        run("cp", "-a", base_system("fuse3,kmod,iproute2"), root := f"{scratch}/root")
        shutil.copy(fuse, root)
        compile_c(f"{ROOT}/tests/cluster/c/calls.c", root)
        run(f"{ROOT}/tools/package/dist.sh", BUILD, "0.1.0", root)
        for name, text in (("init", INIT), ("steps", STEPS)):
            with open(f"{root}/{name}", "w", encoding="utf-8") as f:
                f.write(text)
                os.fchmod(f.fileno(), 0o755)
        run("mkfs.ext4", "-q", "-d", root, f"{scratch}/disk", "20G")
        said = run("qemu-system-x86_64", "-cpu", "Nehalem", "-smp", "2", "-m", "4G", "-nographic", "-no-reboot", "-nic", "none",
                   "-drive", f"file={scratch}/disk,format=raw,if=none,id=disk,cache=unsafe", "-device", "nvme,drive=disk,serial=disk",
                   "-kernel", kernel, "-append", "root=/dev/nvme0n1 rootwait rw init=/init console=ttyS0 quiet panic=-1",
                   input=b"", timeout=1800).stdout.decode(errors="replace")
    assert "all steps have passed on 5.10." in said, said[-8000:]


main()
