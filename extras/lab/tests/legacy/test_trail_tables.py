"""The tables of `tmesh measure trail` that no page shows still run."""

from extras.lab.tests.test_trails import measure
from tmesh_lab.legacy.experiments import trail_floods, trail_tables


def test_an_honest_dense_swarm_counts_as_backed():
    (row,) = measure(trail_tables.measure_backed, "^7")
    assert (row["runs"], row["backed"], row["backed and off"]) == (2, 2, 0)


def test_a_flood_costs_more_steps_than_the_same_flight_without_liars():
    (row,) = measure(trail_floods.measure_floods, "2 of 7")
    assert row["runs"] == 8
    assert 1 < float(row["most steps, honest = 1"]) < 3


def test_two_groups_withhold_at_least_the_smaller_for_a_true_reason():
    row, *_ = measure(trail_tables.measure_motions, "two groups, 7")
    assert row["drones withheld"] >= row["with a true reason"] >= 2 * 2


def test_the_covariances_have_a_row_for_each_coordinate():
    rows = measure(trail_tables.measure_covariances, "^7")
    assert len(rows) == 4
    assert all(0.1 < float(row["median, deviations"]) < 3 for row in rows)
