"""Repeated rows vote and count as one link, in any order, in arrays and in files."""

import json
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.cli import main
from tmesh.formats import read_evidence

FILES = [
    f"{file}{option}"
    for file in ("links.csv", "links.csv --one-sided", "links.g2o")
    for option in ("", " --weighted")
]


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def state_yaws(rows):
    """Return the pairs and rotations of rows (i, j, degrees about z)."""
    rows = np.array(rows)
    return rows[:, :2], Rotation.from_euler("z", rows[:, 2:], degrees=True)


def draw_rows(pairs, is_false, degrees=1, seed=0):
    """Return the true frames, relative to that of agent 0, and a noisy rotation for each row."""
    rng = np.random.default_rng(seed)
    truth = Rotation.random(pairs.max() + 1, rng=rng)
    errors = Rotation.from_rotvec(rng.normal(0, degrees / 3**0.5, (len(pairs), 3)), degrees=True)
    errors[is_false] = Rotation.random(is_false.sum(), rng=rng)
    return truth * truth[0].inv(), truth[pairs[:, 0]] * errors * truth[pairs[:, 1]].inv()


def draw_rig(seed):
    """Four cameras measure each other 50 times, and 5 % of the rows are random."""
    pairs = np.tile(np.argwhere(1 - np.eye(4)), (50, 1))
    is_false = np.random.default_rng(seed).permutation(600) < 30
    return pairs, is_false, *draw_rows(pairs, is_false, seed=seed)


def fuse_file(words, pairs, rotations, weights=1):
    rows = np.c_[pairs, rotations.as_quat(), np.broadcast_to(weights, len(pairs))]
    np.savetxt("links.csv", rows, "%.17g", ",", header="i,j,qx,qy,qz,qw,weight", comments="")
    edge = "EDGE_SE3:QUAT %d %d 0 0 0 %s %s %s %s 1 0 0 0 0 0 1 0 0 0 0 1 0 0 0 1 0 0 1 0 %s"
    np.savetxt("links.g2o", rows, edge)
    assert main(["fuse", *words.split(), "--json", "out.json"]) == 0
    return json.loads(Path("out.json").read_bytes())["results"][0]


def test_repeats_outvote_the_false_rows_of_arrays():
    for seed in range(10):
        pairs, is_false, truth, rotations = draw_rig(seed)
        result = tmesh.find_frames(pairs, rotations)
        assert result.backed
        assert (result.kept != is_false).all()
        assert result.frames.approx_equal(truth, 0.4, degrees=True).all()


@pytest.mark.parametrize("words", FILES)
def test_repeats_outvote_the_heavy_false_rows_of_a_file_in_any_order(words):
    pairs, is_false, truth, rotations = draw_rig(0)
    weights = np.linspace(1, 2, 600) + 1000 * is_false
    result = fuse_file(words, pairs, rotations, weights)
    frames = Rotation.from_quat([*result["value"].values()], scalar_first=True)
    assert result["backed"]
    assert frames.approx_equal(truth, 0.4, degrees=True).all()
    order = np.argsort(-weights)
    assert fuse_file(words, pairs[order], rotations[order], weights[order]) == result


@pytest.mark.parametrize("tolerance", [0.01, 8])
@pytest.mark.parametrize(("true", "false"), [(1000, [12]), (2, [90]), (9, range(20, 350, 20))])
def test_a_clear_majority_wins_a_lone_pair(true, false, tolerance):
    rows = [(0, 1, yaw) for yaw in false] + [(1, 0, 1)] * true
    result = tmesh.find_frames(*state_yaws(rows), tolerance_degrees=tolerance)
    assert result.kept.tolist() == [False] * len(false) + [True] * true


@pytest.mark.parametrize("yaws", [[0, 90], [0, 180] * 50, [0, 0, 60, 120, 180]])
def test_a_lone_pair_without_a_clear_majority_gets_no_frames(yaws):
    rows = state_yaws([(0, 1, yaw) for yaw in yaws])
    assert not tmesh.find_frames(*rows).backed
    assert not fuse_file("links.csv --one-sided", *rows)["value"]


