"""The gossip and the entropies of a map, against floating point."""

import networkx as nx
import numpy as np
import pytest
from scipy.stats import entropy

from extras.robots.tests.poses.maps.builders import open_core
from tests.sw.fusion.builders import make_links, scatter, to_batch, to_scipy, turn
from tmesh.core.devices.software import open_model
from tmesh.fusion.opinions import measure_entropies
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import make_identities
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.maps.averaging import average_rotations


def test_gossip_spreads_the_gap_of_a_cycle_evenly():
    truth = scatter(4)
    links = make_links([(0, 1), (1, 2), (2, 3), (3, 0)], truth, {3: turn(0.2)})
    rotations = to_scipy(average_rotations(links, to_batch(truth.rotation), open_core(), None))
    residuals = (
        rotations[links.ends[0]] * to_scipy(links.rotations) * rotations[links.ends[1]].inv()
    )
    assert residuals.magnitude() == pytest.approx([0.05] * 4, abs=0.003)


def test_an_agents_entropy_mixes_its_neighbours_predictions_by_their_precision():
    """Predictions half a turn apart are orthogonal states."""
    truth, variances = scatter(4), [1e-4, 3e-4, 1e-4]
    links = make_links([(0, 1), (1, 2), (1, 3)], truth, {1: turn(np.pi)}, turning=variances)
    entropies = measure_entropies(links, to_batch(truth.rotation), open_core())
    assert entropies / 2**16 == pytest.approx([0, entropy([6, 1]), 0, 0], abs=1e-3)


def test_a_trace_has_the_linked_agents_mean_entropy_for_64_sweeps_and_then_each_projection():
    """A ring of 14 takes 112 sweeps. At first, only the ends of its false link disagree."""
    pairs = np.array(nx.cycle_graph(14).edges) + 1
    links, trace = make_links(pairs, errors={0: turn(np.pi)}), []
    average_rotations(links, make_identities(15), open_core(), trace)
    assert [sweep for sweep, _ in trace] == [*range(65), 96, 112]
    assert trace[0][1] == pytest.approx(2 * np.log(2) / 14, abs=1e-3)


def test_gossip_survives_axes_that_overflow():
    ends = np.array([np.arange(40), (np.arange(40) + 1) % 40])
    half_turns = np.repeat([[0.0], [1.0], [0.0], [0.0]], 40, axis=1)
    links = Links(40, ends, half_turns, np.zeros((2, 3, 40)), *np.ones((2, 40)))
    device = open_model("ecpix5-map")
    device.run_pauli_sweeps = lambda axes, *_: np.full_like(axes, -(2**17))
    rotations = average_rotations(links, half_turns, PoseCore(device), None)
    assert np.linalg.norm(rotations, axis=0) == pytest.approx(1)
