#!/usr/bin/env python3
"""The generated pages are what the programs' help and the source say. tests/cluster/reference_output_test.py has the checks that need a cluster."""
import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), folder) for folder in ("..", "../tools", "../cluster")]
import reference_commands
import reference_json
import reference_metrics
from harness import main, promise
from reference_pages import assert_current


@promise
def the_commands_page_is_current() -> None:
    assert_current(reference_commands.PAGE, reference_commands.page())


@promise
def the_json_page_is_current() -> None:
    assert_current(reference_json.PAGE, reference_json.page())


@promise
def the_tables_agree_with_the_source() -> None:
    differences = reference_json.differences_from_help() + reference_json.differences_from_source() + reference_metrics.differences_from_source()
    assert not differences, "\n".join(differences)
    keys = reference_commands.keys_in_source() ^ set(reference_commands.KEYS)
    assert not keys, f"KEYS in tests/tools/reference_commands.py and the source differ in {sorted(keys)}"


@promise
def new_fields_and_other_types_are_noticed() -> None:
    differences = reference_json.differences_from_output
    assert differences("skua status", {"level": None, "groups": [{"lag": {"shard-0": 1}}], "repair": {"spans": 0}, "space": {"used": 1}}) == []
    for wrong in ({"tea": 1}, {"healthy": None}, {"level": True}, {"groups": [{"lag": {"shard-0": "1"}}]}, {"repair": {"tea": 0}}, {"disks": {}}):
        assert len(differences("skua status", wrong)) == 1, wrong


main(together=True)
