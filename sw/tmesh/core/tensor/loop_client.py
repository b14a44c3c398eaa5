"""The host's client for the tensor engine's closed loop. It sends each request whole."""

import functools
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor import commands as tensor
from tmesh.core.tensor.channel import Packet, TensorChannel, cut_orders, cut_packets
from tmesh.core.tensor.commands import Notes, Option
from tmesh.core.tensor.golden import weigh
from tmesh.core.tensor.golden.instructions import (
    LoopReply,
    LoopRequest,
    Purify,
    Read,
    Sweep,
    Weigh,
    count_steps,
)
from tmesh.core.tensor.link_order import order_pairs
from tmesh.core.tensor.loop_operands import CheckedProgram
from tmesh.core.tensor.sweeper import LATENCY, STEPS_PER_PACKET

#: Multiplies a request's link into that of the engine, which names states instead of agents.
_LINK_SCALES = np.array([AXES, AXES, 1, 1])


class LoopClient:
    """Runs requests on an engine that has PURIFY and WEIGH, each in one exchange."""

    def __init__(self, channel: TensorChannel, config: CoreConfig) -> None:
        self._channel = channel
        self._room = tensor.list_capacities(config)
        self._latency = -(-LATENCY // (AXES * config.tensor_interval))

    def run_request(self, request: LoopRequest) -> LoopReply | None:
        """Execute a checked `request`. Returns None if the engine cannot hold it, or overflows."""
        qubits, rotations, links, program = request
        sizes = {"agents": len(qubits), "quads": len(rotations), "links": len(links)}
        if any(size > self._room[memory] for memory, size in sizes.items()):
            return None
        encoded = _encode_program(program, len(qubits), len(links))
        order: IntArray | slice = slice(None)
        if encoded.has_sweeps:
            order = order_pairs(links[:, :2], len(qubits), self._latency)
        stores = (
            *cut_packets(Command.PUT_STATES, qubits.reshape(-1, 4)),
            *cut_packets(Command.PUT_OPERATORS, rotations),
            *cut_packets(Command.PUT_LINKS, links[order] * _LINK_SCALES),
        )
        quads = self._channel.exchange(stores + encoded.packets)

        # Any flag leaves the request to the host, so that all devices count overflows alike.
        if np.count_nonzero(quads[:, Notes.SATURATED :].take(encoded.flagged, axis=0)):
            return None
        residuals = np.empty((len(encoded.weighed) // len(links), len(links)), np.int64)
        weighed = weigh.join_residuals(quads.take(encoded.weighed, axis=0))
        residuals[:, order] = weighed.reshape(residuals.shape)
        reads = quads.take(encoded.read, axis=0).reshape(-1, *qubits.shape)
        return LoopReply(reads, residuals, count_steps(request, residuals), saturations=0)


class _EncodedProgram(NamedTuple):
    """The packets of a program, and the rows of three kinds among their results."""

    packets: tuple[Packet, ...]
    has_sweeps: bool
    read: IntArray
    weighed: IntArray
    flagged: IntArray  #: all but qubits


@functools.lru_cache
def _encode_program(program: CheckedProgram, agents: int, links: int) -> _EncodedProgram:
    packets = tuple(_list_packets(program, agents, links))
    codes = np.array([packet.command.value for packet in packets], np.int64)
    commands = codes.repeat([packet.results for packet in packets])
    is_read = commands == Command.GET_STATES.value
    rows = (marks.nonzero()[0] for marks in (is_read, commands == Command.WEIGH.value, ~is_read))
    return _EncodedProgram(packets, program.sweeps > 0, *rows)


def _list_packets(program: CheckedProgram, agents: int, links: int) -> Iterator[Packet]:
    size = min(max(STEPS_PER_PACKET // (AXES * links), 1), tensor.MAX_RECORDS)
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
