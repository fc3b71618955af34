#!/usr/bin/env python3
"""The tour in README.md works as it is printed."""
import os, re, shutil, sys, tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, ROOT, main, promise, require_mount, run


def tour():
    with open(os.path.join(ROOT, "README.md")) as f:
        lines = re.search(r"^## Try it$.*?^```sh$\n(.*?)^```$", f.read(), re.S | re.M)[1].splitlines()
    # What the tests have done already: they run the programs in BUILD.
    built = [line for line in lines if not line.startswith(("make ", "export PATH="))]
    assert len(lines) - len(built) == 2 and len(built) > 10, lines
    return built


@promise
def every_line_of_the_tour_works_after_the_one_before():
    require_mount()
    home = tempfile.mkdtemp(prefix="skua-test-")
    env = {k: v for k, v in os.environ.items() if not k.startswith("SKUA_")}
    env |= {"HOME": home, "SKUA_DIR": os.path.join(home, "cluster"), "PATH": BUILD + ":" + env["PATH"]}
    said = ""
    try:
        for line in tour():
            said += run("bash", "-c", line, env=env, cwd=home).stdout.decode()
    finally:
        run("skua", "cluster", "down", "--force", env=env, cwd=home, check=False)
        shutil.rmtree(home, ignore_errors=True)
    assert "healthy: 1 machine, 8 disks" in said and "the file is complete" in said, said


main()
