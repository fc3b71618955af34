#!/usr/bin/env python3
"""Checks files that are newer than commit 7b0b4ae for real errors: C++ with clang-tidy, Python with ruff, and Python outside of
tests/ with mypy. Older files are not checked.

    tests/new_files.py          those that differ from the branch main, as `make lint` does before each commit
    tests/new_files.py --all    those that have changed since commit CHECKED, but for unit tests, as the tree suite of `make test` does

Prints path:line: complaint; exit 1 if there is any. What was found fine is not checked again until it changes: build/checked has
an empty file for it, named by a hash. Headers are checked where a new source includes them.
"""
import concurrent.futures, hashlib, os, re, shutil, subprocess, sys

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, f"{ROOT}/tools")
import join

FIRST = "7b0b4ae"
CHECKED = "cad78d4"     # everything was fine there; what has not changed since is not checked again
TIDY = """bugprone-use-after-move bugprone-dangling-handle bugprone-infinite-loop bugprone-unused-raii bugprone-inaccurate-erase
bugprone-undefined-memory-manipulation bugprone-suspicious-memset-usage bugprone-string-constructor bugprone-swapped-arguments
bugprone-return-const-ref-from-parameter bugprone-integer-division bugprone-too-small-loop-variable bugprone-terminating-continue
bugprone-move-forwarding-reference bugprone-copy-constructor-init bugprone-shared-ptr-array-mismatch
cppcoreguidelines-avoid-capturing-lambda-coroutines""".split()
RUFF = "F,E9,PLE,W605,B006,B015,B018,B020"    # names, syntax, and what is never meant
OWN_TOOLS = f"{ROOT}/build/tools/bin"    # from pip: Debian 12 has no ruff
FLAGS = ["-std=c++23", "-I.", '-DSKUA_VERSION="0"', "-D_FILE_OFFSET_BITS=64"]


def git(*command):
    return subprocess.run(["git", *command], cwd=ROOT, capture_output=True, text=True)


def new_files(everything):
    """Files that are newer than FIRST and have changed since CHECKED, or, unless `everything`, differ from main. None: FIRST is not here."""
    if git("cat-file", "-e", FIRST + "^{commit}").returncode != 0:
        return None
    found = set(git("diff", "--diff-filter=A", "--name-only", FIRST).stdout.split())
    found |= set(git("ls-files", "--others", "--exclude-standard").stdout.split())
    base = CHECKED if git("cat-file", "-e", CHECKED + "^{commit}").returncode == 0 else FIRST
    if not everything:
        main = next((b for b in ("main", "origin/main") if git("rev-parse", "-q", "--verify", b).returncode == 0), "HEAD")
        base = git("merge-base", "HEAD", main).stdout.strip() or "HEAD"
    found &= set(git("diff", "--name-only", base).stdout.split()) | set(git("ls-files", "--others", "--exclude-standard").stdout.split())
    return sorted(path for path in found if os.path.exists(f"{ROOT}/{path}"))


def checked(version, settings, files, command):
    """What a tool says of these files; nothing if it has found them fine before."""
    key = hashlib.sha256(repr((version, settings, files)).encode())
    for path in files:
        with open(f"{ROOT}/{path}", "rb") as f:
            key.update(f.read())
    stamp = f"{ROOT}/build/checked/{key.hexdigest()[:32]}"
    if os.path.exists(stamp):
        return ""
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode == 0:
        os.makedirs(os.path.dirname(stamp), exist_ok=True)
        open(stamp, "w").close()
        return ""
    return done.stdout


def tool(name, *places):
    """Its path and version; None, with a sentence, if it is missing."""
    path = next((p for p in (*places, shutil.which(name)) if p and os.path.exists(p)), None)
    if path is None:
        print(f"{name} is missing, so nothing is checked with it; `make deps` installs it", file=sys.stderr)
        return None
    return path, subprocess.run([path, "--version"], capture_output=True, text=True).stdout


def check_cpp(files, new, pool):
    """One run for several sources that can be joined, since most of the time goes into reading headers."""
    sources = [path for path in files if path.endswith(".cc")]
    if not sources or not (tidy := tool("clang-tidy-19")):
        return []
    checks = "--checks=-*," + ",".join(TIDY)
    only = "[" + ",".join(f'{{"name":"{path}"}}' for path in new) + "]"

    def together(paths):
        name = f"build/checked/{hashlib.sha256(' '.join(paths).encode()).hexdigest()[:16]}.cc"
        join.write_if_changed(f"{ROOT}/{name}", "".join(f'#include "{path}"\n' for path in paths))
        command = [tidy[0], "--quiet", "--warnings-as-errors=*", "--header-filter=.*", f"--line-filter={only}", checks, name, "--", *FLAGS]
        said = checked(tidy[1], checks, paths, command)
        if "clang-diagnostic-error" in said and len(paths) > 1:  # they cannot be joined after all
            return "".join(together([path]) for path in paths)
        return said

    join.MOST_LINES = 5000
    return [pool.submit(together, unit.files) for unit in join.joined(sources)]


def check_python(files, pool):
    sources = [path for path in files if path.endswith(".py")]
    typed = [path for path in sources if not path.startswith("tests/")]
    runs = []
    if sources and (ruff := tool("ruff", f"{OWN_TOOLS}/ruff")):
        command = [ruff[0], "check", "--quiet", "--no-cache", "--output-format=concise", "--select=" + RUFF, *sources]
        runs.append(pool.submit(checked, ruff[1], RUFF, sources, command))
    if typed and (mypy := tool("mypy", "/usr/bin/mypy")):
        command = [mypy[0], "--strict", "--no-error-summary", "--cache-dir=build/checked/mypy", "--scripts-are-modules", *typed]
        runs.append(pool.submit(checked, mypy[1], "", typed, command))
    return runs


def main():
    os.chdir(ROOT)
    new = new_files(True)
    if new is None:
        print(f"commit {FIRST} is not in this clone, so nobody can tell which files are new: they are not checked", file=sys.stderr)
        return 0
    files = [path for path in new if not path.startswith("tests/unit/")] if "--all" in sys.argv else new_files(False)
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        said = [run.result() for run in check_cpp(files, new, pool) + check_python(files, pool)]
    complaints = [re.sub("^" + re.escape(ROOT) + "/", "", line) for text in said for line in text.splitlines()
                  if not re.match(r"\d+ warnings|Suppressed|Use -header", line)]
    print("\n".join(complaints), end="\n" if complaints else "")
    return 1 if any(said) else 0


if __name__ == "__main__":
    sys.exit(main())
