"""The gossip and the collapse of arithmetic 5, in one request each.

The core runs the program of `tmesh.core.tensor.golden.loop`. The host lists the links before it,
and afterwards mixes the neighbours' predictions for one call of the eigensolver.
"""

import math

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tensor.commands import WEIGHTS
from tmesh.core.tensor.golden import loop
from tmesh.core.tensor.golden.instructions import (
    Instruction,
    LoopRequest,
    Read,
    Sweep,
    list_sweep_levels,
)
from tmesh.core.tensor.golden.loop import LEVELS, RESIDUAL_UNIT
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.cycles.triangles import Triangles
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.gossip.predictions import collapse_predictions
from tmesh.fusion.density.gossip.qubits import encode_frames, encode_vectors
from tmesh.fusion.density.gossip.sweeps import (
    MOMENTS,
    Moment,
    choose_last_coupling,
    colour_links,
    count_settling_sweeps,
    round_weights,
)
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import balance_weights, sum_weights
from tmesh.fusion.sheaf.links import Links

#: The qubits of an agent without a frame, and of one whose frame is the common one.
_MIXED = encode_vectors(np.zeros((3, AXES)), 16)
_ROOT = encode_vectors(np.eye(3) / 4, 16)


class LoopGossip:
    """Runs programs on the `links` of one mesh, whose `rotations` (m, 4) are in Q(2,16)."""

    def __init__(
        self, links: Links, rotations: IntArray, triangles: Triangles, core: CountingCore
    ) -> None:
        self._links = links
        self._rotations = rotations
        self._trust = triangles.trust
        self._core = core
        self._order = colour_links(links.ends, links.agents).argsort(kind="stable")
        self._sweeps = count_settling_sweeps(links)
        noise = triangles.noise
        self._scale = (
            THRESHOLDS.cauchy_noise_ratio * noise + THRESHOLDS.min_loss_scale * links.limit
        )
        last = choose_last_coupling(math.sqrt(triangles.measure_noise(links.limit)))
        self._refinement = loop.refine(self._sweeps, links.limit, self._scale, last)
        #: After `find_frames`, the course of its gossip; none unless it was `traced`.
        self.moments: list[Moment] = []

    def find_frames(self, traced: bool) -> FrameEstimate:
        """Spread the best trusted agent's frame, let the links interfere, and refine the frames."""
        links = self._links
        qubits = np.tile(_MIXED, (links.agents, 1, 1))
        qubits[sum_weights(links.ends, self._trust, links.agents).argmax()] = _ROOT
        levels = round_weights(balance_weights(links.ends, self._trust, links.agents))
        rows = self._list_rows(self._order, np.minimum(levels, WEIGHTS - 1))
        program = [
            *loop.spread_frame(self._sweeps),
            *loop.interfere(self._sweeps, links.limit),
            *self._refinement,
        ]
        return self._run_program(LoopRequest(qubits, self._rotations, rows, program), traced)

    def refine_frames(self, frames: FloatArray, inliers: BoolArray) -> FrameEstimate:
        """Refine rough `frames` from a tree. Their `inliers` (m,) all weigh alike."""
        used = self._order[inliers[self._order]]
        rows = self._list_rows(used, np.zeros(len(inliers), np.int64))
        _, settle, *ending = self._refinement
        assert isinstance(settle, Sweep)
        program = [Sweep(settle.couplings), *ending]
        qubits = encode_frames(frames, self._core.f)
        return self._run_program(LoopRequest(qubits, self._rotations, rows, program), False)

    def _list_rows(self, used: IntArray, levels: IntArray) -> IntArray:
        """Return the `used` links as a request has them."""
        rows = np.empty((len(used), 4), np.int64)
        rows[:, :2] = self._links.ends.T[used]
        rows[:, 2] = used
        rows[:, 3] = levels[used]
        return rows

    def _run_program(self, request: LoopRequest, traced: bool) -> FrameEstimate:
        """Run a program that ends by weighing the links and reading the qubits. Collapse those."""
        links = self._links
        if traced:
            request = request._replace(program=_insert_reads(request.program))
        reply = self._core.run_request(request)
        if traced:
            courses = zip(list_sweep_levels(request, reply), reply.qubits, strict=False)
            for (sweep, levels), qubits in courses:
                weights = np.empty(len(links))
                weights[self._order] = np.append(LEVELS, 0)[levels]
                self.moments = self.moments or [Moment(0, request.qubits, weights)]
                done = self.moments[-1].sweep + len(sweep.couplings)
                self.moments.append(Moment(done, qubits, weights))

        residuals = reply.residuals[-1] / RESIDUAL_UNIT
        weights = (residuals <= links.limit) / (1 + residuals / self._scale)
        frames, entropies = collapse_predictions(
            reply.qubits[-1], request.links, links.rotations, weights, self._core
        )
        residuals = links.measure_residuals(frames)
        return FrameEstimate(frames, residuals, residuals <= links.limit, entropies=entropies)


def _insert_reads(program: list[Instruction]) -> list[Instruction]:
    """Cut the sweeps of a `program` into about `MOMENTS` pieces, and read the qubits after each."""
    total = sum(len(each.couplings) for each in program if isinstance(each, Sweep))
    stride = -(-total // MOMENTS)
    traced: list[Instruction] = []
    for instruction in program:
        if not isinstance(instruction, Sweep):
            traced.append(instruction)
            continue
        for start in range(0, len(instruction.couplings), stride):
            piece = instruction.couplings[start : start + stride]
            traced += [instruction._replace(couplings=piece), Read()]
    return traced
