"""`tmesh.find_frames` takes arrays as users have them, and explains each agent and each bad row."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.compat.beside.meshes import draw_mesh
from tmesh_lab.experiments.frame_peers import index_links
from tmesh_lab.experiments.solvers import solve_least_squares
from tmesh_lab.experiments.wide_meshes import measure_distances

TRIANGLE, UNTURNED = [[0, 1], [1, 2], [0, 2]], Rotation.identity(3)


def turn(*yaws):
    return Rotation.from_euler("z", np.c_[list(yaws)], degrees=True)


def read_yaws(found):
    return found.frames.as_rotvec(degrees=True)[:, 2]


@pytest.mark.parametrize("convert", [lambda turns: turns, Rotation.as_matrix, list])
@pytest.mark.parametrize("agents", [12, 100])
def test_rows_may_repeat_in_any_order_and_direction(agents, convert):
    rng = np.random.default_rng(0)
    truth, pairs = Rotation.random(agents, rng=rng), rng.integers(agents, size=(12 * agents, 2))
    pairs = pairs[pairs[:, 0] != pairs[:, 1]].astype(np.uint16)
    rotations = truth[pairs[:, 0]] * truth[pairs[:, 1]].inv()
    rotations[[3, 50]] = Rotation.random(2, rng=rng)
    found = tmesh.find_frames(pairs, convert(rotations))
    assert found.backed
    assert np.flatnonzero(~found.kept).tolist() == [3, 50]
    assert found.frames.approx_equal(truth * truth[0].inv(), 0.1, degrees=True).all()


@pytest.mark.parametrize("unit", [1e-200, 1, 1e200])
def test_a_cycles_miss_goes_to_its_links_by_their_variances(unit):
    found = tmesh.find_frames(TRIANGLE, turn(0, 0, -6), unit / np.array([1, 2, 3]))
    assert read_yaws(found) == pytest.approx([0, 1, 3], abs=0.03)


def test_repeats_add_their_weights():
    found = tmesh.find_frames([*TRIANGLE, [2, 0]], turn(0, 0, -2, 6), [2, 2, 1, 3])
    assert read_yaws(found) == pytest.approx([0, 2, 4], abs=0.03)


def test_endless_contradicting_repeats_cost_bounded_work():
    found = tmesh.find_frames([[0, 1]] * 50_000, Rotation.random(50_000, rng=0))
    assert not found.backed
    assert found.kept.mean() < 0.01
    assert found.operations["mac"] < 100_000


def test_under_a_third_of_broken_agents_leave_the_others_backed():
    pairs = np.transpose(np.triu_indices(7, 1))
    rotations = Rotation.identity(21)
    rotations[pairs[:, 1] > 4] = Rotation.random(11, rng=0)
    found = tmesh.find_frames(pairs, rotations)
    assert (found.backed, found.granted.tolist()) == (True, [True] * 5 + [False] * 2)


def test_each_agent_without_a_frame_has_a_reason_and_the_identity():
    pairs = [[1, 2], [2, 3], [1, 3], [4, 5], [1, 6], [2, 6], [6, 2], [3, 7]]
    found = tmesh.find_frames(pairs, turn(-10, -10, -20, 5, 0, 90, -90, 0), [1] * 7 + [0])
    reasons = ["unlinked", "", "", "", "disconnected", "disconnected", "disputed", "unlinked"]
    assert found.reasons.tolist() == reasons
    assert found.granted.tolist() == [not reason for reason in reasons]
    assert read_yaws(found) == pytest.approx([0, 0, 10, 20, 0, 0, 0, 0], abs=0.05)


def test_no_resilience_grants_frames_that_the_default_disputes():
    assert not tmesh.find_frames(TRIANGLE, turn(0, 0, 90), resilience=0).granted.any()


def test_a_resilience_solves_every_component_and_ranks_the_parts():
    star = [(0, leaf) for leaf in range(3, 8)]
    ring = [(9, 10), (10, 11), (11, 12), (9, 12)]
    pairs = np.array([*TRIANGLE, *star, *ring, (12, 13)])
    result = tmesh.find_frames(pairs, turn(*10 * (pairs[:, 0] - pairs[:, 1])), resilience=1)
    assert result.parts.tolist() == [1] * 3 + [-1] * 6 + [0] * 4 + [-1]
    assert result.reasons[[0, 8, 9, 13]].tolist() == ["disconnected", "unlinked", "", "unproven"]
    assert read_yaws(result) == pytest.approx([0] * 10 + [10, 20, 30, 0], abs=0.05)
    triangle = result.local_frames[:3] * result.local_frames[0].inv()
    assert triangle.approx_equal(turn(0, 10, 20), 0.05, degrees=True).all()


@pytest.mark.parametrize("agents", [5, 100])
def test_random_links_are_not_backed(agents):
    pairs = np.transpose(np.triu_indices(agents, 1))
    assert not tmesh.find_frames(pairs, Rotation.random(len(pairs), rng=0)).backed


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"pairs": [[0, 1], [1, 1], [0, 2]]}, r"pairs\[1\] must join two different"),
        ({"pairs": [[0, 1], [1, 2], [-1, 2]]}, r"pairs\[2\] must be two whole"),
        ({"pairs": [[0, 1.5], [1, 2], [0, np.nan]]}, r"pairs\[0\] must be two whole"),
        ({"pairs": [[0, 1], [1, 2**40], [0, 2]]}, r"pairs\[1\] .* 4,194,303"),
        ({"pairs": np.transpose(TRIANGLE)}, r"not \(2, 3\)"),
        ({"pairs": []}, "m ≥ 1"),
        ({"pairs": [["a", "b"]]}, "real numbers"),
        ({"pairs": [[0, 1], [2]]}, "differ in length"),
        ({"rotations": UNTURNED[:2]}, "each of the 3 pairs, not 2"),
        ({"rotations": UNTURNED.as_quat()}, r"SciPy Rotation.*not \(3, 4\)"),
        ({"rotations": np.multiply.outer([1, -1, 1], np.eye(3))}, r"rotations\[1\]"),
        ({"rotations": np.multiply.outer([1, 1, np.nan], np.eye(3))}, r"rotations\[2\]"),
        ({"weights": [1, -1, 1]}, r"weights\[1\]"),
        ({"weights": [1, 1, np.nan]}, r"weights\[2\]"),
        ({"weights": np.ma.masked_equal([1, 2, 3], 2)}, r"weights\[1\] is masked"),
        ({"weights": [0, 0, 0]}, "all are 0"),
        ({"tolerance_degrees": 0}, "tolerance"),
        ({"resilience": -1}, "resilience must be at least 0"),
        ({"resilience": True}, "resilience must be an integer"),
        ({"trusted": [0, 1, 2]}, r"trusted\[2\] must be True or False"),
        ({"trusted": [True]}, r"trusted must be booleans of the shape \(3,\)"),
    ],
)
def test_bad_input_gets_one_line(change, message):
    with pytest.raises(tmesh.InvalidInput, match=message) as caught:
        tmesh.find_frames(**{"pairs": TRIANGLE, "rotations": UNTURNED} | change)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize("seed", [52, 167])
def test_weakly_joined_groups_of_a_small_mesh_reach_least_squares(seed):
    """The sweeps alone leave these groups about a degree from there."""
    mesh = draw_mesh(seed)
    is_true = ~mesh.is_false
    solution = solve_least_squares(index_links(mesh.pairs[is_true], mesh.rotations[is_true]))
    expected = Rotation.concatenate([solution[agent] for agent in sorted(solution)])
    frames = tmesh.find_frames(mesh.pairs, mesh.rotations).frames
    assert np.median(measure_distances(frames, expected)) < 0.4
