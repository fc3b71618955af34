#!/usr/bin/env python3
"""What `make check` runs, remembers and says (tests/check.py), and what tests/run.py counts as a test's processor time."""
import contextlib
import io
import os
import shlex
import sys
import tempfile
from pathlib import Path
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import check
from harness import ROOT, main, promise, run


@contextlib.contextmanager
def repository():
    with tempfile.TemporaryDirectory(prefix="skua-test-") as root:
        Path(root, ".gitignore").write_text("build\n")
        for command in (["init", "-q"], ["add", "."], ["-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "-qm", "first"]):
            run("git", *command, cwd=root)
        yield root


def checked(root, named=(), **parts):
    """Whether all parts have passed, which ones have run, and what was printed."""
    ran = Path(root, "build/ran")
    ran.unlink(missing_ok=True)
    commands = {name: check.Part(f"echo {name} >> {ran}", command, reads_manual=name != "code") for name, command in parts.items()}
    with contextlib.redirect_stdout(io.StringIO()) as said:
        passed = check.check(root, commands, named)
    return passed, ran.read_text().split() if ran.exists() else [], said.getvalue()


@promise
def an_interrupted_check_goes_on_with_the_part_that_it_was_in():
    with repository() as root:
        passed, ran, said = checked(root, first="echo 7 passed, 0 failed", second=f"kill -INT {os.getpid()}", third="true")
        assert (passed, ran) == (False, ["first", "second"]) and said.count("not run") == 2, said
        passed, ran, said = checked(root, first="false", second="true", third="true")
        assert (passed, ran) == (True, ["second", "third"]), said
        assert "7 checks" in said and f"on commit {check.git(root, 'rev-parse', '--short', 'HEAD')}:" in said, said


@promise
def a_part_that_fails_or_is_skipped_stops_no_other_and_runs_again():
    with repository() as root:
        passed, ran, said = checked(root, broken="false", skipped="echo skip it: why", fine="true")
        assert (passed, ran) == (False, ["broken", "skipped", "fine"]) and "build/check/broken.log" in said, said
        assert checked(root, broken="true", skipped="true", fine="true")[:2] == (True, ["broken", "skipped"])


@promise
def variables_of_make_cannot_narrow_a_check_and_skipped_tests_are_shown():
    with repository() as root, mock.patch.dict(os.environ, SUITES="unit"):
        passed, _, said = checked(root, part='test -z "$SUITES" && echo "ok one" && echo "    skip other: why"')
        assert passed and "1 checks, 1 skipped" in said, said


@promise
def a_part_that_has_skipped_a_test_runs_again_only_if_it_is_named():
    with repository() as root:
        assert checked(root, part='echo "ok one"; echo "skip other: the machine is busy"')[0]
        assert checked(root, part="true")[:2] == (True, [])
        assert checked(root, named=["part"], part="true")[:2] == (True, ["part"])


@promise
def a_result_counts_only_for_the_files_that_it_was_taken_on():
    with repository() as root:
        assert checked(root, part="true")[:2] == (True, ["part"])
        Path(root, "new.cc").write_text("")
        passed, ran, said = checked(root, part="true")
        assert (passed, ran) == (True, ["part"]) and "with uncommitted changes" in said, said
        assert not checked(root, editing="echo more > new.cc")[0]
        assert run("git", "status", "--short", cwd=root).stdout == b"?? new.cc\n"


@promise
def a_change_of_the_manual_repeats_only_the_parts_that_read_it():
    with repository() as root:
        assert checked(root, code="true", examples="true")[:2] == (True, ["code", "examples"])
        Path(root, "README.md").write_text("")
        assert checked(root, code="true", examples="true")[:2] == (True, ["examples"])
        Path(root, "new.cc").write_text("")
        assert checked(root, code="true", examples="true")[:2] == (True, ["code", "examples"])


@promise
def the_parts_of_the_long_tests_run_every_program_exactly_once():
    def listed(command):
        return run(sys.executable, *shlex.split(command), "--list", cwd=ROOT).stdout.decode().split()
    commands = [command for part in check.LONG_PARTS.values() for command in part.commands if command.startswith("tests/run.py")]
    everything = listed("tests/run.py --long")
    assert "tests/cluster/kills_long.py" in everything, everything
    assert sorted(name for command in commands for name in listed(command)) == sorted(everything)


BUSY_DAEMON = """
import os, sys, time
reader, writer = os.pipe()
if os.fork() == 0:
    if daemon := os.fork():
        os.write(writer, b"%d" % daemon)
        os._exit(0)
    while time.process_time() < 0.5:
        pass
    os._exit(0)
daemon = int(os.read(reader, 20))
while os.path.exists(f"/proc/{daemon}"):
    time.sleep(0.05)
sys.exit(3)
"""


@promise
def the_processor_time_of_a_test_includes_servers_that_have_left_their_parent():
    with tempfile.NamedTemporaryFile() as used:
        done = run(sys.executable, f"{ROOT}/tests/processor_time.py", used.name, sys.executable, "-c", BUSY_DAEMON, check=False)
        assert done.returncode == 3 and float(used.read()) >= 0.5, done


main()
