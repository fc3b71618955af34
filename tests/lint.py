#!/usr/bin/env python3
"""What a machine can check of CONTRIBUTING.md: the arrows between folders, where co_await may stand, sizes of files,
left-over markers; that declarations remain what earlier releases read and write (tests/declarations.py); and that references
between the manual and the code lead somewhere (tests/references.py).
Prints path:line: complaint; exit 1 if there is any. tests/tree/lint_test.py runs it."""
import os, re, subprocess, sys

import declarations, references

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
CORE = {"core/base": set(), "core/wire": {"core/base"}, "core/async": {"core/base"}, "core/net": {"core/base", "core/wire", "core/async"},
        "core/store": {"core/base", "core/wire"}, "core/data": {"core/base", "core/wire"},
        "core/cluster": {"core/base", "core/wire", "core/async", "core/net", "core/data"}}
ALL_CORE = set(CORE)
ROLES = {"registry", "shard", "cdc", "blocks"}
MAY = dict(CORE, raft=ALL_CORE, registry=ALL_CORE | {"raft"}, shard=ALL_CORE | {"raft"}, cdc=ALL_CORE | {"raft"}, blocks=set(ALL_CORE),
           client=set(ALL_CORE), **{"client/cli": ALL_CORE | {"client"}, "fuse": ALL_CORE | {"client"}, "s3": ALL_CORE | {"client"}})
WITHOUT_DESTRUCTOR = {"InodeId", "Protocols", "RenameFlags"}
# Each uses only those before it. A subfolder follows its folder.
CLIENT_LAYERS = ("map", "meta", "space", "data", "vfs", "tree", "host", "mounts", "admin", "admin/check", "admin/recovery", "admin/backup",
                 "admin/status", "setup", "local", "api", "cli")
MAX_LINES, MAX_MESSAGES = 700, 1000       # a messages.h is a list of declarations, read by looking up


def files():
    out = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.cc", "*.h"], cwd=ROOT, capture_output=True, text=True)
    return [f for f in out.stdout.split() if os.path.exists(os.path.join(ROOT, f))]


def folder_of(path):
    for name in sorted(MAY, key=len, reverse=True):
        if path.startswith(name + "/"):
            return name
    return None


def check_includes(path, text, complain):
    folder = folder_of(path)
    if not folder:
        return
    for m in re.finditer(r'^#include "([^"]+)"', text, re.M):
        target = m[1]
        other = folder_of(target)
        if other is None or other == folder or other in MAY[folder]:
            continue
        if folder not in CORE and folder != "raft" and target in {r + "/messages.h" for r in ROLES}:
            continue
        complain(m.start(), f"{folder} may not include {target}")


def check_client_layers(path, text, complain):
    layer = lambda p: max((i for i, name in enumerate(CLIENT_LAYERS) if p.startswith(f"client/{name}/")), default=None)
    for m in re.finditer(r'^#include "([^"]+)"', text, re.M):
        if layer(path) is not None and (layer(m[1]) or 0) > layer(path):
            complain(m.start(), f"{os.path.dirname(path)} may not include {m[1]}")


def check_wire_types(path, text, complain):
    if not path.startswith(("fuse/", "s3/", "client/cli/", "client/api/")):
        return
    for m in re.finditer(r"\b(shard|cdc)::", blanked(text)):
        complain(m.start(), f"a front end may not use {m[0]}; use the client library")
    for m in re.finditer(r'^#include ["<]((?:shard|cdc)/[^">]+)', text, re.M):
        complain(m.start(), f"a front end may not include {m[1]}; use the client library")


def blanked(s):
    """The source with comments, strings and character literals blanked, position for position."""
    pattern = r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<![0-9A-Za-z_])\'(?:\\.|[^\'\\\n])*\''
    return re.sub(pattern, lambda m: re.sub(r"[^\n]", " ", m[0]), s, flags=re.S)


def allowed_before(before):
    if before.startswith("#define "):
        return True
    if before in ("", "(void)", "co_return"):
        return True
    if re.fullmatch(r"CO_TRY_OK\(", before):
        return True
    if before.startswith(("CO_TRY(", "CO_TRY_AT(", "CO_TRY_OK_AT(")):
        return before.endswith(",") and "{" not in before
    if re.search(r"[^=!<>]=$", before):
        return not re.search(r"[(){}?]", before)
    return False


def check_co_await(s, complain):
    for m in re.finditer(r"\bco_await\b", s):
        at = m.start()
        if s[max(0, at - 9):at] == "operator ":
            continue
        start = max(s.rfind(c, 0, at) for c in ";{}") + 1
        before = s[start:at].strip()
        before = re.sub(r"^(?:(?:case [^:]+:|default:|else)\s*)+", "", before)
        while (loop := re.match(r"^(?:if|while|for)\s*\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)\s*", before)):
            before = before[loop.end():]
        for prefix in ("for (", "for("):
            if before.startswith(prefix):
                before = before[len(prefix):]
        if not allowed_before(before):
            complain(at, "co_await is not the whole right-hand side")
            continue
        depth = 0
        for i in range(at, len(s)):
            c = s[i]
            depth += (c in "([") - (c in ")]")
            if c in "{}":
                complain(at, "something is built in braces in a co_await statement")
                break
            if c == "?":
                complain(at, "?: in a co_await statement")
                break
            if c == ";" and depth <= 0:
                if "co_await" in s[at + 8:i]:
                    complain(at, "two co_awaits in one statement")
                break


def check_default_arguments(s, complain):
    """A default argument is built in the caller's co_await statement, where g++ 12 destroys an aggregate twice."""
    for function in re.finditer(r"\bTask<[^;{}()]*\((?:[^;{}]|\{\})*?\)\s*[;{]", s):
        for m in re.finditer(r"[(,]\s*(\w+) \w+ = \{\}", function[0]):
            if m[1] not in WITHOUT_DESTRUCTOR:
                complain(function.start(), f"{m[1]} is built in braces as a default argument of a coroutine; use a named constant")


def check_encoded_variants(s, complain):
    for m in re.finditer(r"\bwire::encode\((\w+::)?(Host)?Request[({]", s):
        complain(m.start(), "this compiles the codec of every request; use net::encodeRequest")


def main():
    found = 0
    for path in files():
        text = open(os.path.join(ROOT, path), errors="replace").read()

        def complain(at, why):
            nonlocal found
            found += 1
            print(f"{path}:{text.count(chr(10), 0, at) + 1}: {why}")

        check_includes(path, text, complain)
        check_client_layers(path, text, complain)
        check_wire_types(path, text, complain)
        code = blanked(text)
        if not path.startswith("tests/unit"):
            check_co_await(code, complain)
            check_default_arguments(code, complain)
        if path != "tests/unit/core/codec_test.cc":
            check_encoded_variants(code, complain)
        lines = text.count("\n")
        if lines > (MAX_MESSAGES if path.endswith("/messages.h") else MAX_LINES):
            complain(len(text), f"{lines} lines: is there a second idea in it?")
        for m in re.finditer(r"\b(TODO|FIXME|XXX)\b", text):
            complain(m.start(), "left open: " + m[1])
        for m in re.finditer(r"\bstd::(uniform_int_distribution|shuffle|random_device|hash<)", code):
            if not path.startswith("tests/") and path != "core/base/types.h":
                complain(m.start(), "two builds must agree: no " + m[0])
    broken = declarations.complaints() + references.complaints()
    for complaint in broken:
        print(complaint)
    sys.exit(1 if found or broken else 0)


if __name__ == "__main__":
    main()
