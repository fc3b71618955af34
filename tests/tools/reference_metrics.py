"""docs/reference/metrics.md: what the programs of a local cluster serve at /metrics.

The string literals of the source say which names exist, and each program is asked until it has served all of its own. So the page
does not depend on timing. LISTED has the metrics that need /dev/fuse or a rare state."""
import contextlib
import functools
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from harness import Cluster, wait_for
from reference_pages import NOTICE, escaped, in_source, joined, sources, table
from watching import ask, free_port, watched

PAGE = "docs/reference/metrics.md"


class Metric(NamedTuple):
    kind: str
    labels: tuple[str, ...]
    help: str


class Section(NamedTuple):
    title: str
    asked: str                   # the process whose answer is used
    prefixes: tuple[str, ...]    # of the names, after skua_
    note: str
    path: str = "/metrics"


SECTIONS = (
    Section("The cluster", "registry", ("cluster_",), "Each `skua-registry` serves these at `/metrics/cluster`. Each reports on the whole "
            "cluster, so combine their values with `max`, not `sum`.", "/metrics/cluster"),
    Section("All servers", "registry", ("build_", "key_"), "`skua-registry`, `skua-cdc`, `skua-shard` and `skua-blocks` serve these."),
    Section("Metadata servers", "registry", ("requests_", "metadata_", "clock_", "log_", "group_"),
            "`skua-registry`, `skua-cdc` and `skua-shard` serve these."),
    Section("Block servers", "blocks", ("disk_",), "`skua-blocks` serves these."),
    Section("Mounts", "", ("mount_",), "`skua-fuse` serves these, and `skua_build_info`."),
    Section("S3 gateways", "s3", ("s3_",), "`skua-s3` serves these."),
    Section("Mirrors", "mirror", ("mirror_",), "`skua mirror` serves these."),
)
LISTED = {
    "skua_cluster_server_slow": Metric("gauge", ("server",), "1 if the block server moves data much more slowly than the others"),
    "skua_cluster_disk_slow": Metric("gauge", ("disk", "server"), "1 if the disk is much slower than the others of its class"),
    "skua_cluster_key_expiry_seconds": Metric("gauge", ("key",), "Time until the named key expires; infinite and without a key if none will"),
    "skua_mount_operation_seconds": Metric("histogram", ("operation",), "How long requests of programs took, by operation"),
    "skua_mount_errors_total": Metric("counter", ("error",), "Errors that programs got; ENOENT and ENODATA are usual"),
    "skua_mount_read_bytes_total": Metric("counter", (), "Bytes that programs read"),
    "skua_mount_written_bytes_total": Metric("counter", (), "Bytes that programs wrote"),
    "skua_mount_requests_waiting": Metric("gauge", (), "Requests of programs that are not answered yet"),
    "skua_mount_waits_for_servers": Metric("gauge", (), "1 if programs have waited for servers for seconds"),
    "skua_mount_unstored_bytes": Metric("gauge", (), "Bytes that programs wrote and that are not stored yet"),
    "skua_mount_degraded_reads_total": Metric("counter", (), "Reads that computed missing bytes from parity"),
    "skua_mount_failed_block_requests_total": Metric("counter", (), "Requests to block servers that failed"),
}
REMARKS = {
    "skua_cluster_unreadable_spans": "A silent disk counts only once it is dead.",
    "skua_cluster_survey_complete": "They may also be absent.",
    "skua_key_sent_bytes_total": "Bytes that a client reads through shared memory are not counted.",
}


def names_in_source() -> set[str]:
    literals = {name for text in sources().values() for name in re.findall(r'"(skua_[a-z0-9_]*[a-z0-9])"', text)}
    return {re.sub("_(bucket|sum|count)$", "", name) for name in literals}


def names_of(section: Section) -> list[str]:
    return sorted(name for name in names_in_source() if name.removeprefix("skua_").startswith(section.prefixes))


def differences_from_source() -> list[str]:
    names = names_in_source()
    placed = {name for section in SECTIONS for name in names_of(section) if section.asked or name in LISTED}
    found = [f"{name} needs a prefix in SECTIONS, or a line in LISTED" for name in sorted(names - placed)]
    found += [f"the source has no metric {name}" for name in sorted({*LISTED, *REMARKS} - names)]
    found += [f"the source has another help text for {name}" for name, metric in LISTED.items() if not in_source(metric.help)]
    return [f"tests/tools/reference_metrics.py: {one}" for one in found]


def parsed(text: str) -> dict[str, Metric]:
    """The text format of Prometheus."""
    found = {}
    for name, help_text, kind, sample in re.findall(r"^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)\n(.*)", text, re.MULTILINE):
        labels = re.findall(r'(\w+)="(?:\\.|[^"\\])*"', sample)
        found[name] = Metric(kind, tuple(label for label in labels if label != "le"), help_text)
    return found


@contextlib.contextmanager
def monitored(c: Cluster, program: str, *words: str) -> Iterator[str]:
    """Runs a program; yields the address of its metrics."""
    address = f"127.0.0.1:{free_port()}"
    with subprocess.Popen([c.binary(program), *words, "--monitor", address], env=c.env, stdout=subprocess.DEVNULL) as process:
        try:
            yield address
        finally:
            process.kill()


def served(address: str, path: str, names: list[str]) -> dict[str, Metric]:
    found: dict[str, Metric] = {}

    def complete() -> bool:
        found.update(parsed(ask(address, path)[1]))
        return all(name in found for name in names)
    try:
        wait_for(complete, 60)
    except AssertionError:
        raise AssertionError(f"{path} lacks {sorted(set(names) - set(found))}; if they are rare, add them to LISTED") from None
    return {name: found[name] for name in names}


@functools.cache
def all_metrics() -> dict[str, Metric]:
    found = dict(LISTED)
    with Cluster(disks=3, shards=1, options=("--set", "dead_after=1h")) as c, contextlib.ExitStack() as running:
        c.wait_for_level()
        addresses = {"registry": watched(c, "registry-0"), "blocks": watched(c, "blocks-0")}
        for volume in ("/source", "/copy"):    # these requests are also counted for a key
            c.skua("volume", "create", volume)
        gateway = f"127.0.0.1:{free_port()}"
        addresses["s3"] = running.enter_context(monitored(c, "skua-s3", "--listen", gateway, "--spool", c.scratch, "--log-level", "error"))
        addresses["mirror"] = running.enter_context(
            monitored(c, "skua", "mirror", "/source", "--to", "skua:/copy", "--every", "1h", "--state", str(Path(c.scratch, "mirrors"))))
        wait_for(lambda: ask(gateway, "/")[0], 60, "an answer of the gateway")    # it counts this request
        for section in SECTIONS:
            if section.asked:
                found |= served(addresses[section.asked], section.path, [name for name in names_of(section) if name not in LISTED])
    return found


def row(name: str) -> tuple[str, str, str, str]:
    metric = all_metrics()[name]
    meaning = f"{escaped(metric.help)}. {REMARKS.get(name, '')}".strip()
    return f"`{name}`", metric.kind, ", ".join(f"`{label}`" for label in metric.labels), meaning


def page() -> str:
    differences = differences_from_source()
    assert not differences, "\n".join(differences)
    paragraphs = ["# Metrics", "A program that runs with `--monitor ADDRESS` serves its metrics for Prometheus at `/metrics`. "
                  "[Daily work](../operating/operations.md) says how to collect them.", NOTICE]
    for section in SECTIONS:
        paragraphs += [f"## {section.title}", section.note, table(("metric", "type", "labels", "meaning"), map(row, names_of(section)))]
    return joined(paragraphs)
