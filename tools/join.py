#!/usr/bin/env python3
"""Joins the sources of each library into a few compilation units: headers are read once for all of them, and a build from
nothing takes half the time.

    tools/join.py OUT NAME: FILE... NAME: FILE...

It writes OUT/NAME-N.cc, OUT/NAME.list (what is in them) and OUT/units.mk (UNITS_NAME := ...), where they have changed.

Files of one unit share their unnamed namespaces. Two files are joined only if neither uses a name that the other one defines
there; what this reading of the text overlooks is a compiler error, and is mended by another name. A file that includes the
kernel's headers stays alone, since those define again what the C library defines. So does one that includes RocksDB's:
clients use the rest of core/, and would take twice as long to start if they had to load that library. And so does one
that configures a library by a macro.
"""

import os
import re
import sys

MOST_LINES = 2500  # of a unit: one that has changed is soon made again, and every processor has its share
ALONE = set(os.environ.get("JOIN_ALONE", "").split())  # sources that will change often: each is a unit of its own
NO_NAMES = {"sizeof", "static_assert", "alignas", "decltype", "requires", "operator"}
UNIT_TOKENS = re.compile(r"[A-Za-z_]\w*")
DEFINED = re.compile(
    r"\b(?:struct|class|enum class|enum|union|concept)\s+(\w+)"  # types
    r"|\busing\s+(\w+)\s*="
    r"|\b(\w+)\s*(?:\[[^\]]*\])?\s*(?:=|\{)"  # values
    r"|\b(\w+)\s*\("  # functions
    r"|\b(\w+)\s*;"
)


def blanked(text: str) -> str:
    """The source without comments and literals."""
    pattern = r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<![0-9A-Za-z_])\'(?:\\.|[^\'\\\n])*\''
    return re.sub(pattern, " ", text, flags=re.DOTALL)


def unnamed_parts(code: str) -> str:
    """What stands directly in unnamed namespaces, without the bodies of functions and types."""
    out: list[str] = []
    for start in re.finditer(r"\bnamespace\s*\{", code):
        depth = 1
        for c in code[start.end() :]:
            depth -= c == "}"
            if depth == 0:
                break
            if depth == 1:
                out.append(c)
            depth += c == "{"
    return "".join(out)


def names_of(code: str) -> set[str]:
    declared = re.sub(r"=[^=;]*;", "=;", unnamed_parts(code))  # what a constant is made of is defined elsewhere
    found = {name for match in DEFINED.finditer(declared) for name in match.groups() if name}
    found = {name for name in found if name not in NO_NAMES and not re.fullmatch(r"[A-Z][A-Z_]+", name)}  # TEST(...) is used, not defined
    found |= set(re.findall(r"^\s*#\s*define\s+(\w+)", code, re.MULTILINE))
    found |= set(re.findall(r"^static\s[^;={(]*?\b(\w+)\s*[=({;]", code, re.MULTILINE))
    return found


def write_if_changed(path: str, text: str) -> None:
    try:
        with open(path, encoding="utf-8") as f:
            if f.read() == text:
                return
    except FileNotFoundError:
        pass
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


class Unit:
    def __init__(self) -> None:
        self.files: list[str] = []
        self.lines = 0
        self.names: set[str] = set()
        self.words: set[str] = set()

    def takes(self, lines: int, names: set[str], words: set[str]) -> bool:
        return self.lines + lines <= MOST_LINES and not names & self.words and not self.names & words

    def add(self, path: str, lines: int, names: set[str], words: set[str]) -> None:
        self.files.append(path)
        self.lines += lines
        self.names |= names
        self.words |= words


def joined(files: list[str]) -> list[Unit]:
    units: list[Unit] = []
    for path in files:
        with open(path, encoding="utf-8") as f:
            text = f.read()
        code = blanked(text)
        names, words, lines = names_of(code), set(UNIT_TOKENS.findall(code)), text.count("\n")
        if re.search(r"^#include (<linux/|.*rocksdb|.*-inl)|^#define (SPDLOG|XXH)_", text, re.MULTILINE) or path in ALONE:
            lines = MOST_LINES
        unit = next((u for u in units if u.takes(lines, names, words)), None)
        if unit is None:
            unit = Unit()
            units.append(unit)
        unit.add(path, lines, names, words)
    return units


def main() -> None:
    out = sys.argv[1]
    libraries: dict[str, list[str]] = {}
    members: list[str] = []
    for word in sys.argv[2:]:
        if word.endswith(":"):
            members = libraries[word[:-1]] = []
        else:
            members.append(word)
    make = ""
    for library, members in libraries.items():
        names = []
        listed = ""
        for n, unit in enumerate(joined(members)):
            name = f"{library}-{n}"
            names.append(name)
            listed += f"{name}: {' '.join(unit.files)}\n"
            write_if_changed(f"{out}/{name}.cc", "".join(f'#include "{path}"\n' for path in unit.files))
        write_if_changed(f"{out}/{library}.list", listed)
        make += f"UNITS_{library} := {' '.join(names)}\n"
    write_if_changed(f"{out}/units.mk", make)


if __name__ == "__main__":
    main()
