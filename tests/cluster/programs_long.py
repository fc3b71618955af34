#!/usr/bin/env python3
"""The archive and the wheel on other systems, `pip install` from git, PyTorch, and ARM64."""
import glob
import os
import shutil
import sys
import tempfile

from minimal_debian import MinimalDebian
from programs import CLIENTS, PYTHON_ENV, require_python

from harness import BUILD, ROOT, Cluster, Skip, main, promise, run
from stored.manifest import manifest
from stored.opened import STORED, unpack_stored

SMOKE = "import fsspec; fs = fsspec.filesystem('skua'); fs.pipe('/a/b', b'c'); print(fs.cat('/a/b'))"
ARM_TESTS = ("codec_test", "checksum_test", "erasure_test")


@promise
def pip_installs_it_from_a_git_url_outside_of_the_checkout():
    require_python()
    with Cluster(disks=3, shards=2) as c:
        run("/usr/bin/python3", "-m", "venv", f"{c.scratch}/venv")
        run(f"{c.scratch}/venv/bin/pip", "install", f"git+file://{ROOT}", cwd=c.scratch, env=c.env, timeout=3600)
        assert run(f"{c.scratch}/venv/bin/python", "-c", SMOKE, cwd=c.scratch, env=c.env).stdout == b"b'c'\n"


@promise
def a_data_loader_of_pytorch_reads_in_forked_workers():
    require_python()
    if run("/usr/bin/python3", "-c", "import torch", check=False).returncode != 0:
        raise Skip("PyTorch is missing; `tools/deps.sh long` installs it")
    script = """if True:
        import skuafs, torch.utils.data
        fs = skuafs.SkuaFileSystem()
        fs.pipe({f"/samples/{n}": bytes([n]) * 100_000 for n in range(64)} | {"/labels": bytes(range(64))})

        class Samples(torch.utils.data.Dataset):
            labels = fs.open("/labels")     # in the parent

            def __len__(self):
                return 64

            def __getitem__(self, n):
                self.labels.seek(n)
                return torch.frombuffer(bytearray(fs.cat(f"/samples/{n}")), dtype=torch.uint8), self.labels.read(1)[0]
        loader = torch.utils.data.DataLoader(Samples(), batch_size=8, shuffle=True, num_workers=2, multiprocessing_context="fork")
        for epoch in range(3):
            print(sum(int(label) for samples, labels in loader for sample, label in zip(samples, labels) if (sample == label).all()))"""
    with Cluster(disks=3, shards=2) as c:
        os.symlink(f"{CLIENTS}/fsspec", f"{c.scratch}/fsspec")     # Debian's PyTorch needs Debian's NumPy.
        env = c.env | PYTHON_ENV | {"PYTHONPATH": f"{ROOT}/client/python:{c.scratch}"}
        assert run("/usr/bin/python3", "-c", script, env=env).stdout.split() == [b"2016"] * 3


@promise
def no_library_of_debian_12_takes_an_open_file_for_a_local_one():
    require_python()
    with Cluster(disks=3, shards=2) as c:
        run("/usr/bin/python3", "-m", "pip", "install", "--target", old := f"{c.scratch}/old", "pandas==1.5.3", "numpy==1.24.2", "pyarrow==14.0.2",
            "fsspec==2024.12.0", timeout=600)
        run("/usr/bin/python3", f"{ROOT}/tests/cluster/file_objects.py", env=c.env | PYTHON_ENV | {"PYTHONPATH": f"{ROOT}/client/python:{old}"})


