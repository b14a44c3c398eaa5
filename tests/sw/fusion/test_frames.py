"""Frames, judged by the truth and by least squares in floating point."""

import dataclasses

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation
from scipy.stats import entropy

from tests.sw.fusion.builders import state_yaws, turn_about_z
from tmesh import Frames, InvalidInput, fuse, open_core
from tmesh.fusion import Value
from tmesh.simulation.swarm.sensors import frame_errors
from tmesh_lab.experiments.meshes import FramesCase, draw_mesh, measure_graph
from tmesh_lab.experiments.solvers import average_ends, solve_least_squares


def measure_rms(frames: dict[int, Rotation], mesh: FramesCase) -> float:
    assert set(mesh.honest) <= set(frames)
    return np.sqrt(np.mean(frame_errors(frames, mesh.truth, mesh.honest) ** 2))


def test_the_result_leads_from_the_lowest_agents_frame_into_each_agents() -> None:
    link = Rotation.random(rng=0)
    frames = fuse([None, Frames({2: link.inv()}), Frames({1: link})]).value
    assert list(frames) == [1, 2]
    assert frames[1].magnitude() == 0
    assert frames[2].approx_equal(link, atol=0.05, degrees=True)


def test_an_honest_mesh_is_as_accurate_as_least_squares() -> None:
    device, ratios = open_core("model", "ecpix5-tensor"), []
    for seed in range(3):
        mesh = draw_mesh(64, seed)
        fused = fuse(mesh.to_evidence(), device=device)
        assert (fused.backed, fused.contested, device.saturations) == (True, False, 0)
        best = solve_least_squares(average_ends(mesh.links))
        ratios.append(measure_rms(fused.value, mesh) / measure_rms(best, mesh))
    assert np.mean(ratios) < 1.1


@pytest.mark.parametrize("size", [3, 4, 7, 20, 64])
def test_an_honest_ring_is_uncontested_and_meets_least_squares(size: int) -> None:
    mesh = measure_graph(nx.cycle_graph(size), np.random.default_rng(size))
    fused = fuse(mesh.to_evidence())
    best = Rotation.concatenate(list(solve_least_squares(average_ends(mesh.links)).values()))
    assert (fused.contested, len(fused.value)) == (False, size)
    assert frame_errors(fused.value, best, range(size)).max() < 0.3


@pytest.mark.parametrize(("gap", "pruned"), [(23.8, 0), (24.2, 1)])
def test_a_ring_of_18_may_stay_open_by_three_tolerances(gap: float, pruned: int) -> None:
    yaws = dict.fromkeys(nx.path_graph(18).edges, 0) | {(0, 17): gap}
    assert len(fuse(state_yaws(yaws)).pruned) == pruned


@pytest.mark.parametrize("lie", ["turn", "invent", "invent-turned"])
def test_exactly_the_false_links_are_pruned(lie: str) -> None:
    mesh = draw_mesh(64, 0, 12, lie)
    false_links = {
        (i, j)
        for (i, j), link in average_ends(mesh.links).items()
        if not mesh.truth[i].approx_equal(link * mesh.truth[j], atol=8, degrees=True)
    }
    fused = fuse(mesh.to_evidence())
    assert set(fused.pruned) == false_links
    assert Value.decode(fused.verdict.encoded).contested
    assert measure_rms(fused.value, mesh) < 1.2


def test_deceived_sensors_cost_no_link_between_honest_agents() -> None:
    """A colluder with mostly false links gets a false frame, and loses its true links instead."""
    mesh = draw_mesh(64, 0, 12, "deceive")
    fused = fuse(mesh.to_evidence())
    assert fused.contested
    assert not any(set(link) <= set(mesh.honest) for link in fused.pruned)
    assert measure_rms(fused.value, mesh) < 1.2


@pytest.mark.slow
def test_a_third_of_the_agents_with_one_consistent_lie_mostly_fail() -> None:
    """All their triangles close, so the share of closed triangles alone would trust them."""
    meshes = [draw_mesh(64, seed, 21, "invent-turned") for seed in range(7)]
    assert np.median([measure_rms(fuse(mesh.to_evidence()).value, mesh) for mesh in meshes]) < 1


def test_a_link_is_the_mean_of_two_ends_that_agree() -> None:
    def fuse_pair(yaw: float):
        return fuse([Frames({1: turn_about_z(0)}, 8), Frames({0: turn_about_z(yaw)}, 8)])

    assert fuse_pair(7.9).value[1].approx_equal(turn_about_z(3.95), atol=0.05, degrees=True)
    apart = fuse_pair(8.1)
    assert (apart.value, apart.unmatched, apart.contested) == (None, ((0, 1),), False)


def test_a_link_of_one_end_counts_only_with_the_option() -> None:
    link = {1: turn_about_z(30)}
    assert fuse([Frames(link), Frames({})]).unmatched == ((0, 1),)
    frames = fuse([Frames(link, one_sided=True), None]).value
    assert frames[1].approx_equal(turn_about_z(-30), atol=0.05, degrees=True)


def test_only_the_largest_part_gets_frames() -> None:
    fused = fuse(state_yaws({(0, 1): 5, (2, 3): 5, (3, 4): 5}))
    assert (list(fused.value), fused.links) == ([2, 3, 4], ((2, 3), (3, 4)))


def test_planar_links_give_planar_frames() -> None:
    frames = fuse(state_yaws({(0, 1): 100, (1, 2): 130, (2, 0): 137})).value
    assert [frame.as_rotvec()[:2].tolist() for frame in frames.values()] == [[0, 0]] * 3


