"""The record of a traced fusion of frames, against the protocol's equations in floating point."""

import networkx as nx
import numpy as np
import pytest
from scipy.spatial.transform import Rotation
from scipy.stats import entropy

from tests.sw.fusion.builders import state_yaws
from tmesh import fuse, open_core
from tmesh.core.config import CONFIGS
from tmesh.core.devices import TensorEngine
from tmesh.core.tensor.calls.golden_unit import GoldenUnit
from tmesh_lab.experiments.meshes import draw_mesh, measure_graph

PAULI = np.array([[[0, 1], [1, 0]], [[0, -1j], [1j, 0]], [[1, 0], [0, -1]]])


def record(evidence):
    return fuse(evidence, trace=True).stages


@pytest.mark.parametrize("sweep", [0, 1])
def test_a_sweep_is_the_unitary_step_on_each_link(sweep):
    """On a ring of four, the links take two turns. The first sweeps have tan² η = 1."""
    evidence = measure_graph(nx.cycle_graph(4), np.random.default_rng(1)).to_evidence()
    stages = record(evidence)
    before, after = stages.read_bloch_vectors(common=False)[sweep : sweep + 2]
    rho = (np.eye(2) + np.einsum("nak,kij->naij", before, PAULI)) / 2
    rotations = dict(zip(stages.links.list_links(), stages.links.rotations / 2**30, strict=True))
    for i, j in [(0, 1), (2, 3), (0, 3), (1, 2)]:
        w, *vector = rotations[i, j]
        u = w * np.eye(2) - 1j * np.tensordot(vector, PAULI, 1)
        swap = np.kron(u, u.conj().T) @ np.eye(4)[[0, 2, 1, 3]]
        gate = (np.eye(4) - 1j * swap) / np.sqrt(2)
        for axis in range(3):
            joint = gate @ np.kron(rho[i, axis], rho[j, axis]) @ gate.conj().T
            rho[i, axis] = np.einsum("ikjk->ij", joint.reshape(2, 2, 2, 2))
            rho[j, axis] = np.einsum("kikj->ij", joint.reshape(2, 2, 2, 2))
    assert stages.sweeps[:3] == [0, 1, 2]
    assert np.abs(after - before).max() > 1e-3
    np.testing.assert_allclose(after, np.einsum("naij,kji->nak", rho, PAULI).real, atol=2e-4)


def test_the_snapshots_hold_the_states_of_the_device():
    class FrozenUnit(GoldenUnit):
        def run_sweeps(self, states, links, couplings):
            return states, 0

    evidence = measure_graph(nx.complete_graph(5), np.random.default_rng(2)).to_evidence()
    frozen, moving = (
        fuse(evidence, device=device, trace=True).stages.read_bloch_vectors(common=False)[:5]
        for device in (TensorEngine(FrozenUnit(CONFIGS["ecpix5-tensor"])), open_core())
    )
    assert (frozen == moving[0]).all()
    assert (moving[1:] != moving[0]).any(axis=(1, 2, 3)).all()


def test_coherence_is_the_order_parameter_of_the_agents_axes():
    """One of four agents starts with qubits. Their z axes agree, since the links are planar."""
    stages = record(state_yaws({(0, 1): 0, (1, 2): 0, (2, 3): 0, (0, 3): 6}))
    x_axes = stages.read_bloch_vectors(common=False)[1, :, 0]
    frames = Rotation.from_quat(stages.frames, scalar_first=True)
    phases = np.arctan2(x_axes[:, 1], x_axes[:, 0]) - frames.as_rotvec()[:, 2]
    order = abs(np.exp(1j * phases).mean())
    coherence = stages.measure_coherence()
    assert coherence[0] == pytest.approx(1 / 4)
    assert 1 - coherence[1] == pytest.approx(2 / 3 * (1 - order), rel=0.05)
    assert 1 - coherence[-1] < (1 - coherence[1]) / 50


def test_a_false_link_opens_its_triangles_and_misses_by_the_size_of_the_lie():
    stages = record(state_yaws(dict.fromkeys(nx.complete_graph(5).edges, 0) | {(0, 3): 40}))
    figures = stages.to_dict()
    shared = np.array([len({0, 3} & set(link)) for link in figures["links"]])
    assert figures["triangles"] == [3] * 10
    assert figures["closed_triangles"] == np.choose(shared, [3, 2, 0]).tolist()
    np.testing.assert_allclose(figures["miss_degrees"], 40 * (shared == 2), atol=0.1)
    assert (stages.fitted == (shared < 2)).all()


def test_without_triangles_a_false_link_fades_during_the_gossip():
    graph = nx.complete_bipartite_graph(4, 4)
    stages = record(state_yaws(dict.fromkeys(graph.edges, 0) | {(0, 4): 40}))
    weights = stages.read_weights()[:, stages.links.list_links().index((0, 4))]
    assert (weights[0], weights[-1]) == (1, 0)
    assert ((weights > 0) & (weights < 0.5)).any()


def test_a_false_link_obstructs_its_cycle_by_the_size_of_the_lie():
    stages = record(state_yaws(dict.fromkeys(nx.complete_graph(5).edges, 0) | {(0, 3): 40}))
    worst, *others = stages.list_cycles(pruned=False)
    assert worst.obstructs
    assert {0, 3} < set(worst.agents)
    assert worst.degrees == pytest.approx(40, abs=0.01)
    assert [(cycle.obstructs, round(cycle.degrees, 2)) for cycle in others] == [(False, 0)] * 5
    assert stages.list_cycles(pruned=True) == others
    # Agents 0 and 3 mix three equal predictions with one that is 40° away.
    gap = np.sqrt(1 - 4 * 3 / 16 * np.sin(np.radians(20)) ** 2)
    expected = entropy([1 + gap, 1 - gap]) * np.array([1, 0, 0, 1, 0])
    np.testing.assert_allclose(stages.measure_unpruned_entropies(), expected, atol=1e-4)


@pytest.mark.parametrize(("gap", "obstructs"), [(15.9, False), (16.1, True)])
def test_a_cycle_of_eight_links_may_miss_by_twice_the_tolerance(gap, obstructs):
    stages = record(state_yaws(dict.fromkeys(nx.path_graph(8).edges, 0) | {(0, 7): gap}))
    (cycle,) = stages.list_cycles(pruned=False)
    assert (len(cycle.agents), cycle.obstructs) == (8, obstructs)


@pytest.mark.parametrize("seed", range(3))
def test_the_cycles_are_a_basis_and_compose_the_reported_rotations(seed):
    mesh = draw_mesh(24, seed, 3, "deceive")
    fused = fuse(mesh.to_evidence(), trace=True)
    for pruned, links in ((False, fused.links + fused.pruned), (True, fused.links)):
        cycles, graph = fused.stages.list_cycles(pruned=pruned), nx.Graph(links)
        incidence = np.zeros((len(cycles), len(links)))
        for row, cycle in zip(incidence, cycles, strict=True):
            product = Rotation.identity()
            for i, j in nx.utils.pairwise(cycle.agents, cyclic=True):
                product *= mesh.links[i][j]
                row[links.index((min(i, j), max(i, j)))] = np.sign(j - i)
            assert cycle.degrees == pytest.approx(np.degrees(product.magnitude()), abs=0.02)
        rank = len(links) - len(graph) + nx.number_connected_components(graph)
        assert len(cycles) == np.linalg.matrix_rank(incidence) == rank
    assert fused.pruned


def test_only_a_traced_fusion_keeps_its_stages():
    evidence = state_yaws({(0, 1): 10})
    assert fuse(evidence).stages is None
    assert record(evidence).list_cycles(pruned=False) == []
