"""The sheaf check of the closed loop, in which the core weighs each triangle once.

For a triangle (k, i, j), two stored agents hold the frames that k's links give i and j. The link
(i, j) joins them, and its residual is the triangle's error. The trust follows as in
`tmesh.fusion.density.cycles.triangles`.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tensor.commands import WEIGHTS
from tmesh.core.tensor.golden.instructions import Weigh
from tmesh.core.tensor.golden.loop import RESIDUAL_UNIT
from tmesh.core.tensor.operands.requests import CheckedProgram
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.cycles.triangles import Triangles, estimate_noise
from tmesh.fusion.density.gossip.qubits import encode_frames
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.sheaf.links import Links
from tmesh.support.compiled import compiled_when_hot

#: The triangles of one request, which the small engine holds. This changes no bit.
_BATCH = 2048

#: Only the residuals are wanted, so any thresholds serve.
_PROGRAM = CheckedProgram([Weigh(np.zeros(WEIGHTS, np.int64))])


def weigh_triangles(links: Links, rotations: IntArray, core: FusionCore) -> Triangles:
    """Check all triangles of `links`, which ascend. Their `rotations` (m, 4) are in Q(2,16)."""
    count = len(links)
    sides = np.empty((count * links.agents // 3 + 1, 4), np.int64)
    numbers = np.full((links.agents, links.agents), -1)
    sides = sides[: _list_triangles(np.ascontiguousarray(links.ends), numbers, sides)]

    qubits = encode_frames(links.rotations, core.f)  # one stored agent for each link
    residuals = np.empty(len(sides), np.int64)
    for start in range(0, len(sides), _BATCH):
        batch = sides[start : start + _BATCH]
        first = batch.item(0) if start else 0
        stored = qubits[first : batch[-1, 0] + links.agents]
        rows = batch - np.array([first, first, 0, 0], np.int64) if start else batch
        reply = core.run_program(_PROGRAM, stored, rotations, rows)
        residuals[start : start + _BATCH] = reply.residuals

    closes = residuals <= 3 * THRESHOLDS.closure_per_link * links.limit * RESIDUAL_UNIT
    closing = int(np.count_nonzero(closes))
    counts = np.zeros((2, count), np.int64)
    trust = np.empty(count)
    prior = THRESHOLDS.prior_triangles
    closed_prior = prior * (3 * closing + 1) / (3 * len(sides) + 1)
    exponents = np.array(THRESHOLDS.trust_exponents, np.int64)
    _pass_messages(
        sides, closes, exponents, closed_prior, prior, np.empty((2, count)), counts, trust
    )
    squares = int(residuals @ closes) / RESIDUAL_UNIT
    noise = estimate_noise(squares, 3 * closing, links.limit)
    return Triangles(counts[0], counts[1], trust, noise)


@compiled_when_hot
def _list_triangles(ends: IntArray, numbers: IntArray, out: IntArray) -> int:
    """Write the links (k, i), (k, j) and (i, j) of each triangle as a row; count the rows.

    `numbers` starts as −1, and gets the link between each two agents.
    """
    count = ends.shape[1]
    for link in range(count):
        numbers[ends[0, link], ends[1, link]] = link
    rows = 0
    for first in range(count):
        second = first + 1
        while second < count and ends[0, second] == ends[0, first]:
            # Overwriting a row costs less than a branch that the processor cannot predict.
            third = numbers[ends[1, first], ends[1, second]]
            out[rows, 0] = first
            out[rows, 1] = second
            out[rows, 2] = third
            out[rows, 3] = 0
            rows += third >= 0
            second += 1
    return rows


@compiled_when_hot
def _pass_messages(
    sides: IntArray,
    closes: BoolArray,
    exponents: IntArray,
    closed_prior: float,
    prior: float,
    votes: FloatArray,
    counts: IntArray,
    trust: FloatArray,
) -> None:
    """Count each link's closed and all its triangles in `counts` (2, m), and find its `trust`."""
    for row in range(len(sides)):
        for side in range(3):
            counts[0, sides[row, side]] += closes[row]
            counts[1, sides[row, side]] += 1
    for link in range(len(trust)):
        trust[link] = 1
    for exponent in exponents:
        for link in range(len(trust)):
            votes[0, link] = prior - closed_prior
            votes[1, link] = closed_prior
        for row in range(len(sides)):
            a, b, c = sides[row, 0], sides[row, 1], sides[row, 2]
            verdict = int(closes[row])
            first, second, third = trust[a], trust[b], trust[c]
            votes[verdict, a] += second * third
            votes[verdict, b] += first * third
            votes[verdict, c] += first * second
        for link in range(len(trust)):
            share = votes[1, link] / (votes[0, link] + votes[1, link])
            power = 1.0
            for _ in range(exponent):
                power *= share
            trust[link] = power
