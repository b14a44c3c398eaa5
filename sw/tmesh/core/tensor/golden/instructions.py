"""A *request*: a mesh of qubits with a list of instructions, which an engine runs without its host.

`run_request` defines the bits. `tmesh.core.tensor.golden.loop` has the protocol's programs.

A link's *level*, from 0 to 7, selects its coupling in a sweep, and the level 8 skips it. Its *base
level* is the one in the request.
"""

import dataclasses
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, assert_never

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import purify, weigh


class Sweep(NamedTuple):
    """Step along all links in their order, on each of the three axes, once for each coupling."""

    couplings: IntArray  #: (sweeps, 8, 2): cos η and sin η for each level
    #: Whether each link has its level from the last `Weigh`, instead of its base level.
    is_weighed: bool = False


@dataclasses.dataclass(frozen=True)
class Purify:
    """Make each agent's qubits a frame again."""


class Weigh(NamedTuple):
    """Report each link's residual. The number of `thresholds` (8,) below it is the link's level."""

    thresholds: IntArray
    adds_base: bool = False  #: whether the level also includes the link's base level


@dataclasses.dataclass(frozen=True)
class Read:
    """Report all qubits."""


Instruction = Sweep | Purify | Weigh | Read


class LoopRequest(NamedTuple):
    """A program for n agents and m links. All arrays are int64, and all fractions in Q(2,16)."""

    qubits: IntArray  #: (n, 3, 4), packed
    rotations: IntArray  #: (r, 4): unit quaternions
    #: (m, 4): two agents, the rotation from the second one's frame into the first one's, and a base
    #: level from 0 to 7
    links: IntArray
    program: Sequence[Instruction]


class LoopReply(NamedTuple):
    """The reports of a request."""

    qubits: IntArray  #: (reads, n, 3, 4)
    residuals: IntArray  #: (weighs, m): squared chords, times `loop.RESIDUAL_UNIT`
    steps: int  #: those of all sweeps and weighs
    saturations: int


#: Sweeps over packed qubits (n, 3, 4), along links (m, 4) with their levels in the last column, and
#: with couplings. Returns the new qubits, and counts the steps that saturate.
SweepRunner = Callable[[IntArray, IntArray, IntArray], tuple[IntArray, int]]


def run_request(request: LoopRequest, sweep: SweepRunner) -> LoopReply:
    """Execute a `request`, whose steps `sweep` takes."""
    qubits, _, links, program = request
    weighed = links
    reads, weighs, saturations = [], [], 0
    for instruction in program:
        clipped: int | np.integer = 0
        match instruction:
            case Sweep(couplings, is_weighed):
                qubits, clipped = sweep(qubits, weighed if is_weighed else links, couplings)
            case Purify():
                qubits, flags = purify.purify(qubits)
                clipped = flags.sum()
            case Weigh(thresholds, adds_base):
                residuals, clipped = _measure_residuals(qubits, links, sweep)
                levels = weigh.choose_levels(residuals, thresholds, adds_base * links[:, 3])
                weighed = np.column_stack([links[:, :3], levels])[levels < weigh.SKIPPED]
                weighs.append(residuals)
            case Read():
                reads.append(qubits)
            case _:
                assert_never(instruction)
        saturations += int(clipped)
    all_reads = np.array(reads, np.int64).reshape(-1, *qubits.shape)
    all_residuals = np.array(weighs, np.int64).reshape(-1, len(links))
    return LoopReply(all_reads, all_residuals, count_steps(request, all_residuals), saturations)


def _measure_residuals(
    qubits: IntArray, links: IntArray, sweep: SweepRunner
) -> tuple[IntArray, int]:
    """Swap copies of each link's ends, and compare them with the first end. Count the overflows."""
    copies = qubits[links[:, :2]].reshape(-1, AXES, 4)
    separate = np.column_stack([np.arange(len(copies)).reshape(-1, 2), links[:, 2:]])
    carried, saturations = sweep(copies, separate, weigh.FULL_SWAPS)
    residuals, clipped = weigh.measure_residuals(copies[::2], carried[::2])
    return residuals, saturations + int(clipped.sum())


def list_sweep_levels(
    request: LoopRequest, residuals: IntArray
) -> Iterator[tuple[Sweep, IntArray]]:
    """Yield each `Sweep` of a request that gave `residuals`, with its links' levels (m,)."""
    bases = levels = request.links[:, 3]
    reported = iter(residuals)
    for instruction in request.program:
        if isinstance(instruction, Sweep):
            yield instruction, levels if instruction.is_weighed else bases
        elif isinstance(instruction, Weigh):
            added = bases if instruction.adds_base else 0
            levels = weigh.choose_levels(next(reported), instruction.thresholds, added)


def count_steps(request: LoopRequest, residuals: IntArray) -> int:
    """Count the steps of a request that gave `residuals`."""
    visits = residuals.size
    for sweep, levels in list_sweep_levels(request, residuals):
        visits += len(sweep.couplings) * int(np.count_nonzero(levels < weigh.SKIPPED))
    return AXES * visits
