"""The gossip: neighbours mix their qubits, by the step ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†).

U is a partial swap that also converts between the two agents' frames;
`tmesh.core.tensor.golden.sweeps` has its formula. Repeated steps spread the measurement error
around each cycle of the mesh evenly over the cycle's links. Every agent replays the steps of the
whole swarm on its own core.

With m edges, the degrees dᵢ and the diameter D, a pass has S = max(12, min(⌊mean of ⌊32 D / dᵢ⌋⌋,
⌊2²³ / 3m⌋)) sweeps. Their coupling tan² η falls geometrically from S/16 to 1/64.
"""

import numpy as np

from tmesh.core.numeric import IntArray, quaternions, round_shift
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.cocycle import Cocycle
from tmesh.fusion.density.stages import GossipSnapshot
from tmesh.fusion.schedule import SWEEPS_PER_PROJECTION, plan_couplings
from tmesh_legacy.frames.collapse import measure_disagreement
from tmesh_legacy.frames.qubits import fit_frames, prepare_qubits


class FrameGossip:
    """Refines the agents' frames by gossip on a core.

    The work proceeds in sweeps, each of which takes one step on every link. If `traced` is set, the
    list `snapshots` records the states on the way.
    """

    def __init__(self, core: CountingCore, traced: bool) -> None:
        self._core = core
        # A software core measures the snapshots, so that they add no operations to the device's.
        self._observer = core.open_model() if traced else None
        self._sweeps_done = 0
        self.snapshots: list[GossipSnapshot] = []

    @property
    def trace(self) -> list[tuple[int, float]]:
        """The number of each snapshot's sweep, with the agents' mean entropy in nats."""
        one = 2**self._core.f
        return [(shot.sweep, float(shot.entropies.mean()) / one) for shot in self.snapshots]

    def refine_frames(self, cocycle: Cocycle, frames: IntArray) -> IntArray:
        """Gossip along the links of `cocycle`, and return the agents' new frames (n, 4).

        The qubits start from `frames`, which are quaternions too.
        """
        if not len(cocycle.pairs):
            return frames
        core = self._core
        links, couplings = _order_links(cocycle, core.f), plan_couplings(cocycle.graph, core.f)
        for batch in _split_sweeps(couplings, SWEEPS_PER_PROJECTION):
            qubits = prepare_qubits(frames, core.f)
            if not self._sweeps_done:
                self._take_snapshot(cocycle, qubits)
            # A snapshot costs more than its sweep, so long runs get one for each projection.
            is_watched = self._observer and self._sweeps_done < 2 * SWEEPS_PER_PROJECTION
            for sweeps in _split_sweeps(batch, 1 if is_watched else len(batch)):
                qubits = core.run_sweeps(qubits, links, sweeps)
                self._sweeps_done += len(sweeps)
                self._take_snapshot(cocycle, qubits)
            frames = fit_frames(qubits, core)
        return frames

    def _take_snapshot(self, cocycle: Cocycle, qubits: IntArray) -> None:
        if observer := self._observer:
            entropies = measure_disagreement(cocycle, fit_frames(qubits, observer), observer)
            self.snapshots.append(GossipSnapshot(self._sweeps_done, qubits, entropies))


def _split_sweeps(couplings: IntArray, length: int) -> list[IntArray]:
    return [couplings[start : start + length] for start in range(0, len(couplings), length)]


def _order_links(cocycle: Cocycle, f: int) -> ColouredLinks:
    colours = cocycle.graph.colour_links()
    order = np.argsort(colours, kind="stable")
    rotations = round_shift(cocycle.rotations[order], quaternions.BITS - f)
    return ColouredLinks(cocycle.pairs[order], rotations, colours[order])
