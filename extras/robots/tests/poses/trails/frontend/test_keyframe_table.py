"""A trail reuses its keyframes from one report to the next, and no report shows it."""

import copy
import pickle
import random
import subprocess
import sys
from unittest import mock

import numpy as np
import pytest

from extras.robots.tests.poses.trails.frontend.test_trail import list_calls, record
from tmesh import Trail
from tmesh.fusion import encode_evidence
from tmesh_robots.poses.trails.frontend import keyframe_table
from tmesh_robots.poses.trails.frontend.cells import reduce_cells


def draw_ticks(seed):
    """Draw the calls of each tick, with late samples, jumps, gaps and changing targets."""
    rng, ticks = random.Random(seed), [[] for _ in range(60)]
    speed, hertz, peers = [2, 0.15, 0.05][seed % 3], [1, 3][seed % 2], [3, 15, 24, 8][seed % 4]
    jitter, jump, gap = rng.choice([0, 0.3]), rng.randrange(5, 50), rng.randrange(5, 50)
    for sample in range(len(ticks) * hertz):
        time = sample / hertz
        pose = speed * time + 30 * (time > jump), 0, 1, time / 20
        calls = [] if gap < time < gap + 4 else [("add_odometry", time, pose)]
        stamp, first = time + rng.uniform(-jitter, jitter), 1 + int(time // 9)
        calls += [("add_range", stamp, first + i, rng.uniform(i, 2 * i)) for i in range(peers)]
        calls += [("add_height", stamp, rng.random())]
        if 10 < time < 14:
            calls += [("add_sighting", stamp, rng.choice([2, "pad"]), (rng.random(), 2, 3))]
            calls += [("add_position", stamp, (time, rng.random(), 3))]
        if rng.random() < 0.05:
            calls += [("add_peer", rng.randrange(1, 50)), ("add_anchor", "pad", (time, 0, 0))]
        for call in calls:
            tick = int(time + (rng.expovariate(0.3) if time and rng.random() < 0.1 else 0))
            if tick < len(ticks) and (call[0] == "add_odometry" or rng.random() < 0.9):
                ticks[tick].append(call)
    return ticks


def replay(trail, calls):
    for method, *arguments in calls:
        getattr(trail, method)(*arguments)
    return trail


@pytest.mark.slow_cases(seed=range(4, 12))
@pytest.mark.parametrize("seed", range(12))
def test_a_trail_asked_at_every_tick_reports_like_one_asked_only_at_the_end(seed):
    ticks, trail = draw_ticks(seed), Trail(flat=seed % 5 == 4)
    reports = [replay(trail, calls).to_report() for calls in ticks]
    for end in range(seed, len(ticks), 12):  # the trail has recorded on since these reports
        unasked = record([call for calls in ticks[: end + 1] for call in calls], flat=seed % 5 == 4)
        np.testing.assert_equal(vars(reports[end]), vars(unasked.to_report()))


@pytest.mark.parametrize("speed", [1, 0.05])
def test_each_tick_reduces_only_its_new_keyframe(speed):
    trail = Trail()
    for t in range(50):
        with mock.patch.object(keyframe_table, "reduce_cells", wraps=reduce_cells) as spy:
            trail.add_odometry(t, (speed * t, 0, 0, 0))
            trail.add_range(t, 1 + t // 10, 5)
            trail.add_height(t, 2)
            trail.to_report()
        if t > 2:  # the third pose revises the first two, since it confirms their velocity
            assert [call.args[2].time for call in spy.call_args_list] == [t]


def test_writing_into_a_report_changes_no_later_one():
    calls = list_calls(40, 1)
    trail = record(calls[:-5])
    for field in vars(trail.to_report()).values():
        if isinstance(field, np.ndarray):
            assert (field.dtype, field.flags.c_contiguous) == (np.int64, True)
            field[...] = 7
    assert encode_evidence(replay(trail, calls[-5:]), 0) == encode_evidence(record(calls), 0)


@pytest.mark.parametrize(
    "clone", [copy.copy, copy.deepcopy, lambda x: pickle.loads(pickle.dumps(x))]
)
def test_a_copy_of_a_trail_records_on(clone):
    calls = list_calls(40, 2)
    trail = clone(record(calls[:203], report_every=10))
    assert encode_evidence(replay(trail, calls[203:]), 0) == encode_evidence(record(calls), 0)


def test_a_robot_records_and_sends_its_trail_without_numba():
    program = """
import sys
from tmesh.fusion.plain import describe_evidence
from tmesh_robots.poses.trails.sample import record_sample
assert describe_evidence(record_sample()[0]) and "numba" not in sys.modules
"""
    subprocess.run([sys.executable, "-c", program], check=True)
