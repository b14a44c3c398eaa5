"""The tools that measure fusion: sensors, lies, the reference solver and the command."""

import sys

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh.cli import main
from tmesh.simulation.adversaries.false_links import LINK_LIES
from tmesh.simulation.swarm.sensors import draw_noise, frame_errors, measure_links
from tmesh_lab.experiments import frame_peers, lie_tables
from tmesh_lab.experiments.meshes import measure_graph
from tmesh_lab.experiments.solvers import average_ends, solve_least_squares


def test_noise_has_the_given_root_mean_square() -> None:
    angles = np.degrees(draw_noise(10_000, 2, np.random.default_rng(0)).magnitude())
    assert np.sqrt(np.mean(angles**2)) == pytest.approx(2, rel=0.02)


def test_a_complete_mesh_gets_at_most_32_mutual_links_an_agent() -> None:
    everybody = [np.delete(np.arange(50), agent) for agent in range(50)]
    links = measure_links(Rotation.identity(50), everybody, 2, np.random.default_rng(0))
    assert all(16 < len(stated) <= 32 for stated in links)
    assert all(i in links[j] for i, stated in enumerate(links) for j in stated)


def test_errors_ignore_the_common_frame_and_agents_without_a_frame() -> None:
    truth, common = Rotation.random(3, rng=0), Rotation.random(rng=1)
    turn = Rotation.from_euler("x", 10, degrees=True)
    frames = {0: truth[0] * common, 2: turn * truth[2] * common}
    assert frame_errors(frames, truth, range(3)) == pytest.approx([5, 5])


@pytest.mark.parametrize("lie", LINK_LIES)
def test_both_ends_of_a_lie_agree_and_only_deceit_changes_honest_reports(lie: str) -> None:
    rng = np.random.default_rng(0)
    mesh, colluders = measure_graph(nx.cycle_graph(12), rng), [1, 2, 5, 6, 8, 10]
    links = [dict(stated) for stated in mesh.links]
    LINK_LIES[lie](links, mesh.truth, np.arange(24.0).reshape(12, 2), colluders, rng)
    changed = {agent for agent in range(12) if links[agent] != mesh.links[agent]}
    assert changed
    assert (changed <= set(colluders)) == (not lie.startswith("deceive"))
    for i, stated in enumerate(links):
        assert all(np.degrees((stated[j] * links[j][i]).magnitude()) < 6.01 for j in stated)


def test_least_squares_spreads_the_gap_of_a_ring_evenly() -> None:
    links = average_ends(measure_graph(nx.cycle_graph(4), np.random.default_rng(0)).links)
    gap = (links[0, 1] * links[1, 2] * links[2, 3] * links[0, 3].inv()).magnitude()
    frames = solve_least_squares(links)
    for (i, j), link in links.items():
        assert (frames[i].inv() * link * frames[j]).magnitude() == pytest.approx(gap / 4, rel=1e-4)


def test_a_missing_gtsam_gets_an_install_hint(monkeypatch: pytest.MonkeyPatch, capsys) -> None:
    monkeypatch.setitem(sys.modules, "gtsam", None)
    monkeypatch.setattr(lie_tables, "list_peers", lambda _: {"GTSAM": frame_peers.plan_gtsam})
    assert main(["measure", "fusion", "--gtsam"]) != 0
    assert "[gtsam]'" in capsys.readouterr().err
