"""For tests of libskua and of the Python package: this build's library, and C programs that use it."""
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, ROOT, Skip, run

SANITIZER = "thread" if "thread" in BUILD else "address,undefined" if "address" in BUILD else ""
# The parts of c/calls.c. Sanitizers do not survive its forks.
PARTS = ("files", "names", "ranges", "memory", "versions", "long", "uncommitted", "locks", "history", "threads") + (() if SANITIZER else ("forks",))
CLIENTS = f"{ROOT}/build/python-clients"
PYTHON_ENV = {"PYTHONPATH": f"{ROOT}/client/python:{CLIENTS}", "SKUA_LIBRARY": f"{BUILD}/libskua.so.1", "PYTHONDONTWRITEBYTECODE": "1"}


def compile_c(source, folder, *more):
    program = f"{folder}/{os.path.basename(source).removesuffix('.c')}"
    run("clang++-19" if SANITIZER else "clang-19", "-x", "c", "-std=gnu99", "-O2", "-g", "-Wall", "-Wextra", "-Werror", "-pthread",
        *([f"-fsanitize={SANITIZER}"] if SANITIZER else []), f"-I{ROOT}/client/api", source, *more, "-o", program, "-fuse-ld=lld-19",
        f"-L{BUILD}", f"-Wl,-rpath,{BUILD}", "-lskua")
    return program


def require_python():
    if SANITIZER:
        raise Skip("Python cannot load a library with sanitizers")
    if not os.path.isdir(f"{CLIENTS}/fsspec"):
        raise Skip("build/python-clients is missing; `make deps` installs it")


def import_skuafs():
    require_python()
    os.environ.update(PYTHON_ENV)
    sys.dont_write_bytecode = True
    sys.path[:0] = PYTHON_ENV["PYTHONPATH"].split(":")
    import skuafs
    return skuafs


def examples(language):
    with open(f"{ROOT}/docs/using/programs.md", encoding="utf-8") as f:
        return re.findall(rf"^```{language}\n(.*?)^```", f.read(), re.M | re.S)
