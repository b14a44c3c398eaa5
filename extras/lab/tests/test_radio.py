"""The measurement of a decision on one radio channel."""

import pytest

from tmesh_lab.experiments.radio import build_scenario, measure_run


@pytest.mark.parametrize("kind", ["choice", "map"])
def test_a_small_swarm_decides_among_droppers(kind):
    run = measure_run(build_scenario(10, 6, "802.11", kind, "droppers"), "droppers", seed=0)
    assert run["decided"] == run["right"] == 1
