"""A sample of `make compare`, and the judge of that command on outputs with known losses."""

import copy

import pytest

from tests.compat.beside import compare
from tests.compat.beside.missions import draw_mission


@pytest.mark.skipif(not compare.has_release(compare.LAST_RELEASE), reason="the history is missing")
def test_a_few_missions_keep_the_right_poses_of_the_last_release():
    assert compare.main(["--missions", "8"]) == 0


MISSION = draw_mission(0, robots=4, liars=0, anchors=True, pauses=False)


def state_truth(times=(30, 40, 50, 60)):
    ticks = {
        str(time): {"frame": None, "poses": dict(enumerate(MISSION.truth[time].tolist()))}
        for time in times
    }
    return {"keys": ["results"], "ticks": ticks}


@pytest.mark.parametrize(("metres", "lost"), [(0.5, 0), (0.7, 4)])
def test_a_pose_is_lost_at_twice_the_error_of_a_right_one(metres, lost):
    new = copy.deepcopy(old := state_truth())
    for tick in new["ticks"].values():
        tick["poses"][2][0] += metres
    loss = compare.judge_outputs(MISSION, old, new)
    assert (loss.right, loss.lost, loss.is_break) == (16, lost, lost > 0)
    assert compare.judge_outputs(MISSION, new, old)[:4] == (12, 4, 0, lost)


def test_a_lost_tick_or_key_is_a_break():
    loss = compare.judge_outputs(MISSION, state_truth(range(30, 61)), state_truth(range(31, 61)))
    assert (loss.lost, loss.missing, loss.is_break) == (4, ["30"], True)
    assert compare.judge_outputs(MISSION, state_truth(), state_truth() | {"keys": []}).is_break
