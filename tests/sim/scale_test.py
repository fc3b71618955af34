#!/usr/bin/env python3
"""The simulation behind `make scale`, at sizes that take seconds."""
import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), d) for d in ("..", "../scale")]
from harness import BUILD, main, promise
from scale import busiest, chance_of_loss, simulate


@promise
def every_client_hears_of_dead_disks_and_the_traffic_of_each_does_not_grow():
    small, large = (simulate(BUILD, "control", machines) for machines in (20, 40))
    for control in (small, large):
        assert (control["dead_disks"], control["clients_behind"], control["refused"]) == (101, 0, 0), control
    assert busiest(large, "mbit_per_s") < 2.2 * busiest(small, "mbit_per_s"), (small, large)


@promise
def twice_the_machines_repair_a_disk_in_half_the_time():
    small, large = (simulate(BUILD, "disk", machines) for machines in (50, 100))
    assert 0.4 < large["repair_s"] / small["repair_s"] < 0.65, (small, large)


@promise
def disks_of_different_sizes_fill_up_together():
    assert max(most - least for least, most in simulate(BUILD, "fill", 30)["days"]) <= 5


@promise
def the_chance_of_loss_agrees_with_a_case_that_can_be_worked_out_by_hand():
    # With one parity block and instant repair, data is lost if a second failure comes while the first is not yet declared dead.
    failures = 300 * (100 * 0.02 + 0.01)
    repair = {"declared_dead_s": 1, "survey_s": 0, "blocks": 5e8, "repair_s": 1e-9}
    assert abs(chance_of_loss(300, 4, 1, repair) / (failures * failures / (365 * 86400)) - 1) < 0.01


main()
