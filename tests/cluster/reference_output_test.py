#!/usr/bin/env python3
"""The pages on metrics and JSON say what the programs of a cluster print (tests/tools/reference.py)."""
import json
import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), folder) for folder in ("..", "../tools")]
import reference_json
import reference_metrics
from harness import Cluster, main, promise
from reference_pages import assert_current

# They run in this order. `|` ends the command's name; a line without it only prepares for later ones.
COMMANDS = """
volume create /v --quota 1G
volume create /copy
policy set | /v retention=1d commit=5s
put | /v/a
put | /v/a
cp | skua:/v/a skua:/v/b
ls | /v
tree | /v
find | /v
stat | /v/a
du | /v
df | /v
xattr set /v/a user.color green
xattr get | /v/a user.color
xattr list | /v/a
snapshot create | /v first
mv /v/b /v/c
snapshot diff | /v first
snapshot diff | /v first --count
snapshot list | /v
mirror | /v --to skua:/copy --state {scratch}/mirrors
versions | /v/a
rm /v/c
versions | -r /v
undelete | -r /v
purge | /v/a
policy get | /v
policy apply | /v --dry-run
volume list |
bench disk | {scratch} --mib 8 --seconds 0.01
bench io | --mib 8 --rounds 1 --seconds 0.01 --workload sequential --stages
bench meta | --count 4
admin key add lab --volume /v --squash 1:1 --expires 1d
admin key list |
admin servers |
admin backup | {scratch}
admin scrub | --now blocks-0
admin upgrade |
cluster status | --dir {scratch}/cluster
top |
snapshot schedule | /v weekly=1
"""


@promise
def the_metrics_page_is_current() -> None:
    assert_current(reference_metrics.PAGE, reference_metrics.page())


@promise
def all_printed_fields_are_listed_with_their_types() -> None:
    with Cluster(disks=3, shards=1, options=("--set", "dead_after=1h")) as c:
        c.wait_for_level()
        differences = []
        for line in COMMANDS.strip().splitlines():
            name, prints, _ = line.partition(" |")
            words = [word.format(scratch=c.scratch) for word in line.split() if word != "|"]
            done = c.skua(*words, *(["--json"] if prints else []), input=b"x" * 100_000)
            if prints:
                differences += reference_json.differences_from_output(f"skua {name}", json.loads(done.stdout))
        differences += reference_json.differences_from_output("skua status", c.status())
    assert not differences, "\n".join(differences)


main()