@pytest.mark.parametrize("repeats", [1, 2, 100])
@pytest.mark.parametrize(("agents", "steps"), [(5, (1, 2)), (12, (1, 3)), (90, (1, 9))])
def test_the_mesh_overrules_a_false_majority(agents, steps, repeats):
    pairs = np.array([(0, 1)] + [(i, (i + s) % agents) for s in steps for i in range(agents)])
    truth, rotations = draw_rows(pairs, np.arange(len(pairs)) == 0)
    rows = np.r_[[0] * repeats, 1 : len(pairs)]
    result = tmesh.find_frames(pairs[rows], rotations[rows])
    assert result.backed
    assert (result.kept == (rows > 0)).all()
    assert result.frames.approx_equal(truth, 3, degrees=True).all()


@pytest.mark.parametrize("errors", [np.zeros((100, 3)), 6.5 * np.r_[np.eye(3), -np.eye(3)]])
def test_equal_or_scattered_repeats_do_not_outweigh_three_links(errors):
    others = np.transpose(np.triu_indices(5, 1))[1:]
    lies = Rotation.from_quat([0, 0, 1, 1]) * Rotation.from_rotvec(errors, degrees=True)
    rotations = Rotation.concatenate([Rotation.identity(9), lies])
    result = tmesh.find_frames([*others, *[(0, 1)] * len(lies)], rotations)
    assert result.granted.all()
    assert result.kept.tolist() == [True] * 9 + [False] * len(lies)


@pytest.mark.parametrize("agents", [12, 100])
@pytest.mark.parametrize("is_weighted", [False, True])
def test_the_order_direction_and_sign_of_rows_change_no_bit(agents, is_weighted):
    rng = np.random.default_rng(agents)
    pairs = np.array([rng.permutation(agents)[:2] for _ in range(5 * agents)])
    pairs = pairs.repeat(rng.choice([1, 2, 3, 50], len(pairs)), axis=0)
    count = len(pairs)
    quaternions = draw_rows(pairs, rng.random(count) < 0.1, degrees=4)[1].as_quat()
    quaternions[:60] = np.eye(4)[rng.integers(4, size=60)]  # equal rows, half turns and zeros
    weights = rng.random(count) ** is_weighted
    first = tmesh.find_frames(pairs, Rotation.from_quat(quaternions), weights)
    is_reversed = rng.random(count) < 0.5
    pairs[is_reversed] = pairs[is_reversed, ::-1]
    quaternions[is_reversed, :3] *= -1
    quaternions[rng.random(count) < 0.5] *= -1
    order = rng.permutation(count)
    second = tmesh.find_frames(pairs[order], Rotation.from_quat(quaternions[order]), weights[order])
    assert first.granted.mean() > 0.8
    assert second.frames.as_quat().tobytes() == first.frames.as_quat().tobytes()
    assert (second.kept == first.kept[order]).all()
    assert (second.reasons == first.reasons).all()


@pytest.mark.parametrize("words", FILES)
def test_repeats_outvote_the_other_end_only_if_one_end_is_trusted(words):
    rows = [(0, 1, 0), (1, 0, 0), (1, 2, 0)] + [(2, 1, 90)] * 20
    result = fuse_file(words, *state_yaws(rows))
    if "one-sided" in words or "g2o" in words:
        assert np.abs(result["value"]["2"]) == pytest.approx(np.sqrt([0.5, 0, 0, 0.5]), abs=1e-3)
    else:
        assert (result["unmatched"], result["value"]["2"]) == ([["1", "2"]], None)


def test_the_majority_of_a_maps_edges_wins_behind_many_false_ones():
    edges = (f"EDGE_SE2 0 1 {x} 0 0 1e4 0 0 1e4 0 1e4\n" for x in [*range(10), *[20] * 11])
    Path("map.g2o").write_text("".join(edges))
    seen = read_evidence("map.g2o", "map").evidence[0].seen
    assert seen[1].translation == pytest.approx([20, 0, 0])
