"""The tables of frames: their scores and their peers."""

import cProfile

import networkx as nx
import numpy as np
import pytest
from scipy.io import savemat
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.cli import main
from tmesh_lab.experiments import frame_peers, lie_tables, wide_tables
from tmesh_lab.experiments.frame_cases import MeshTrial, ViewGraph, spoil_links
from tmesh_lab.experiments.frame_scores import FrameCount, mark_wrong
from tmesh_lab.experiments.peer_filters import PeerMesh
from tmesh_lab.experiments.solvers import solve_least_squares
from tmesh_lab.experiments.wide_meshes import draw_wide_mesh, measure_distances


def test_an_agent_is_judged_only_with_two_true_links():
    mesh = spoil_links(nx.wheel_graph(6), 0, 0)
    for other in (0, 2):
        mesh.links[1][other] = mesh.links[other][1] = Rotation.identity()
    assert MeshTrial(mesh).judged == [0, 2, 3, 4, 5]


@pytest.mark.parametrize(
    ("name", "module"), [("Theia", "pytheia"), ("COLMAP", "pycolmap"), ("GTSAM", "gtsam")]
)
def test_a_peer_finds_the_true_frames_among_outliers(name, module):
    pytest.importorskip(module, reason="the extras vision and gtsam are in no lock")
    trial = MeshTrial(spoil_links(nx.complete_graph(12), 0.1, 0))
    solve, read = frame_peers.list_peers(with_gtsam=True)[name](trial.links)
    errors = trial.measure_errors(read(solve()))
    assert len(errors) == 12
    assert errors.max() < 2


def test_the_filters_of_a_peer_drop_a_false_link_and_withhold_a_turned_frame():
    truth = Rotation.random(12, rng=0)
    pairs = np.array([(i, i + step) for step in (1, 2, 3) for i in range(12 - step)])
    rotations = truth[pairs[:, 0]] * truth[pairs[:, 1]].inv()
    rotations[4] = Rotation.identity()
    mesh = PeerMesh(12, pairs, rotations.as_quat(scalar_first=True).T, 0.1)
    kept, frames = mesh.filter_links()
    assert np.flatnonzero(~kept).tolist() == [4]
    assert measure_distances(Rotation.from_quat(frames.T, scalar_first=True), truth).max() < 1e-4
    frames[:, 9] = 0.5
    assert np.flatnonzero(~mesh.mark_granted(frames)).tolist() == [9]


def test_plain_c_nears_least_squares_among_outliers_and_omits_a_separate_pair():
    mesh = draw_wide_mesh("team", 43, "random", 0.1, 0)
    links = frame_peers.index_links(mesh.pairs, mesh.rotations) | {(43, 44): Rotation.identity()}
    solve, read = frame_peers.plan_plain_c(links)
    frames = read(solve())
    assert list(frames) == list(range(43))
    solved = Rotation.concatenate(list(frames.values()))
    assert measure_distances(solved, mesh.least_squares).max() < 0.3


def test_the_clock_of_theia_runs_no_python_but_two_calls():
    pytest.importorskip("pytheia", reason="the extra vision is in no lock")
    mesh = draw_wide_mesh("team", 43, "random", 0.1, 0)
    solve, read = frame_peers.plan_theia_on_arrays(mesh.pairs, mesh.rotations)
    profile = cProfile.Profile()
    assert len(read(profile.runcall(solve))) == 43
    codes = [entry.code for entry in profile.getstats() if not isinstance(entry.code, str)]
    assert {code.co_name for code in codes} == {"solve", "filter_links"}


def test_the_table_lies_counts_the_search_that_saves_a_run(monkeypatch):
    meshes = {
        label: lie_tables.MESHES[label] for label in ("5, 1 deceive-one", "64, 21 invent-turned")
    }
    monkeypatch.setattr(lie_tables, "MESHES", meshes)
    monkeypatch.setattr(lie_tables, "list_peers", lambda _: {})
    rows = lie_tables.measure_lies(range(4002, 4003), with_gtsam=False)
    misled, host, _ = (row for row in rows if row.get("mesh") == "all")
    assert (misled["T-MESH"], misled["T-MESH without the search"]) == (0, 1)
    assert (host["runs"], host["runs with a search"], host["runs that the search won"]) == (2, 1, 1)


def test_a_view_graph_is_scored_after_an_alignment_that_ignores_an_outlier(tmp_path):
    truth, (i, j) = Rotation.random(6, rng=0), np.triu_indices(6, 1)
    known = truth.as_matrix() * (np.arange(6) < 5)[:, None, None]
    links = (truth[j] * truth[i].inv()).as_matrix()
    arrays = {"I": [i + 1, j + 1], "RR": links.transpose(1, 2, 0), "Rgt": known.transpose(1, 2, 0)}
    savemat(tmp_path / "graph.mat", arrays)
    graph = ViewGraph.read(tmp_path / "graph.mat")
    frames = tmesh.fuse(graph.evidence).value
    frames[4] = Rotation.from_euler("x", 30, degrees=True) * frames[4]
    assert graph.measure_errors(frames) == pytest.approx([0, 0, 0, 0, 30], abs=0.1)


def test_a_missing_view_graph_gets_one_line(tmp_path, capsys):
    assert main(["measure", "fusion", "graphs", "--graph", str(tmp_path)]) == 2
    assert "no view graph" in capsys.readouterr().err


def test_sparse_least_squares_equal_dense_ones_and_expose_one_turned_agent():
    mesh = draw_wide_mesh("sequence", 80, "random", 0.1, 0)
    true = frame_peers.index_links(mesh.pairs[mesh.is_true], mesh.rotations[mesh.is_true])
    frames, granted = Rotation.concatenate([*solve_least_squares(true).values()]), mesh.honest
    assert measure_distances(frames, mesh.least_squares).max() < 0.02
    assert not mesh.score_frames(frames, granted).is_off
    frames[5] = Rotation.from_euler("x", 9, degrees=True) * frames[5]
    assert mesh.score_frames(frames, granted).is_off


def test_a_turned_minority_is_wrong_and_one_stray_frame_turns_no_run():
    truth = Rotation.random(200, rng=0)
    degrees = np.repeat([[0], [24], [26], [40]], [110, 1, 1, 88], axis=0)
    frames = truth * Rotation.from_euler("z", degrees, degrees=True) * Rotation.random(rng=1)
    assert mark_wrong(frames, truth, np.ones(200, bool)).tolist() == [False] * 111 + [True] * 89
    assert [FrameCount(200, 200, wrong).is_turned for wrong in (1, 89)] == [False, True]


def test_the_table_scale_has_each_solver_and_a_picture(tmp_path):
    for module in "pytheia", "pycolmap":
        pytest.importorskip(module, reason="the extras vision and gtsam are in no lock")
    rows = list(wide_tables.measure_scale(range(2), [(100, "10 % random")]))
    solvers = {row["mesh and solver"].removeprefix("100, 10 % random, ") for row in rows}
    assert solvers >= {"T-MESH", "Theia", "COLMAP"}
    for row in rows:
        assert row.keys() >= {"time, ms", "µs a link", "Theia = 1", "steps a link", "memory, MB"}
        assert row.keys() >= {"error, least squares = 1", "off", "with a frame, %"}
    wide_tables.draw_scale(rows, tmp_path / "scale.svg")
    assert "tuned Theia" in (tmp_path / "scale.svg").read_text("utf-8")
