"""The older tables of maps run, and their figures are plausible."""

from tmesh_lab.legacy.experiments import map_tables


def test_each_step_of_the_collapse_lowers_the_error_of_a_radio_map():
    *_, row = map_tables.measure_steps(range(3), sizes=(64,))
    assert row["search, m"] > row["gossip and positions, m"] > 2 * row["final, m"]
