"""Refines the agents' frames by replaying their gossip on one core.

Each agent's estimate of the common frame is three axes, stored as the Bloch vectors of three
qubits. Neighbours repeatedly average these axes. That spreads the measurement error around each
loop of the mesh evenly over the loop's links. Finally, one rotation is fitted to each agent's axes.
"""

import numpy as np

from tmesh.core.golden import quaternions
from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray, round_shift
from tmesh.fusion import states
from tmesh.fusion.core import CountingCore
from tmesh.fusion.older_frames.cocycle import Cocycle
from tmesh.fusion.schedule import SWEEPS_PER_PROJECTION, plan_couplings

_UNIT_AXES = np.eye(AXES, dtype=np.int64) * quaternions.ONE


class FrameGossip:
    """Refines the agents' frames by simulating, on a core, how neighbours average them.

    The work proceeds in sweeps, each of which averages once along every link. If `traced` is set,
    the list `trace` records the progress as pairs of (sweep number, mean entropy). That entropy
    measures how much neighbours still disagree.
    """

    def __init__(self, core: CountingCore, traced: bool) -> None:
        self._core = core
        self._observer = core.open_model() if traced else None
        self._sweeps_done = 0
        self.trace: list[tuple[int, float]] = []

    def refine_frames(self, cocycle: Cocycle, frames: IntArray) -> IntArray:
        """Refine the agents' `frames`, quaternions (n, 4), by averaging between neighbours.

        `cocycle` holds the links and the rotation measured on each. Returns the new frames (n, 4).
        """
        if not len(cocycle.pairs):
            return frames
        f = self._core.f
        links, couplings = _order_links(cocycle, f), plan_couplings(cocycle.graph, f)
        for start in range(0, len(couplings), SWEEPS_PER_PROJECTION):
            axes, batch = _prepare_axes(frames, f), couplings[start : start + SWEEPS_PER_PROJECTION]
            self._trace_sweeps(cocycle, axes, links, batch)
            frames = _project_axes(self._core.run_sweeps(axes, links, batch), self._core)
            self._sweeps_done += len(batch)
        return frames

    def _trace_sweeps(
        self, cocycle: Cocycle, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> None:
        """Record in `trace` how the agents' disagreement falls during gossip, if tracing is on.

        The gossip is repeated on a software core, so that tracing adds no work to the device.
        """
        if (observer := self._observer) is None:
            return

        def record_entropy(sweep: int, axes: IntArray) -> None:
            entropies = measure_disagreement(cocycle, _project_axes(axes, observer), observer)
            self.trace.append((sweep, float(entropies.mean()) / 2**observer.f))

        if not self.trace:
            record_entropy(0, axes)
        # A point costs more than its sweep, so long runs get one for each projection.
        stride = 1 if self._sweeps_done < 2 * SWEEPS_PER_PROJECTION else len(couplings)
        for start in range(0, len(couplings), stride):
            axes = observer.run_sweeps(axes, links, couplings[start : start + stride])
            record_entropy(self._sweeps_done + start + stride, axes)


def measure_disagreement(cocycle: Cocycle, frames: IntArray, core: CountingCore) -> IntArray:
    """Measure how much each agent's neighbours disagree about its frame, as an entropy.

    `frames` has a quaternion for each agent, (n, 4). `cocycle` has the rotation measured on each
    link. A neighbour's frame and the rotation of its link together predict the agent's frame.

    Each prediction is a 4×4 density matrix. The result, (n,) in Q(2, f), is the entropy of each
    agent's mean prediction, which is 0 if all its neighbours agree.
    """
    low, high = cocycle.pairs.T
    totals = np.zeros((len(frames), 4, 4, 2), dtype=np.int64)
    inverses = quaternions.invert(cocycle.rotations)
    np.add.at(totals, low, core.carry_rotations(cocycle.rotations, frames[high]))
    np.add.at(totals, high, core.carry_rotations(inverses, frames[low]))
    degrees = np.bincount(cocycle.pairs.ravel(), minlength=len(frames))
    mixtures = quaternions.divide_nearest(totals, np.maximum(degrees, 1)[:, None, None, None])
    return core.measure_entropies(mixtures)


def _order_links(cocycle: Cocycle, f: int) -> ColouredLinks:
    colours = cocycle.graph.colour_links()
    order = np.argsort(colours, kind="stable")
    rotations = round_shift(cocycle.rotations[order], quaternions.BITS - f)
    return ColouredLinks(cocycle.pairs[order], rotations, colours[order])


def _prepare_axes(frames: IntArray, f: int) -> IntArray:
    """Convert each agent's frame into three qubits, so that the core can average frames.

    The qubits' Bloch vectors are the common frame's x, y and z axes, as the agent sees them.
    `frames` holds n quaternions, (n, 4). The result holds 2×2 complex density matrices with `f`
    fraction bits, (n, 3, 2, 2, 2). Its last index selects the real or imaginary part.
    """
    # The length is ½: pure qubits would precess about each other instead of converging.
    return states.to_qubits(quaternions.rotate_vectors(frames[:, None], _UNIT_AXES // 2), f)


def _project_axes(axes: IntArray, core: CountingCore) -> IntArray:
    """Fit a rotation to each agent's three averaged axes, and return the quaternions (n, 4).

    `axes` holds each agent's estimates of the x, y and z axes, as the Bloch vectors of qubits. The
    best rotation takes the unit axes closest to these estimates (Wahba's problem). The core finds
    it as the dominant eigenvector of a 4×4 matrix.
    """
    # Let eₖ be the unit axes, aₖ their estimates, and ρ(a) the qubit with Bloch vector a. Read the
    # 2×2 unitary of a rotation R as a vector v. For M = Σ ρ(±aₖ) ⊗ ρ(±eₖ)*, the form v† M v grows
    # with Σ aₖ · R eₖ. So the dominant eigenvector of M gives the best R.
    identity = states.to_complex(np.eye(2, dtype=np.int64) << core.f)
    signed_axes = np.concatenate([axes, identity - axes], axis=1)
    signed_units = states.to_qubits(np.concatenate([_UNIT_AXES, -_UNIT_AXES]), core.f)
    products = core.join_qubits(signed_axes, signed_units * np.array([1, -1]))
    # M/2 has the eigenvectors of the mean M/6, but uses more of the format's bits.
    kets, _ = core.find_dominant(round_shift(products.sum(axis=1), 1))

    # Up to a phase, the unitary is w I − i (x σx + y σy + z σz).
    u00, u01, u10, u11 = np.moveaxis(kets, 1, 0)
    components = [u00 + u11, _multiply_by_i(u01 + u10), u10 - u01, _multiply_by_i(u00 - u11)]
    return states.to_rotations(np.stack(components, axis=1))


def _multiply_by_i(numbers: IntArray) -> IntArray:
    return np.stack([-numbers[..., 1], numbers[..., 0]], axis=-1)
