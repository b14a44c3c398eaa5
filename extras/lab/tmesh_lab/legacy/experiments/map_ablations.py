"""`tmesh measure map ablations`: what goes wrong without each rule of the search."""

import itertools
from collections.abc import Iterator, Sequence
from pathlib import Path
from unittest import mock

import numpy as np

from tmesh.fusion import fuse
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.poses.maps import OFF_METRES, WRONG_IDENTITIES
from tmesh_lab.experiments.poses.public_maps import SCENES, count_right, read_scene
from tmesh_lab.experiments.poses.worlds import World, draw_world
from tmesh_robots.simulation.site import SENSORS

#: Each ablation's changes to the fields of `RECIPE`.
ABLATIONS = {
    "nothing": {},
    "trust in ends that see each other": {"glance_trust": 1},
    "trust in common observers": {"least_observers": 1e9},
    "sharing each author's trust": {"least_trust": 1e9},
    "blame for near strangers": {"stranger_range": 0},
    "half of the attempts": {"attempts": RECIPE.attempts // 2},
}

#: Without any lie, the rim of a map of 1,000 robots errs by more than `OFF_METRES`.
LARGE_OFF_METRES = 6.0


def measure_ablations(folder: Path) -> Iterator[Row]:
    """Count the attacked worlds that are off, and the real scans that are right and wrong."""
    small = [*_draw_worlds(64, 9, range(10)), *_draw_worlds(64, 21, range(10))]
    large, scenes = _draw_worlds(1000, 140, range(2)), [read_scene(folder, name) for name in SCENES]
    for name, changes in ABLATIONS.items():
        with mock.patch.dict(vars(RECIPE), changes):
            scans = [count_right(fuse(evidence).value.poses, truth) for evidence, truth in scenes]
            right, wrong = np.sum(scans, axis=0).tolist()
            row = {
                "without": name,
                f"64 robots: off of {len(small)}": _count_off(small, OFF_METRES),
                f"1,000 robots: off of {len(large)}": _count_off(large, LARGE_OFF_METRES),
                "scans: right": right,
                "scans: wrong": wrong,
            }
        yield row


def _draw_worlds(agents: int, liars: int, seeds: range) -> list[World]:
    cases = itertools.product(SENSORS, ("turn", "fold", "fold-quietly"), seeds)
    return [
        draw_world(agents, seed, sensor, liars, lie, WRONG_IDENTITIES)
        for sensor, lie, seed in cases
    ]


def _count_off(worlds: Sequence[World], metres: float) -> int:
    return sum(bool(w.measure_errors(fuse(w.evidence).value).max() > metres) for w in worlds)
