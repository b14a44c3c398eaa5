"""A run counts a pose as broken exactly if one of its three errors exceeds its level."""

import math

import numpy as np
import pytest

from tmesh_robots.poses.trails.messages.encoded_map import Chart, Fix, ProtectionLevel
from tmesh_robots.simulation.levels import compare_levels, score_levels

#: In metres. Drone 3 has no levels, drone 4 lies, and drone 5 has no pose.
PLACES = [(0, 0, 0), (10, 0, 0), (0, 10, 0), (10, 10, 0), (5, 5, 0), (9, 9, 9)]
LEVELS = [(0.5, 0.2, 0.1), (0.6, 0.2, 0.1), (2.0, 0.2, 0.1), None, (0.1, 0.1, 0.1)]
HONEST = np.arange(6) != 4


def score(truth: np.ndarray, anchored: bool) -> dict:
    places = {n: (tuple(1000 * x for x in PLACES[n]), 3) for n in range(5)}
    fixes = {
        n: Fix(0, (0, 0, 0), (1, 0, 0, 0), (0.0,) * 10, 0, b"", level and ProtectionLevel(*level))
        for n, level in enumerate(LEVELS)
    }
    chart = Chart(places, fixes, anchored=anchored)
    return score_levels(*compare_levels(chart, truth, HONEST)).to_dict()


@pytest.mark.parametrize(
    ("drone", "error", "broken"),
    [
        (0, (0.3, 0.3, 0.19, 0.09), 0),
        (0, (0.4, -0.4, 0, 0), 1),
        (1, (0, 0, 0.21, 0), 1),
        (2, (0, 0, 0, 0.11), 1),
        (2, (0, 0, 0, math.tau), 0),
        (2, (3, 0, 1, 1), 1),
        (3, (9, 9, 9, 1), 0),
        (4, (9, 9, 9, 1), 0),
    ],
)
def test_any_error_beyond_an_honest_level_breaks_it(drone, error, broken) -> None:
    truth = np.column_stack([PLACES, np.zeros(6)])
    truth[drone] += error
    median = {"horizontal": 0.6, "vertical": 0.2, "heading": 0.1}
    counts = {"poses": 4, "with_levels": 3, "share": 0.75, "broken": broken}
    assert score(truth, anchored=True) == counts | {"median": median}


@pytest.mark.parametrize(("anchored", "broken"), [(False, 0), (True, 3)])
def test_a_rigid_motion_breaks_only_the_levels_of_an_anchored_map(anchored, broken) -> None:
    truth = np.array([(7 - y, x, z + 1, math.pi / 2) for x, y, z in PLACES])
    truth[4] += 50  # a liar has no say in the alignment
    assert score(truth, anchored)["broken"] == broken
