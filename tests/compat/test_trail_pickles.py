"""The objects of trails that the releases 0.5.0 and 0.4.0 pickled still load, and work.

They wrote the files with `write_pickle` and `write_older_pickle`.
"""

import dataclasses
import gzip
import math
import pickle
from pathlib import Path

import numpy as np
import pytest

import tmesh
from tmesh.fusion import Reason
from tmesh.poses.trails.recipe import RECIPE

PATH = Path(__file__).parent / "pickles" / "trails.pickle.gz"
OLDER_PATH = PATH.with_name("trails_0.4.0.pickle.gz")
ROBOTS, PICKLED, LATER = 4, range(20), range(20, 26)


def find_position(robot, time):
    centre = [8 * (robot % 2) - 4, 8 * (robot // 2) - 4, 5]
    return centre + 3 * np.sin(robot + time * np.roll([0.2, 0.31, 0.25], robot))


#: The default of the release that pickled the trails.
SENSOR = tmesh.Sensor(bias_metres=0)


def record(times, trails=None):
    """Record drones with all sorts of measurement. The first one's odometry jumps once."""
    trails = trails or [tmesh.Trail(SENSOR, drift=tmesh.Drift(0.02)) for _ in range(ROBOTS)]
    for time in times:
        for robot, trail in enumerate(trails):
            position = find_position(robot, time)
            jump = [40 * (robot == 0 and time > 6), 0, 0]
            trail.add_odometry(time, (*position + jump, 0.0))
            for name, anchor in ("pad", (0, 0, 0)), ("mast", (9, 1, 4)), ("gate", (-3, 8, 1)):
                trail.add_anchor(name, anchor)
                trail.add_sighting(time, name, anchor - position)
            trail.add_height(time, position[2])
            trail.add_position(time, position)
            for peer in set(range(ROBOTS)) - {robot}:
                trail.add_range(time, peer, math.dist(position, find_position(peer, time)))
    return trails


def write_pickle():
    from tmesh.poses.trails.checkpoint import decode_checkpoint

    trails = record(PICKLED)
    fused = tmesh.fuse([*trails, None], 1, trace=True)
    objects = {
        "trails": trails,
        "reports": [trail.to_report() for trail in trails],
        "fused": fused,
        "map": fused.value,
        "checkpoint": decode_checkpoint(fused.checkpoint),
        "settings": (tmesh.Drift(0.02), Reason.APART, dataclasses.replace(RECIPE, pieces=3)),
    }
    PATH.write_bytes(gzip.compress(pickle.dumps(objects), mtime=0))


def record_older(times, trails=None):
    """Record all that 0.4.0 knows, twice a step. Only the lower end of a pair gets its ranges."""
    trails = trails or [tmesh.Trail(SENSOR, antenna=(0, 0, 0.2), step=0.5) for _ in range(ROBOTS)]
    for time in np.arange(times.start, times.stop, 0.25).tolist():
        for robot, trail in enumerate(trails):
            position = find_position(robot, time)
            trail.add_odometry(time, (*position, 0.0))
            trail.add_sighting(time, "pad", -position)
            trail.add_height(time, position[2])
            trail.add_position(time, position)
            for peer in range(robot):
                trail.add_peer(peer)
            for peer in range(robot + 1, ROBOTS):
                trail.add_range(time, peer, math.dist(position, find_position(peer, time)))
    return trails


def write_older_pickle():
    trails = record_older(PICKLED)
    objects = {"trails": trails, "reports": [trail.to_report() for trail in trails]}
    OLDER_PATH.write_bytes(gzip.compress(pickle.dumps(objects), mtime=0))


@pytest.fixture
def older():
    return pickle.loads(gzip.decompress(OLDER_PATH.read_bytes()))


@pytest.fixture
def old():
    return pickle.loads(gzip.decompress(PATH.read_bytes()))


def check_positions(value, time):
    for robot in range(ROBOTS):
        assert value.poses[robot].translation == pytest.approx(find_position(robot, time), abs=0.2)


def test_a_pickled_trail_records_on_as_a_new_one_does(old):
    continued, whole = record(LATER, old["trails"]), record([*PICKLED, *LATER])
    assert continued[0].reset_time == 7
    assert tmesh.fuse(continued).verdict.encoded == tmesh.fuse(whole).verdict.encoded


@pytest.mark.parametrize("later", [range(20, 20), LATER])
def test_a_trail_of_0_4_0_records_on_as_a_new_one_does(older, later):
    copies = pickle.loads(pickle.dumps(older["trails"]))
    continued, whole = record_older(later, copies), record_older(range(later.stop))
    assert tmesh.fuse(continued).verdict.encoded == tmesh.fuse(whole).verdict.encoded


@pytest.mark.parametrize("name", ["trails", "reports"])
def test_the_evidence_of_0_4_0_gives_the_true_positions(older, name):
    check_positions(tmesh.fuse(older[name]).value, 19.75)


def test_pickled_reports_fuse(old):
    check_positions(tmesh.fuse(old["reports"]).value, PICKLED[-1])


def test_a_pickled_result_continues_its_track(old):
    fused = tmesh.fuse([*record([*PICKLED, *LATER[:3]]), None], 1, previous=old["fused"])
    assert fused.value.tracked
    check_positions(fused.value, LATER[2])
    assert old["checkpoint"].encode() == old["fused"].checkpoint


def test_a_pickled_map_keeps_its_poses_and_their_correlations(old):
    for value in old["map"], old["fused"].value:
        assert isinstance(value, tmesh.TrailMap)
        check_positions(value, PICKLED[-1])
        assert value.seen_from(1).positions[1] == pytest.approx([0, 0, 0], abs=1e-9)
        assert 0 < np.trace(value.relative_covariance(1, 2)) < 0.1


def test_pickled_settings_equal_new_ones(old):
    """A recipe keeps the values that it was stored with, where the defaults have changed since."""
    replace = dataclasses.replace
    correct = replace(RECIPE.correct, frictions=(10.5, 10.5))
    stored = {"refine": replace(RECIPE.refine, length=0.4), "correct": correct, "tick_sweeps": 30}
    stored["search"] = tuple(replace(phase, biased=True) for phase in RECIPE.search)
    stored["settle"] = replace(RECIPE.settle, biased=True)
    changed = replace(RECIPE, pieces=3, **stored)
    assert old["settings"] == (tmesh.Drift(0.02), Reason.APART, changed)