def test_a_trace_falls_from_sweep_0_and_changes_nothing_else() -> None:
    evidence = state_yaws(dict.fromkeys(nx.path_graph(12).edges, 0) | {(0, 11): 18})
    traced = fuse(evidence, trace=True)
    assert dataclasses.replace(traced, trace=()) == fuse(evidence)
    sweeps, entropies = zip(*traced.trace, strict=True)
    assert sweeps[0] == 0
    assert (np.diff(sweeps) > 0).all()
    assert entropies[0] > 10 * entropies[-1]


@pytest.mark.parametrize("seed", range(30))
def test_arbitrary_links_collapse_to_a_value_that_decodes(seed: int) -> None:
    rng = np.random.default_rng(seed)
    agents, tolerance = rng.integers(1, 9), rng.choice([0.01, 0.05, 8, 90, 120, 180])
    # The turns of a cube cancel exactly, which gives zero axes and degenerate eigenvalues.
    turns = Rotation.create_group("O") if seed % 2 else Rotation.random(24, rng=rng)
    evidence = [
        Frames(
            {j: turns[rng.integers(24)] for j in range(i) if rng.random() < 0.7}, tolerance, True
        )
        for i in range(agents)
    ]
    verdict = fuse(evidence).verdict
    assert Value.decode(verdict.encoded) == verdict


@pytest.mark.parametrize("axis", "xy")
def test_links_about_another_axis_keep_their_tilt(axis: str) -> None:
    link = Rotation.from_euler(axis, 1)
    frames = fuse([Frames({1: link.inv()}), Frames({0: link})]).value
    assert frames[1].approx_equal(link, atol=0.05, degrees=True)


def test_agents_without_links_get_no_frames() -> None:
    fused = fuse([Frames({})] * 2)
    assert (fused.kind, fused.value, fused.entropy, fused.contested) == ("frames", None, 0, False)


def test_the_diagnostics_sort_each_stated_link_by_its_fate() -> None:
    links = list(nx.complete_graph(5).edges)
    evidence = [*state_yaws(dict.fromkeys(links, 0) | {(1, 3): 90}), Frames({2: turn_about_z(0)})]
    fused = fuse(evidence)
    assert (fused.pruned, fused.unmatched, fused.trace) == (((1, 3),), ((2, 5),), ())
    assert fused.links == tuple(link for link in links if link != (1, 3))
    assert (fused.contested, fused.ambiguous, fused.backed) == (True, False, True)


def test_frames_are_backed_by_2f_plus_1_witnesses() -> None:
    assert fuse(state_yaws({(0, 1): 0, (1, 2): 0, (0, 2): 0}), 1).backed
    assert not fuse([*state_yaws({(0, 1): 0}), None], 1).verdict.backed


@pytest.mark.parametrize(("scatter", "granted"), [(4.3, True), (4.75, False)])
def test_a_frame_needs_an_entropy_below_the_limit(scatter, granted) -> None:
    """About one axis, ±4.32° has that entropy. Agent 0's links keep most of their errors."""
    yaws = dict.fromkeys(nx.complete_graph(13).edges, 0)
    fused = fuse(state_yaws(yaws | {(0, j): scatter * (-1) ** j for j in range(1, 13)}))
    assert (0 in fused.value, len(fused.links)) == (granted, 78)
    assert fused.withheld == ({} if granted else {0: "scattered"})


def test_the_entropy_is_the_mean_of_the_largest_part() -> None:
    """Each link of the triangle keeps a third of its gap of 9°."""
    fused = fuse(state_yaws({(0, 1): 0, (1, 2): 0, (0, 2): 9, (3, 4): 0}))
    outside = np.sin(np.radians(3 / 2)) ** 2
    assert fused.entropy == pytest.approx(entropy([outside, 1 - outside]), rel=0.1)


def test_a_value_has_the_specified_bytes() -> None:
    table = "02  00 7fff 0000 0000 0000  ffff03 7fff 0000 0000 7fff"
    for flag in ("", "01"):
        encoded = bytes.fromhex(f"05 00 {table} 02 0001 feff03 ffff03 {flag}")
        verdict = Value.decode(encoded)
        assert (verdict.encoded, verdict.contested, verdict.ambiguous) == (
            encoded,
            True,
            flag != "",
        )
        assert verdict.answer.pruned == ((0, 1), (65534, 65535))
        assert verdict.result[65535].approx_equal(turn_about_z(90))


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("01 808004", "next agent must be from 0 to 65535"),
        ("00 81808001", "number of links must be from 0 to 2097152"),
        ("00 01 ffff03", "lower end must be from 0 to 65534"),
        ("00 01 05 05", "higher end must be from 6 to 65535"),
        ("00 02 0001 0001", "links must ascend"),
        ("00 00 00", "doubt must be from 1 to 2"),
    ],
)
def test_a_value_beyond_a_limit_is_refused(body: str, reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        Value.decode(bytes.fromhex(f"05 00 {body}"))


def test_a_trace_has_the_mean_entropy_of_each_sweep() -> None:
    """In the end, each link of the ring keeps a quarter of its gap."""
    fused = fuse(state_yaws({(0, 1): 0, (1, 2): 0, (2, 3): 0, (0, 3): 7}), trace=True)
    sweeps, entropies = zip(*fused.trace, strict=True)
    outside = np.sin(np.radians(7 / 4 / 2)) ** 2
    assert sweeps == tuple(range(len(sweeps)))
    assert entropies[-1] == pytest.approx(entropy([outside, 1 - outside]), abs=4e-4)
