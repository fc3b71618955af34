"""docs/reference/json.md, from json_fields.txt. No run of a command shows all its fields, so that file is the source, and
the functions here compare it with the programs' help, their string literals and their output."""
import functools
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from reference_commands import all_commands
from reference_pages import NOTICE, in_source, joined, link, sources, table

PAGE = "docs/reference/json.md"
TABLE = "tests/tools/json_fields.txt"
TYPES = {"integer": (int,), "number": (int, float), "string": (str,), "boolean": (bool,), "object": (dict,)}
NO_FIELDS = {"hourly", "daily", "weekly", "monthly", "read", "write", "mixed"}    # the source writes these as it writes fields
COMPOSED = {"reads", "writes"}    # fields whose names the source puts together
INTRODUCTION = f"""\
These are the fields that commands print with `--json`. {NOTICE}

A command prints one object, unless its section says otherwise. `disks[].id` is a field of each object in the array `disks`, and `*` stands for any name.
Sizes are bytes. A time that ends in `_ns` counts nanoseconds since 1970; `_s`, `_ms` and `_us` are durations in seconds, milliseconds and microseconds.
Null means that the value is not known, unless the field says otherwise. Ids and times can exceed 2^53, so read integers with 64 bits."""


@dataclass
class Part:
    """A command, or fields that several commands share."""
    notes: list[str] = field(default_factory=list)
    fields: list[tuple[str, str, str]] = field(default_factory=list)    # path, type, meaning
    includes: list[tuple[str, str]] = field(default_factory=list)       # the beginning of their paths, and the shared part


@functools.cache
def parts() -> dict[str, Part]:
    found: dict[str, Part] = {}
    part = Part()
    for line in Path(__file__).with_name(Path(TABLE).name).read_text(encoding="utf-8").splitlines():
        if line.startswith("= "):
            part = found[line[2:]] = Part()
        elif line.startswith("  + "):
            prefix, dot, name = line[4:].rpartition(".")
            part.includes.append((prefix + dot, name))
        elif line.startswith("  "):
            path, kind, meaning = (*line.strip().split(" | "), "")[:3]
            part.fields.append((path, kind, meaning))
        elif line and not line.startswith("#"):
            part.notes.append(line)
    return found


def types_of(name: str, prefix: str = "") -> dict[str, str]:
    """The type of each path, with those of the shared parts."""
    types = {}
    for path, kind, _ in parts()[name].fields:
        if (shared := kind.rstrip("?")) in parts():
            types |= types_of(shared, f"{prefix}{path}.")
            kind = kind.replace(shared, "object")
        types[prefix + path] = kind
    for below, shared in parts()[name].includes:
        types |= types_of(shared, prefix + below)
    return types


def differences_from_output(command: str, output: object) -> list[str]:
    """Fields that the table lacks, or has with another type. A field that is not printed is no difference."""
    types = types_of(command)

    def in_value(path: str, kind: str, value: object) -> Iterator[str]:
        if value is None and kind.endswith("?"):
            return
        kind = kind.rstrip("?")
        if kind.endswith("[]") and isinstance(value, list):
            for one in value:
                yield from in_value(path + "[]", kind[:-2], one)
        elif type(value) not in TYPES.get(kind, ()):
            yield f"{command}: {path} is {value!r}, but {TABLE} says {kind}"
        elif isinstance(value, dict):
            yield from in_object(path + ".", value)

    def in_object(prefix: str, fields: dict[str, object]) -> Iterator[str]:
        for name, value in fields.items():
            path = prefix + ("*" if prefix + "*" in types else name)
            yield from in_value(path, types[path], value) if path in types else [f"{command}: {path} is not in {TABLE}"]

    objects = [one for one in (output if isinstance(output, list) else [output]) if isinstance(one, dict)]
    return sorted({difference for one in objects for difference in in_object("", one)})


def differences_from_help() -> list[str]:
    with_json = {c.name for c in all_commands() if any(name == "--json" for name, _ in c.options)}
    listed = {name for name in parts() if name.startswith("skua")}
    return [f"`{name}` {'is not in ' + TABLE if name in with_json else 'has no --json'}" for name in sorted(with_json ^ listed)]


def differences_from_source() -> list[str]:
    """Compares only names, because a literal does not say which command prints it. The registry's JSON is for its web page."""
    listed = {path.rpartition(".")[2] for part in parts().values() for path, _, _ in part.fields} - {"*"}
    found = [f"{TABLE} has the field {name}, but the source does not" for name in sorted(listed - COMPOSED) if not in_source(name)]
    for path, text in sources().items():
        if path.startswith(("client/", "blocks/", "core/")) and re.search("json", text, re.IGNORECASE):
            written = re.findall(r'\{"([a-z]\w*)",(?!\s*")|\w\["([a-z]\w*)"\]|[{ (]"([a-z]\w*)": [{["]', text)
            found += [f"{path} seems to print the field {name}: add it to {TABLE}, or to NO_FIELDS in tests/tools/reference_json.py"
                      for name in sorted({"".join(groups) for groups in written} - listed - NO_FIELDS)]
    return found


def shown_type(kind: str) -> str:
    name = kind.rstrip("?[]")
    text = link(name) if name in parts() else f"array of {name}s" if "[]" in kind else name
    return text + (" or null" if kind.endswith("?") else "")


def paragraphs() -> Iterator[str]:
    yield from ("# JSON output", INTRODUCTION)
    first_shared = next(name for name in parts() if not name.startswith("skua"))
    for name, part in parts().items():
        yield "## Fields that several commands share" if name == first_shared else ""
        yield f"{'##' if name.startswith('skua') else '###'} {name}"
        yield from part.notes
        yield table(("field", "type", "meaning"), ((f"`{path}`", shown_type(kind), meaning) for path, kind, meaning in part.fields))
        for prefix, shared in part.includes:
            yield f"{f'`{prefix[:-1]}`' if prefix else 'The object'} {'also ' if part.fields and not prefix else ''}has the fields of {link(shared)}."


def page() -> str:
    return joined(paragraphs())
