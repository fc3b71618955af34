"""docs/reference/commands.md: the --help of every program and command, and the keys of skua.conf, which no help lists."""
import functools
import os
import re
import textwrap
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from harness import BUILD, run
from reference_pages import NOTICE, escaped, joined, link, sources, table

PAGE = "docs/reference/commands.md"
METADATA_SERVERS = ("skua-registry", "skua-cdc", "skua-shard")
SERVERS = (*METADATA_SERVERS, "skua-blocks")
PROGRAMS = ("skua", *SERVERS, "skua-fuse", "skua-s3")
HELP_COLUMN, MOUNT_COLUMN = 30, 22    # where the explanations begin
MOUNT_OPTIONS = "Options for -o"

Option = tuple[str, str]    # as the help shows it, and its explanation
# Rows that the page explains once instead of under each command.
EVERYWHERE = {("-h,--help", "Print this help"), ("--version", "Print release, protocol and format"),
              ("--config TEXT", "Configuration file of the cluster"), ("--dir TEXT", "Folder of the cluster")}
COMMON = """\
Every program and command takes `-h` or `--help`. Every program takes `--version`, which prints its release, protocol and format.
The commands of `skua` take `--config FILE`, which names the [configuration](#configuration-keys). Those of `skua cluster` take
`--dir FOLDER` instead, and those of `skua internal` take neither.

The exit code is 0 for success, 1 for a failure, 2 for wrong options or arguments, and 130 if Ctrl-C has interrupted `skua`.

Options, mount options, policies and `skua.conf` read values in the same way:

| value | examples | notes |
|---|---|---|
| `SIZE` | `4096`, `64K`, `1.5G`, `100Gi`, `100gb`, `"2 TiB"` | Every unit is 1024 times the one before it, so `GB` means GiB. |
| `TIME` | `30`, `500ms`, `90s`, `5m`, `12h`, `7d`, `1w`, `1h30m` | `m` means minutes. There are no months or years. |
| a switch | `yes`, `no`, `true`, `false`, `on`, `off`, `1`, `0` | Write `--force=no` or `-o local_locks=no`. |

A number without a unit counts bytes or seconds, unless the option's name has a unit: `--scrub-days 14` and `--scrub-days 2w` are the same."""

CONFIGURATION = """\
All programs read one file with lines `key = value`, in which `#` begins a comment. `--config FILE` or `SKUA_CONFIG` names it.
Otherwise they take the first that exists of `./skua.conf`, `~/.config/skua/skua.conf`, `/etc/skua/skua.conf`, and that of the default local cluster.
An environment variable replaces the file's value, and an option replaces both. A path in the file is relative to the file's folder."""
LOCAL = "A local cluster records this number here. `skua cluster up` refuses to start if you change it."
KEYS = {    # key: whether an environment variable replaces it, and its meaning
    "cluster": (True, "The cluster's id, 16 hex digits. Programs refuse to start if the key belongs to another cluster."),
    "registry": (True, "Addresses of registry servers, separated by commas. One that answers is enough."),
    "key": (True, "The file with the client key. It must be readable only by its owner (`chmod 600`)."),
    "cluster_key": (True, "The file with the cluster key, which only servers and administrators need."),
    "block_cache": (True, "A block server's memory for data that was read (default: a sixteenth of the machine's)."),
    "loops": (True, "Event loops of clients, block servers and shard servers, 1 to 64 (default: one for every two processors, at most 8)."),
    "reservation": (True, "How long the id range of a silent client lasts. `skua cluster up --set reservation=TIME` writes this key. "
                          "A program that is stopped for longer loses what it has not finished writing."),
    "disks": (False, LOCAL),
    "shards": (False, LOCAL),
    "replicas": (False, LOCAL),
}


@dataclass
class Help:
    name: str    # "skua admin key add"
    summary: str
    usage: str
    options: list[Option] = field(default_factory=list)    # positional arguments first
    mount_options: list[Option] = field(default_factory=list)
    mount_notes: str = ""
    notes: list[str] = field(default_factory=list)
    example: str = ""
    commands: list["Help"] = field(default_factory=list)

    def with_commands(self) -> Iterator["Help"]:
        yield self
        for command in self.commands:
            yield from command.with_commands()


def rows_of(lines: list[str], column: int) -> list[Option]:
    """A name that reaches `column` has its explanation on the next line."""
    rows: list[Option] = []
    for line in lines:
        if not line[:column].strip():
            rows[-1] = (rows[-1][0], f"{rows[-1][1]} {line.strip()}".strip())
        elif line[column - 1:column] == " " and line[column:column + 1].strip() and not line.endswith(" REQUIRED"):
            rows.append((line[:column].strip(), line[column:]))
        else:
            rows.append((line.strip(), ""))
    return rows


