"""The measurements of maps run, and their figures are plausible."""

import pytest

from tmesh_lab.experiments.poses import maps


def test_gtsam_finds_the_same_best_solution():
    pytest.importorskip("gtsam", reason="the extra gtsam is in no lock")
    for row in maps.measure_honest(range(3), sizes=(7,)):
        assert row["ratio"] == pytest.approx(1, abs=0.1)