@promise
def arm64_builds_and_has_the_same_codecs_checksums_and_stored_rows():
    if not shutil.which("qemu-aarch64"):
        raise Skip("qemu-user is missing; `tools/deps.sh long` installs it")
    build = os.environ.get("SKUA_ARM_BUILD", "build/release-arm64")
    tests = [f"{build}/tests/unit/{name}" for name in ARM_TESTS]
    if "SKUA_ARM_BUILD" not in os.environ:
        run("make", "CROSS=arm64", f"-j{os.cpu_count()}", "all", *tests, cwd=ROOT, timeout=7200)
    for test in tests:
        assert b"[  PASSED  ]" in run("qemu-aarch64", "-L", "build/sysroot-arm64", test, cwd=ROOT, timeout=1800).stdout
    with unpack_stored("format-11") as native:
        # Our own `skua` starts the programs beside it, so the servers are those for ARM64.
        os.mkdir(emulated := f"{native.scratch}/emulated")
        shutil.copy(native.binary(), emulated)
        for program in glob.glob(f"{ROOT}/{build}/skua-*"):
            with open(f"{emulated}/{os.path.basename(program)}", "w", encoding="utf-8") as f:
                f.write(f'#!/bin/sh\nexec qemu-aarch64 -L {ROOT}/build/sysroot-arm64 {program} "$@"\n')
                os.fchmod(f.fileno(), 0o755)
        c = native.by(emulated)
        c.up()
        with open(f"{STORED}/format-11/manifest.txt", encoding="utf-8") as f:
            assert manifest(native.mount()) == f.read().splitlines()
        native.skua("put", "/from-x86", input=(data := os.urandom(1_000_000)))
        c.kill("blocks-0")
        on_arm = ("qemu-aarch64", "-L", f"{ROOT}/build/sysroot-arm64", f"{ROOT}/{build}/skua")
        assert run(*on_arm, "cat", "/from-x86", env=c.env).stdout == data
        run(*on_arm, "put", "/from-arm", input=data, env=c.env)
        assert native.skua("cat", "/from-arm").stdout == data


def newcomer(release, folder):
    """It has namespaces of its own, so it needs a process of its own."""
    m = MinimalDebian("python3", release)
    run("umount", f"{m.root}/dev/fuse", check=False)
    shutil.copytree(folder, f"{m.root}/tmp/got")
    m.sh("rm -f /dev/fuse; chmod -R a+rX /tmp/got")
    pip = os.path.basename(glob.glob(f"{folder}/pip-*.whl")[0])
    said = m.sh(f"""tar xf /tmp/got/skua-*.tar.gz; PATH=$(echo $PWD/skua-*)/bin:$PATH
                    skua cluster up --disks 3 --shards 2 > /dev/null
                    python3 /tmp/got/{pip}/pip install -q --no-index --find-links /tmp/got --target packages /tmp/got/skuafs-*.whl pandas pyarrow
                    export PYTHONPATH=packages
                    python3 -c "import pandas; pandas.DataFrame({{'n': range(100000)}}).to_parquet('t.parquet')"
                    skua cp t.parquet skua:/t.parquet; skua cp skua:/t.parquet back; cmp t.parquet back
                    python3 -c "import pandas; print('sum', pandas.read_parquet('skua://t.parquet').n.sum())"
                    skua cluster down""", user="ann", timeout=300)
    assert "sum 4999950000" in said, said


def on_debian(release, python):
    require_python()
    if os.geteuid() != 0:
        raise Skip("only root can make a minimal Debian")
    with tempfile.TemporaryDirectory(prefix="skua-test-") as folder:
        pip = ("/usr/bin/python3", "-m", "pip", "-q")
        run(f"{ROOT}/tools/package/dist.sh", BUILD, "0.1.0", folder)
        run(*pip, "wheel", "--no-deps", "--wheel-dir", folder, ROOT, env=os.environ | {"SKUA_BUILD": BUILD})
        run(*pip, "download", "--dest", folder, "--only-binary=:all:", "--python-version", python, "pip", "fsspec==2026.9.0", "pandas==3.1.2",
            "pyarrow==27.0.0", timeout=600)
        done = run(sys.executable, __file__, "--newcomer", release, folder, timeout=1200)
        if done.stdout:
            raise Skip(done.stdout.decode())


@promise
def the_archive_and_the_wheel_are_all_that_a_user_needs_on_debian_12():
    on_debian("bookworm", "3.11")


@promise
def the_archive_and_the_wheel_are_all_that_a_user_needs_on_debian_13():
    on_debian("trixie", "3.13")


if sys.argv[1:2] == ["--newcomer"]:
    try:
        newcomer(*sys.argv[2:])
    except Skip as why:
        print(why)
else:
    main()
