"""A sample of `make compare`, and the judge of that command on outputs with known losses."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tests.compat.beside import compare, relay
from tests.compat.beside.frame_losses import compare_frames
from tests.compat.beside.losses import judge_outputs, list_missing
from tests.compat.beside.mesh_programs import list_frames, run_programs
from tests.compat.beside.meshes import draw_mesh
from tests.compat.beside.missions import draw_mission
from tmesh.core.devices import open_core


@pytest.mark.skipif(not compare.has_release(compare.LAST_RELEASE), reason="the history is missing")
def test_a_few_missions_keep_the_right_results_of_the_last_release():
    assert compare.main(["--missions", "8", "--meshes", "0"]) == 0


@pytest.mark.skipif(not compare.has_release(relay.RELEASE), reason="the history is missing")
@pytest.mark.parametrize(
    ("case", "speedup"),
    [("healthy", 3), ("half-old", 1.2), ("dead", 3), ("false-hub", 1), ("quit", 1), ("hog", 1)],
)
def test_the_radio_relay_beats_the_one_without_quick_turns(case, speedup):
    """The times are simulated. Each run also checks that all honest agents hold one value."""
    with open_core("model", relay.CONFIG) as device:
        before, now = relay.compare_relays(20, range(2), case, device)
    assert now[0] * speedup < before[0]


MISSION = draw_mission(0, robots=5, liars=1, anchors=True, pauses=False)


def state_truth(times=(30, 40, 50, 60), error=0, level=1, sigma=0.2, suspects=(4,)):
    """Return an output in which robot 2 has this error along x, this level and this σ."""
    ticks = {}
    for time in times:
        poses = dict(zip("01234", MISSION.truth[time].tolist(), strict=True))
        poses["2"][0] += error
        levels = {robot: [1] * 3 for robot in poses} | {"2": level and [level, 1, 1]}
        ticks[str(time)] = {
            "frame": None,
            "poses": poses,
            "levels": {robot: own for robot, own in levels.items() if own},
            "sigmas": {robot: [sigma if robot == "2" else 0.2] * 4 for robot in poses},
            "suspects": suspects,
        }
    return {"keys": ["results"], "ticks": ticks}


@pytest.mark.parametrize(
    ("changes", "sorts"),
    [
        ({"error": 0.5, "level": 2.9}, []),
        ({"error": 0.7}, ["poses"]),
        ({"error": 0.2, "level": 0.19}, ["levels"]),
        ({"level": None}, ["levels"]),
        ({"level": float("nan")}, ["levels"]),
        ({"level": 3.1}, ["levels"]),
        ({"error": 0.2, "sigma": 0.04}, ["covariances"]),
        ({"suspects": [1]}, ["suspects"]),
    ],
)
def test_each_sort_of_result_can_be_lost(changes, sorts):
    losses = judge_outputs(MISSION, state_truth(), state_truth(**changes))
    assert {sort: own.lost for sort, own in losses.items() if own.lost} == dict.fromkeys(sorts, 4)
    assert [sort for sort, own in losses.items() if own.is_break] == sorts


@pytest.mark.parametrize("narrow", [{"level": 0.1}, {"sigma": 0.05}])
def test_a_level_that_was_too_narrow_may_grow(narrow):
    old, new = state_truth(error=0.2, **narrow), state_truth(error=0.2, level=4)
    assert not judge_outputs(MISSION, old, new)["levels"].lost


@pytest.mark.parametrize("changes", [{}, {"suspects": [1, 4]}, {"error": 0.2, "sigma": 0.05}])
def test_further_wrong_results_fail_although_none_is_lost(changes, monkeypatch):
    monkeypatch.setattr(compare, "draw_mission", lambda _: MISSION)
    assert compare.compare_outputs([0], [state_truth()], [state_truth(**changes)]) == (not changes)


@pytest.mark.parametrize(("before", "now", "passes"), [(0, 1, True), (3, 6, True), (6, 20, False)])
def test_false_suspects_may_grow_only_by_chance(before, now, passes, monkeypatch):
    monkeypatch.setattr(compare, "draw_mission", lambda _: MISSION)
    old, new = state_truth(range(30, 60)), state_truth(range(30, 60))
    for output, count in (old, before), (new, now):
        output["ticks"] |= state_truth(range(30, 30 + count), suspects=[1, 4])["ticks"]
    assert compare.compare_outputs([0], [old], [new]) == passes


def test_a_lost_tick_or_key_is_listed():
    assert list_missing(state_truth(range(30, 61)), state_truth(range(31, 61))) == ["30"]
    assert list_missing(state_truth(), state_truth() | {"keys": []}) == ["results"]


def state_frames(seed, yaws):
    """Return an output in which the first agents of a mesh err by these degrees."""
    errors = Rotation.from_euler("z", np.c_[yaws], degrees=True)
    frames = draw_mesh(seed).truth[: len(yaws)] * errors * Rotation.random(rng=len(yaws))
    return {"fuse": list_frames(dict(enumerate(frames)))}


@pytest.mark.parametrize(
    ("yaws", "message"),
    [
        ([1, -1] * 20 + [20] * 10, ""),
        ([1, -1] * 18, "mesh 20: fuse loses 4 of 40 right frames:"),
        ([1, -1] * 20 + [30] * 10, "mesh 20: fuse backs 10 new wrong frames:"),
        ([2, -2] * 20, "mesh 20: fuse errs by 2.00° instead of 1.00°:"),
        ([1.2, -1.2] * 20, "1.20°  fails"),
    ],
)
def test_lost_frames_wrong_frames_and_lost_accuracy_fail(yaws, message, capsys):
    passes = compare_frames([20], [state_frames(20, [1, -1] * 20)], [state_frames(20, yaws)])
    assert passes == (not message)
    assert message in capsys.readouterr().out


@pytest.mark.parametrize("seed", range(5))
def test_both_programs_find_the_truth_of_each_familys_first_mesh(seed):
    mesh = draw_mesh(seed)
    outputs = run_programs(mesh)
    for program in "fuse", "find_frames":
        frames = Rotation.from_quat([*outputs[program].values()], scalar_first=True)
        assert frames.approx_equal(mesh.truth * mesh.truth[0].inv(), 10, degrees=True).all()
