#!/usr/bin/env python3
"""Joins the sources of each library into a few compilation units: headers are read once for all of them, and a build from
nothing takes half the time.

    tools/join.py OUT NAME: FILE... NAME: FILE...

It writes OUT/NAME-FOLDER-N.cc, OUT/NAME.list (what is in them) and OUT/units.mk (UNITS_NAME := ...), where they have changed.

The files of a unit come from one folder, so they use the same templates, and a change seldom moves files of other folders.
They share their unnamed namespaces. Two files are joined only if neither uses a name that the other one defines there; what
this reading of the text overlooks is a compiler error, and is mended by another name.

A file that includes the kernel's headers stays alone, since those define again what the C library defines. So does one that
configures a library by a macro. Such units get no precompiled header either (BARE_UNITS). A file that is slow to compile
stays alone if it has the line "// Compiled alone.", so that a change of its neighbours does not wait for it.
"""

import os
import re
import sys

MOST_LINES = 1200  # of a unit: one that has changed is soon made again, and every processor has its share
NO_NAMES = set("sizeof static_assert alignas decltype requires operator const noexcept struct void bool int u8 u16 u32 u64".split())
UNIT_TOKENS = re.compile(r"(?<![\w.])(?<!->)(?<!std::)[A-Za-z_]\w*")  # members are never names of an unnamed namespace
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
    declared = re.sub(r"\busing [\w:]+;|\btemplate <[^<>]*>|\w+::\w+", " ", declared)  # these define nothing in the namespace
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
        self.bare = False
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
        bare = bool(re.search(r"^#include (<linux/|.*-inl)|^#define (SPDLOG|XXH|OPENSSL|BOOST|FUSE)_", text, re.MULTILINE))
        if bare or "// Compiled alone.\n" in text:
            lines = MOST_LINES
        unit = next((u for u in units if u.takes(lines, names, words)), None)
        if unit is None:
            unit = Unit()
            units.append(unit)
        unit.add(path, lines, names, words)
        unit.bare = bare
    return units


def units_of(library: str, files: list[str]) -> dict[str, Unit]:
    """The units of a library, by their names."""
    folders: dict[str, list[str]] = {}
    for path in files:
        folders.setdefault("".join(os.path.dirname(path).split("/")[1:2]), []).append(path)
    prefixes = {folder: library if folder in ("", library) else f"{library}-{folder}" for folder in folders}
    groups: dict[str, list[str]] = {}
    for folder, paths in folders.items():
        groups.setdefault(prefixes[folder], []).extend(paths)
    return {f"{prefix}-{n}": unit for prefix, paths in groups.items() for n, unit in enumerate(joined(paths))}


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
        units = units_of(library, members)
        for name, unit in units.items():
            write_if_changed(f"{out}/{name}.cc", "".join(f'#include "{path}"\n' for path in unit.files))
        write_if_changed(f"{out}/{library}.list", "".join(f"{name}: {' '.join(unit.files)}\n" for name, unit in units.items()))
        make += f"UNITS_{library} := {' '.join(units)}\n"
        make += f"BARE_UNITS += {' '.join(name for name, unit in units.items() if unit.bare)}\n"
    write_if_changed(f"{out}/units.mk", make)


if __name__ == "__main__":
    main()
