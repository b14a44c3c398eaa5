"""Real robots find each other from nothing, in each window of public recordings."""

import functools
from dataclasses import replace

import numpy as np
import pytest

from tests.public_data import find_data
from tmesh_lab.experiments.trails.calibrated import measure_calibrated, read_recording
from tmesh_lab.experiments.trails.cases import Case, CaseRuns, Plan
from tmesh_lab.experiments.trails.recorded_missions import UWB_NOISE, to_mission
from tmesh_lab.experiments.trails.recordings import read_raw_tracks

pytestmark = pytest.mark.slow


@functools.cache
def fuse_windows(recording: str) -> CaseRuns:
    if recording.startswith("MRCLAM"):
        plan = Plan(mrclam=find_data("mrclam-6"))
    else:
        find_data("turku-ranges")
        plan = Plan(data=find_data("turku-tracks").parent)
    return CaseRuns(map(Case.run, plan.list_recordings()[recording]()))


def test_calibrated_ranges_place_all_robots_within_three_centimetres():
    runs = fuse_windows("Turku, 30 s")
    assert (len(runs), runs.placed, runs.off) == (24, 1, 0)
    assert runs.error <= 0.03


def test_raw_errors_of_the_ranges_misplace_no_robot():
    runs = fuse_windows("Turku, raw errors")
    assert runs.located_off == 0
    assert runs.error <= 0.15


def test_seven_robots_are_located_and_the_parked_two_get_no_heading():
    runs = fuse_windows("Turku, seven robots")
    assert CaseRuns(replace(run.case, faults=1).run() for run in runs).located == 1
    # With f = 2, a few positions have a rival, which only some draws of the search find.
    assert runs.located >= 0.9
    assert runs.located_error <= 0.12
    assert not any({0, 1} & {*run.score.placed} for run in runs)


def test_narrow_cameras_place_most_robots():
    runs = fuse_windows("MRCLAM, 60 s")
    assert runs.placed >= 0.8
    assert runs.error <= 0.13


@pytest.mark.parametrize(
    "recording", ["Turku, 30 s", "Turku, raw errors", "Turku, seven robots", "MRCLAM, 60 s"]
)
def test_the_covariances_cover_the_errors_without_being_vague(recording):
    ratios = fuse_windows(recording).compute_ratios()[:, [0, 1, 3]]  # all z are zero
    assert np.mean(ratios <= 3) >= 0.9
    assert np.median(ratios) > 0.4


def test_the_default_noise_gives_few_wrong_poses_on_real_robots():
    data = find_data("uwb-robots").parent
    recordings = [read_raw_tracks(data), *(read_recording(data, name) for name in UWB_NOISE)]
    scores = [
        to_mission(replace(each, log=replace(each.log, sensor=None, drift=None))).run()
        for each in recordings
    ]
    errors = np.concatenate([score.errors[np.isfinite(score.errors)] for score in scores])
    wrong = sum(
        ((score.bounded > [1, 1, 0.3]).any(axis=2) & (score.sigmas > 5).any(axis=2)).sum()
        for score in scores
    )
    assert len(errors) > 2000
    assert max(wrong, (errors > 1).sum()) <= 0.02 * len(errors)
    assert np.nanmax(scores[0].errors) < 1


def test_a_pair_with_precise_odometry_gets_useful_levels():
    """Twins that fail to converge give a heading the level of half a turn."""
    _, levels = measure_calibrated(find_data("uwb-robots").parent, ["brussels-2, calibrated"])
    assert int(levels["broken"]) == 0
    assert float(levels["heading, °"]) < 120
    assert float(levels["horizontal, m"]) < 2