@functools.cache
def help_of(name: str) -> Help:
    program, *words = name.split()
    text = run(os.path.join(BUILD, program), *words, "--help").stdout.decode()
    head, *paragraphs = re.split(r"\n\n+", text.strip())
    summary, usage = head.split("\nUsage: ")
    found = Help(name, summary, usage)
    for paragraph in paragraphs:
        title, *lines = paragraph.split("\n")
        if title in ("Positionals:", "Options:"):
            found.options += rows_of(lines, HELP_COLUMN)
        elif title == "Subcommands:":
            found.commands = [help_of(f"{name} {word}") for word, _ in rows_of(lines, HELP_COLUMN)]
        elif title == "Example:":
            found.example = textwrap.dedent("\n".join(lines))
        elif title.startswith(MOUNT_OPTIONS):
            found.mount_options = rows_of([line for line in lines if line.startswith(" ")], MOUNT_COLUMN)
            found.mount_notes = "\n".join(line for line in lines if not line.startswith(" "))
        else:
            found.notes.append(paragraph)
    return found


def all_commands() -> list[Help]:
    return [command for program in PROGRAMS for command in help_of(program).with_commands()]


def keys_in_source() -> set[str]:
    """The keys that skua.conf may have are the list of literals that includes these two."""
    lists = [m for text in sources().values() for m in re.findall(r'\{(?:\s*"\w+",?)+\s*\}', text)]
    return {key for one in lists if '"cluster_key"' in one and '"block_cache"' in one for key in re.findall(r"\w+", one)}


def option_table(options: list[Option]) -> str:
    def row(shown: str, meaning: str) -> tuple[str, str]:
        name, _, default = shown.removesuffix(" REQUIRED").partition("=") if shown.startswith("-") else (shown, "", "")
        remark = " (required)" if shown.endswith(" REQUIRED") else f" (default: `{default.strip('[]')}`)" if default else ""
        return f"`{name.replace(',', ', ')}`", escaped(meaning) + remark
    return table(("option", "meaning"), (row(*option) for option in options))


def shared_by(programs: tuple[str, ...], without: Collection[Option]) -> list[Option]:
    return [o for o in help_of(programs[0]).options if o not in without and all(o in help_of(p).options for p in programs)]


def section(command: Help, explained: set[Option], also: str = "") -> Iterator[str]:
    yield f"## {command.name}"
    yield escaped(command.summary.removesuffix(".")) + "."
    yield "    " + command.usage
    yield option_table([option for option in command.options if option not in explained])
    yield also
    yield "See also the [mount options](#mount-options)." if any(name == "-o TEXT" for name, _ in command.options) else ""
    yield from map(escaped, command.notes)
    yield "Commands: " + ", ".join(link(c.name) for c in command.commands) + "." if command.commands else ""
    yield "Example:\n\n" + textwrap.indent(command.example, "    ") if command.example else ""
    for below in command.commands:
        if below.options and set(command.options) - EVERYWHERE == set(below.options) - EVERYWHERE != set():
            yield from section(below, explained | set(command.options), f"It takes the options of {link(command.name)}.")
        else:
            yield from section(below, EVERYWHERE)


def paragraphs() -> Iterator[str]:
    of_servers = shared_by(SERVERS, EVERYWHERE)
    of_metadata = shared_by(METADATA_SERVERS, EVERYWHERE | set(of_servers))
    servers, metadata = "[all servers](#options-of-all-servers)", "[metadata servers](#options-of-metadata-servers)"
    yield "# Commands and options"
    yield f"This is what `--help` prints. {NOTICE}"
    yield ", ".join(map(link, ("Common options", *PROGRAMS, "Mount options", "Configuration keys"))) + "."
    yield from ("## Common options", COMMON)
    yield from ("### Options of all servers", "These are " + ", ".join(map(link, SERVERS)) + ".", option_table(of_servers))
    yield from ("### Options of metadata servers", "These are " + ", ".join(map(link, METADATA_SERVERS)) + ".", option_table(of_metadata))
    for program in PROGRAMS:
        if program in METADATA_SERVERS:
            yield from section(help_of(program), EVERYWHERE | {*of_servers, *of_metadata}, f"It takes the options of {servers} and of {metadata}.")
        elif program in SERVERS:
            yield from section(help_of(program), EVERYWHERE | set(of_servers), f"It takes the options of {servers}.")
        else:
            yield from section(help_of(program), EVERYWHERE)
    mount = help_of("skua-fuse")
    assert mount.mount_options, f"`skua-fuse --help` has no paragraph that begins with '{MOUNT_OPTIONS}'"
    yield from ("## Mount options", "Write them after `-o` or in `/etc/fstab`, separated by commas.")
    yield table(("option", "meaning"), ((f"`{name}`", escaped(meaning)) for name, meaning in mount.mount_options))
    yield escaped(mount.mount_notes)
    yield from ("## Configuration keys", CONFIGURATION)
    yield table(("key", "variable", "meaning"),
                ((f"`{key}`", f"`SKUA_{key.upper()}`" if variable else "", meaning) for key, (variable, meaning) in KEYS.items()))
    yield "The file that `skua admin key add` prints also contains its key, so it needs no second file."


def page() -> str:
    return joined(paragraphs())
