"""The driver of the tensor engine's closed loop. It sends each request whole."""

import functools
from collections.abc import Iterator
from typing import NamedTuple, assert_never

import numpy as np

from tmesh.core.config import MAX_RECORDS
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.chip.channel import Chip, Packet, cut_orders, cut_packets, require_range
from tmesh.core.tensor.chip.link_order import order_pairs
from tmesh.core.tensor.chip.sweeper import LATENCY, STEPS_PER_PACKET
from tmesh.core.tensor.commands import WEIGHTS, Notes, Option
from tmesh.core.tensor.golden import weigh
from tmesh.core.tensor.golden.instructions import LoopReply, LoopRequest, Purify, Read, Sweep, Weigh
from tmesh.core.tensor.operands.requests import CheckedProgram

#: Multiplies a request's link into that of the engine, which names states instead of agents.
_LINK_SCALES = np.array([AXES, AXES, 1, 1])


def run_request(chip: Chip, request: LoopRequest) -> LoopReply:
    """Run a `request` in one exchange."""
    qubits, rotations, links, program = request
    assert isinstance(program, CheckedProgram)
    chip.require_frames()
    chip.require_room(agents=len(qubits), quads=len(rotations), links=len(links))
    encoded = _encode_program(program, len(qubits), len(links))
    order = None
    listed = links
    if program.sweeps:
        latency = -(-LATENCY // (AXES * chip.config.tensor_interval))
        order = order_pairs(links[:, :2], len(qubits), latency)
        listed = links.take(order, axis=0)
    stores = (
        *cut_packets(Command.PUT_STATES, qubits.reshape(-1, 4)),
        *cut_packets(Command.PUT_OPERATORS, rotations),
        *cut_packets(Command.PUT_LINKS, listed * _LINK_SCALES),
    )
    quads = chip.channel.exchange(stores + encoded.packets)

    # The chip counts overflows otherwise than `model`, so any flag refuses the request.
    require_range(not np.count_nonzero(quads.take(encoded.flags)))
    residuals = weigh.join_residuals(quads.take(encoded.weighed, axis=0))
    residuals = residuals.reshape(-1, len(links))
    if order is not None:
        residuals[:, order] = residuals.copy()
    reads = quads.take(encoded.read, axis=0).reshape(-1, *qubits.shape)
    return LoopReply(reads, residuals, _count_steps(program, links, residuals), saturations=0)


class _EncodedProgram(NamedTuple):
    """The packets of a program, and the places of three kinds among their results."""

    packets: tuple[Packet, ...]
    read: IntArray  #: the rows of qubits
    weighed: IntArray  #: the rows of residuals
    flags: IntArray  #: the flat indices of all numbers that report an overflow


@functools.lru_cache
def _encode_program(program: CheckedProgram, agents: int, links: int) -> _EncodedProgram:
    packets = tuple(_list_packets(program, agents, links))
    codes = np.array([packet.command.value for packet in packets], np.int64)
    commands = codes.repeat([packet.results for packet in packets])
    is_read = commands == Command.GET_STATES.value
    is_flag = ~is_read[:, None] & (np.arange(4) >= Notes.SATURATED)
    rows = map(np.flatnonzero, (is_read, commands == Command.WEIGH.value, is_flag))
    return _EncodedProgram(packets, *rows)


def _count_steps(program: CheckedProgram, links: IntArray, residuals: IntArray) -> int:
    """Do the work of `instructions.count_steps`, without finding each link's level."""
    visits = residuals.size + program.sweeps * len(links)
    for report, sweeps, limits in _list_skipping_weighs(program):
        skipped = np.count_nonzero(residuals[report] > limits[links[:, 3]])
        visits -= sweeps * int(skipped)
    return AXES * visits


@functools.lru_cache
def _list_skipping_weighs(program: CheckedProgram) -> list[tuple[int, int, IntArray]]:
    """List the weighs whose levels any sweep uses, each by its number and the number of sweeps.

    The third entry (8,) is, for each base level, the greatest residual that is not skipped.
    """
    limits = []
    sweeps: list[int] = []
    for instruction in program:
        if isinstance(instruction, Weigh):
            bases = np.arange(WEIGHTS) * instruction.adds_base
            limits.append(np.sort(instruction.thresholds)[weigh.SKIPPED - 1 - bases])
            sweeps.append(0)
        elif isinstance(instruction, Sweep) and instruction.is_weighed and sweeps:
            sweeps[-1] += len(instruction.couplings)
    return [(report, count, limits[report]) for report, count in enumerate(sweeps) if count]


def _list_packets(program: CheckedProgram, agents: int, links: int) -> Iterator[Packet]:
    size = min(max(STEPS_PER_PACKET // (AXES * links), 1), MAX_RECORDS)
    has_levels = False
    for instruction in program:
        match instruction:
            case Sweep(couplings, is_weighed):
                options = Option.WEIGHED.value * (is_weighed and has_levels)
                yield from cut_packets(Command.SWEEP_ROTATIONS, couplings, options, links - 1, size)
            case Purify():
                yield from cut_orders(Command.PURIFY, agents)
            case Weigh(thresholds, adds_base):
                records = np.pad(weigh.split_residuals(thresholds), [(0, 0), (0, 2)])
                yield from cut_packets(Command.PUT_THRESHOLDS, records)
                yield from cut_orders(Command.WEIGH, links, Option.BASE.value * adds_base)
                has_levels = True
            case Read():
                yield from cut_orders(Command.GET_STATES, AXES * agents)
            case _:
                assert_never(instruction)
