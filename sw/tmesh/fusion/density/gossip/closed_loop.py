"""The gossip and the collapse of arithmetic 5, in one request each.

The core runs the program of `tmesh.core.tensor.golden.loop`. The host lists the links before it,
and afterwards mixes the neighbours' predictions for one call of the eigensolver.
"""

import math
from collections.abc import Sequence

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tensor.commands import FRACTION, WEIGHTS
from tmesh.core.tensor.golden import loop
from tmesh.core.tensor.golden.instructions import (
    Instruction,
    LoopReply,
    LoopRequest,
    Purify,
    Read,
    Sweep,
    list_sweep_levels,
)
from tmesh.core.tensor.golden.loop import LEVELS, RESIDUAL_UNIT
from tmesh.core.tensor.golden.weigh import measure_residuals
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.cycles.triangles import Triangles
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.gossip.predictions import collapse_predictions
from tmesh.fusion.density.gossip.qubits import LENGTH, encode_frames, encode_vectors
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
_MIXED = encode_vectors(np.zeros((3, AXES)), FRACTION)
_ROOT = encode_vectors(LENGTH * np.eye(3), FRACTION)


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
        self._noise = triangles.noise
        least_scale = THRESHOLDS.min_loss_scale * links.limit
        self._scale = THRESHOLDS.cauchy_noise_ratio * triangles.noise + least_scale
        last = choose_last_coupling(math.sqrt(triangles.measure_noise(links.limit)))
        self._couplings = loop.plan_settling(self._sweeps, last)
        self._refinement = loop.refine(self._couplings, links.limit, self._scale)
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
        return self._settle_qubits(LoopRequest(qubits, self._rotations, rows, program), traced)

    def refine_frames(self, frames: FloatArray, inliers: BoolArray) -> FrameEstimate:
        """Refine rough `frames` from a tree. Their `inliers` (m,) weigh alike in a first gossip."""
        levels = np.zeros(len(inliers), np.int64)
        rows = self._list_rows(self._order[inliers[self._order]], levels)
        program = [Sweep(self._couplings), Purify(), Read()]
        first = LoopRequest(encode_frames(frames, FRACTION), self._rotations, rows, program)
        (qubits,) = self._core.run_request(first).qubits
        rows = self._list_rows(self._order, levels)
        return self._settle_qubits(LoopRequest(qubits, self._rotations, rows, self._refinement))

    def _list_rows(self, used: IntArray, levels: IntArray) -> IntArray:
        """Return the `used` links as a request has them."""
        rows = np.empty((len(used), 4), np.int64)
        rows[:, :2] = self._links.ends.T[used]
        rows[:, 2] = used
        rows[:, 3] = levels[used]
        return rows

    def _settle_qubits(self, request: LoopRequest, traced: bool = False) -> FrameEstimate:
        """Run a `request` that ends with the refinement, and collapse its qubits.

        A twist that false links have caused decays slowly. The refinement therefore repeats while
        it moves the frames by more than noise does.
        """
        links = self._links
        max_squares = THRESHOLDS.max_settled_noise_ratio * self._noise * RESIDUAL_UNIT * links.agents
        for _ in range(THRESHOLDS.max_gossip_passes):
            reply = self._trace_request(request) if traced else self._core.run_request(request)
            before, after = reply.qubits
            if measure_residuals(before, after)[0].sum() <= max_squares:
                break
            request = request._replace(qubits=after, program=self._refinement)

        residuals = reply.residuals[-1] / RESIDUAL_UNIT
        weights = (residuals <= links.limit) / (1 + residuals / self._scale)
        frames, entropies = collapse_predictions(
            after, request.links, links.rotations, weights, self._core
        )
        residuals = links.measure_residuals(frames)
        return FrameEstimate(frames, residuals, residuals <= links.limit, entropies=entropies)

    def _trace_request(self, request: LoopRequest) -> LoopReply:
        """Run a `request` with further reads, and record their moments. No bit changes."""
        program, is_moment = _insert_reads(request.program)
        traced = request._replace(program=program)
        reply = self._core.run_request(traced)
        courses = zip(list_sweep_levels(traced, reply), reply.qubits[is_moment], strict=True)
        for (sweep, levels), qubits in courses:
            weights = np.empty(len(levels))
            weights[self._order] = np.append(LEVELS, 0)[levels]
            self.moments = self.moments or [Moment(0, request.qubits, weights)]
            done = self.moments[-1].sweep + len(sweep.couplings)
            self.moments.append(Moment(done, qubits, weights))
        return reply._replace(qubits=reply.qubits[~is_moment])


def _insert_reads(program: Sequence[Instruction]) -> tuple[list[Instruction], BoolArray]:
    """Cut the sweeps of a `program` into about `MOMENTS` pieces, and read the qubits after each.

    Also mark those among all reads.
    """
    total = sum(len(each.couplings) for each in program if isinstance(each, Sweep))
    stride = -(-total // MOMENTS)
    traced: list[Instruction] = []
    is_new = []
    for instruction in program:
        if isinstance(instruction, Sweep):
            for start in range(0, len(instruction.couplings), stride):
                piece = instruction.couplings[start : start + stride]
                traced += [instruction._replace(couplings=piece), Read()]
                is_new.append(True)
        else:
            traced.append(instruction)
            is_new += [False] * isinstance(instruction, Read)
    return traced, np.array(is_new)
