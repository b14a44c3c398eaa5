"""The host's client for the tensor engine's closed loop. It sends each request whole."""

from collections.abc import Iterator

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
)
from tmesh.core.tensor.link_order import order_pairs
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
        order: IntArray | slice = slice(None)
        if any(isinstance(instruction, Sweep) for instruction in program):
            order = order_pairs(links[:, :2], len(qubits), self._latency)
        packets = [
            *cut_packets(Command.PUT_STATES, qubits.reshape(-1, 4)),
            *cut_packets(Command.PUT_OPERATORS, rotations),
            *cut_packets(Command.PUT_LINKS, links[order] * _LINK_SCALES),
            *_encode_program(request),
        ]
        quads = self._channel.exchange(packets)

        commands = np.repeat([each.command for each in packets], [each.results for each in packets])
        is_state = commands == Command.GET_STATES
        # The host counts overflows alike on all devices. It also builds a far too long rotation.
        if quads[~is_state, Notes.SATURATED :].any():
            return None
        weighed = weigh.join_residuals(quads[commands == Command.WEIGH]).reshape(-1, len(links))
        residuals = np.empty_like(weighed)
        residuals[:, order] = weighed
        return LoopReply(quads[is_state].reshape(-1, *qubits.shape), residuals, saturations=0)


def _encode_program(request: LoopRequest) -> Iterator[Packet]:
    agents, links = len(request.qubits), len(request.links)
    size = min(max(STEPS_PER_PACKET // (AXES * links), 1), tensor.MAX_RECORDS)
    has_levels = False
    for instruction in request.program:
        match instruction:
            case Sweep(couplings, is_weighed):
                options = Option.WEIGHED.value * (is_weighed and has_levels)
                yield from cut_packets(Command.SWEEP_ROTATIONS, couplings, options, links - 1, size)
            case Purify():
                yield from cut_orders(Command.PURIFY, agents)
            case Weigh(thresholds, adds_base):
                records = np.zeros((len(thresholds), 4), np.int64)
                records[:, 0] = thresholds
                records[:, 1] = thresholds >> tensor.WIDTH
                yield from cut_packets(Command.PUT_THRESHOLDS, records)
                yield from cut_orders(Command.WEIGH, links, Option.BASE.value * adds_base)
                has_levels = True
            case Read():
                yield from cut_orders(Command.GET_STATES, AXES * agents)
