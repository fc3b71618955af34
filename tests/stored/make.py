#!/usr/bin/env python3
"""Stores the cluster of a new format: opens the previous one, raises its level, adds what the new level can store, and kills it.

    python3 tests/stored/make.py 4
"""
import fcntl, glob, os, shutil, sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", "../cluster")]
from harness import run, wait_for
from s3_gateway import Gateway, client, s3_key
from stored.manifest import manifest
from stored.opened import STORED, open_stored

LEVEL = int(sys.argv[1])
TO = f"{STORED}/format-{LEVEL}"

with open_stored(f"format-{LEVEL - 1}") as c:
    wait_for(lambda: c.skua("admin", "upgrade", "--finish", check=False).returncode == 0, 60, "the new level")
    c.wait_for_level()
    c.skua("admin", "add-shards", 1)
    for n in range(c.status()["shards"]["count"]):      # one on each shard
        c.skua("mkdir", f"/level-{LEVEL}-{n}")
        c.skua("put", f"/level-{LEVEL}-{n}/f", input=b"added" * 20_000)
    c.skua("mkdir", f"/level-{LEVEL}")
    c.skua("policy", "set", f"/level-{LEVEL}", "inline=64K")
    folder = f"{c.mount('-o', 'durable=fsync')}/level-{LEVEL}"
    run("sh", "-ec", """mkdir -p leased/a leased/gone acl; cd leased; rmdir gone; seq 9000 > small; cp small a/copy; mv a/copy a/moved
                        ln small hard; ln -s small link; seq 8000 > a/moved; cd ../acl; setfacl -m d:u:1001:rw .; echo x > f""", cwd=folder)
    c.skua("policy", "set", f"/level-{LEVEL}/acl", "quota=1M")
    run("sh", "-ec", """yes edited | head -c 1500000 > edited; sync edited  # partial spans, a patch, and a patch over a hole
                        yes span | dd of=edited bs=300000 seek=1 count=1 iflag=fullblock conv=notrunc,fsync
                        echo patch | dd of=edited bs=4093 seek=1 conv=notrunc,fsync; seq 2000 >> edited""", cwd=folder)
    with open(f"{folder}/leased/small", encoding="ascii") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
    run("sh", "-ec", "mkdir -p removed/d; echo x > removed/d/f; sync removed/d/f; rm -r removed", cwd=folder)
    c.unmount()
    c.skua("volume", "create", f"/level-{LEVEL}/volume", "--quota", "10M")
    if LEVEL == 9:
        for name in ("revoked", "kept"):
            c.skua("admin", "key", "add", name, "--volume", "/level-9/volume", "--squash", "1001:1001", "-o", f"{c.dir}/{name}.conf")
        c.skua("admin", "key", "revoke", "revoked")
        c.skua("mkdir", "--config", f"{c.dir}/kept.conf", "/d")
        for text in (b"replaced", b"confined"):
            c.skua("put", "--config", f"{c.dir}/kept.conf", "/d/f", input=text * 20_000)
    if LEVEL == 10:
        with Gateway(c) as gateway:
            s3 = client(gateway.url, s3_key(c, "stored-s3"))
            s3.create_bucket(Bucket="objects")
            s3.put_object(Bucket="objects", Key="marker/")
            for key in ("c/open", "a/b/whole"):
                named = {"Bucket": "objects", "Key": key, "UploadId": s3.create_multipart_upload(Bucket="objects", Key=key)["UploadId"]}
                tags = [s3.upload_part(**named, PartNumber=n, Body=b"part %d" % n * 20_000)["ETag"] for n in (2, 7)]
            s3.complete_multipart_upload(**named, MultipartUpload={"Parts": [{"PartNumber": 7, "ETag": tags[1]}]})
    if LEVEL == 11:
        c.skua("volume", "create", "/photographed")
        folder = f"{c.mount()}/photographed"
        for name, change in (("first", "yes first | head -c 1500000 > f; echo small > gone; yes gone | head -c 300000 > large"),
                             ("second", "yes second | dd of=f bs=300000 count=1 iflag=fullblock conv=notrunc,fsync; rm gone large"),
                             ("third", "echo patch | dd of=f conv=notrunc,fsync")):
            run("sh", "-ec", change, cwd=folder)
            c.skua("snapshot", "create", "/photographed", name)
        run("sh", "-ec", "echo now > f", cwd=folder)
        c.skua("snapshot", "schedule", "/photographed", "--limit", "1T")
        c.unmount()
    if LEVEL == 12:
        c.skua("mkdir", "/timed")
        c.skua("policy", "set", "/timed", "commit=5s")
        c.skua("put", "/timed/checked", input=b"checked" * 100_000)
    c.skua("admin", "backup", f"{c.scratch}/backup")
    os.makedirs(TO, exist_ok=True)
    with open(f"{TO}/manifest.txt", "w", encoding="utf-8") as f:
        f.write("\n".join(manifest(c.mount())) + "\n")
    c.unmount()
    shutil.copy(f"{STORED}/format-{LEVEL - 1}/versions.txt", TO)
    for command in glob.glob(f"{c.dir}/run/*.cmd"):
        c.kill(os.path.basename(command)[:-4])
        run("sed", "-i", f"s#{c.dir}#/srv/skua/c#g; s#{c.build}#/usr/libexec/skua#g", command)
    # Reserved space becomes holes, which tar leaves out. Otherwise each test would unpack two gigabytes of zeros.
    run("find", c.dir, "-type", "f", "-size", "+64k", "-exec", "fallocate", "--dig-holes", "{}", ";", timeout=600)
    run("tar", "-S", "-I", "zstd -12", "-cf", f"{TO}/store.tar.zst", "--exclude=logs/*", "--transform=s#^cluster#c#", "-C", c.scratch, "cluster", timeout=600)
