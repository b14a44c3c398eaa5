"""The swarm's gossip about frames, replayed on one core.

Each agent holds the three axes of the common frame, as it sees them, in three qubits. Neighbours
average these along their links, which spreads the noise of each cycle evenly over it. A projection
then turns each agent's axes back into one rotation.
"""

import numpy as np

from tmesh.fusion import states
from tmesh.fusion.core import CountingCore
from tmesh.fusion.schedule import plan_couplings
from tmesh.golden import quaternions
from tmesh.golden.sweeps import ColouredLinks
from tmesh.isa.packets import AXES
from tmesh.numeric import IntArray, round_shift
from tmesh.sheaf.cocycle import Cocycle

#: Averaging shortens the axes. A projection after this many sweeps restores their length.
SWEEPS_PER_PROJECTION = 32

_UNIT_AXES = np.eye(AXES, dtype=np.int64) * quaternions.ONE


class Gossip:
    """Refines the agents' frames by simulating, on a core, how neighbours average them.

    If `traced`, `trace` collects pairs of a sweep's number and the mean entropy after that sweep. A
    sweep averages once along every link.
    """

    def __init__(self, core: CountingCore, traced: bool) -> None:
        self._core = core
        self._observer = core.open_model() if traced else None
        self._sweeps_done = 0
        self.trace: list[tuple[int, float]] = []

    def refine_frames(self, cocycle: Cocycle, frames: IntArray) -> IntArray:
        """Average the agents' `frames` (n, 4) along the links, and return the refined frames."""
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

    `frames` is (n, 4), and the result is (n,) in Q(2, f).

    Each neighbour's frame, carried over their link, is an opinion about the agent's frame. The
    entropy is that of the mixed opinions.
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
    """Encode the common frame's x, y and z axes, as each of n agents sees them, as qubits.

    `frames` is (n, 4). The result is (n, 3, 2, 2, 2), with `f` fraction bits.
    """
    # The length is ½: pure qubits would precess about each other instead of converging.
    return states.to_qubits(quaternions.rotate_vectors(frames[:, None], _UNIT_AXES // 2), f)


def _project_axes(axes: IntArray, core: CountingCore) -> IntArray:
    """Fit a rotation to each agent's three averaged axes, and return the quaternions (n, 4).

    The best rotation R takes the unit vectors eₖ closest to the axes aₖ (Wahba's problem). Read R's
    2×2 unitary as a vector v, and let ρ(a) be the qubit with Bloch vector a. For M = Σ ρ(±aₖ) ⊗
    ρ(±eₖ)*, the form v† M v grows with Σ aₖ · R eₖ. So the dominant eigenvector of M gives R.
    """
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
