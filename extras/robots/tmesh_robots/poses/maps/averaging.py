"""The gossip and the collapse that refine the rotations of a map.

Each agent holds the common frame's three axes as Bloch vectors, and neighbours average them. That
spreads the error of each cycle evenly over its links. Rotations are batches (4, n) in float64, from
the agents' frames into the common one.
"""

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion.graphs.graph import Graph
from tmesh.fusion.opinions import measure_entropies
from tmesh.fusion.schedule import SWEEPS_PER_PROJECTION, plan_couplings
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh_robots.poses.core import PoseCore

#: The mean entropy in nat after each projection, by the number of sweeps.
Trace = list[tuple[int, float]]

_SIGNED_UNITS = np.concatenate([np.eye(AXES), -np.eye(AXES)], axis=1)


def average_rotations(
    links: Links, rotations: FloatArray, core: PoseCore, trace: Trace | None
) -> FloatArray:
    """Refine `rotations` by gossip along `links`. With a `trace`, append each entropy to it."""
    if not len(links):
        return rotations
    graph = Graph(links.agents, links.ends.T)
    colours = graph.colour_links()
    order = np.argsort(colours, kind="stable")
    turns = core.quantise(links.rotations.take(order, axis=1))
    coloured = ColouredLinks(links.ends.T[order], turns, colours[order])
    couplings = plan_couplings(graph, core.f)
    for start in range(0, len(couplings), SWEEPS_PER_PROJECTION):
        batch = couplings[start : start + SWEEPS_PER_PROJECTION]
        axes = motions.rotate(motions.invert(rotations[:, :, None]), np.eye(AXES)[:, None])
        axes = core.quantise(np.array(axes))
        if trace is not None:
            _trace_sweeps(links, axes, coloured, batch, core.open_model(), trace)
        rotations = _project_axes(core.run_pauli_sweeps(axes, coloured, batch), core)
    return rotations


def _project_axes(axes: IntArray, core: PoseCore) -> FloatArray:
    """Fit a rotation to each agent's `axes` (n, 3, 3), by registering them with the unit axes."""
    seen = np.concatenate([axes, -axes], axis=1).reshape(-1, 3).T / 2**core.f
    sets = np.repeat(np.arange(len(axes)), 2 * AXES)
    return core.align(np.tile(_SIGNED_UNITS, len(axes)), seen, np.ones(len(sets)), sets).rotations


def _trace_sweeps(
    links: Links,
    axes: IntArray,
    coloured: ColouredLinks,
    couplings: IntArray,
    observer: PoseCore,
    trace: Trace,
) -> None:
    """Repeat sweeps on the software core `observer`, and append their entropies to `trace`."""
    done = trace[-1][0] if trace else 0
    # A point costs more than its sweep, so long runs get one for each projection.
    stride = 1 if done < 2 * SWEEPS_PER_PROJECTION else len(couplings)
    for end in range(stride if trace else 0, len(couplings) + 1, stride):
        axes = observer.run_pauli_sweeps(axes, coloured, couplings[max(end - stride, 0) : end])
        entropies = measure_entropies(links, _project_axes(axes, observer), observer)
        trace.append((done + end, float(entropies[np.unique(links.ends)].mean()) / 2**observer.f))
