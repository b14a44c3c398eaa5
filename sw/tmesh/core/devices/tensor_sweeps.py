"""The host's client for the tensor engine's sweeps, whose states stay on the chip."""

import itertools
from collections.abc import Iterable, Iterator

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices import triangles
from tmesh.core.devices.core import FEW_MATRICES
from tmesh.core.devices.link_order import order_pairs
from tmesh.core.devices.requests import Send
from tmesh.core.devices.tensor_matrices import pack_triangles
from tmesh.core.devices.tensor_packets import Packet, cut_packets, exchange_packets
from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.isa import tensor
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import AXES
from tmesh.core.isa.tensor import Notes
from tmesh.core.numeric import IntArray

#: A packet has at most this many steps, or one sweep. The engine is silent until it ends, and a
#: simulated board must answer before its link times out.
STEPS_PER_PACKET = 1 << 15

#: Cycles from a step's start until its states are free, at most. A wrong value only costs speed.
LATENCY = 128


def find_longest_silence(config: CoreConfig) -> int:
    """Return the most cycles that a packet of sweeps takes, or 0 without a tensor engine."""
    steps = max(STEPS_PER_PACKET, AXES * config.tensor_links)
    return LATENCY * steps if config.tensor_interval else 0


class SweeperClient:
    """A client that stores states, operators and links once, and reads the states back at the end.

    Each method returns None for work that the engine cannot hold.
    """

    def __init__(self, send: Send, config: CoreConfig) -> None:
        self._send, self._config = send, config

    def run_pairs(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int] | None:
        """Do the work of `CoreDevice._run_pairs`."""
        quads = operators.reshape(-1, 4)
        if not self._has_room(len(states), len(quads), len(pairs)):
            return None
        places = np.arange(len(pairs)) % len(operators) * tensor.OPERATOR_QUADS
        rows = np.column_stack([pairs, places, np.zeros_like(places)])
        links = self._order_links(rows, len(states), steps=1)
        sweeps = _plan_repeats(len(links), repeats)
        return self._sweep(states, quads, links, sweeps)

    def run_sweeps(
        self, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int] | None:
        """Run `tmesh.Device.run_sweeps` for three qubits each; also count the saturations."""
        is_plain = links.weights is None
        given = states.reshape(-1, 2, 2, 2), links.rotations, couplings
        if not all(map(self._config.q.holds, given)):
            return None
        matrices, rotations, couplings = (each.astype(np.int64, copy=False) for each in given)
        count, qubits = len(links.pairs), pack_triangles(matrices)
        if qubits is None or not self._has_room(len(qubits), count, count):
            return None
        weights = np.zeros(count, np.int64) if links.weights is None else links.weights
        rows = np.column_stack([AXES * links.pairs, np.arange(count), weights]).astype(np.int64)
        stored = self._order_links(rows, len(qubits), steps=AXES)
        size = min(max(STEPS_PER_PACKET // (AXES * count), 1), tensor.MAX_RECORDS)
        records = np.tile(couplings, tensor.WEIGHTS if is_plain else 1).reshape(len(couplings), -1)
        sweeps = cut_packets(Command.SWEEP_ROTATIONS, records, address=count - 1, size=size)
        swept, saturated, vanished = self._sweep(qubits, rotations, stored, sweeps)
        swept = triangles.expand(swept, 2)
        # The chip builds no operator from a rotation that is far too long, and its steps vanish.
        return None if vanished else (swept.reshape(states.shape).astype(states.dtype), saturated)

    def _has_room(self, states: int, quads: int, links: int) -> bool:
        room = tensor.list_capacities(self._config)
        return states <= room["states"] and quads <= room["quads"] and links <= room["links"]

    def _order_links(self, links: IntArray, states: int, steps: int) -> IntArray:
        """Return `links` of that many `steps` each, in an order that seldom stalls the engine."""
        if len(links) <= FEW_MATRICES:
            return links
        latency = -(-LATENCY // (steps * self._config.tensor_interval))
        return links[order_pairs(links[:, :2].copy(), states, latency)]

    def _sweep(
        self, qubits: IntArray, quads: IntArray, links: IntArray, sweeps: Iterable[Packet]
    ) -> tuple[IntArray, int, int]:
        """Return the states after the `sweeps`, and how many steps saturated and vanished."""
        packets = itertools.chain(
            cut_packets(Command.PUT_STATES, qubits),
            cut_packets(Command.PUT_OPERATORS, quads),
            cut_packets(Command.PUT_LINKS, links),
            sweeps,
            cut_packets(Command.GET_STATES, qubits[:, :0]),
        )
        results = exchange_packets(self._send, self._config.link, packets)
        notes, swept = np.split(results, [-len(qubits)])
        counts = notes.sum(axis=0).tolist()
        return swept, counts[Notes.SATURATED], counts[Notes.VANISHED]


def _plan_repeats(links: int, repeats: int) -> Iterator[Packet]:
    """Yield the packets that step along the first `links`, `repeats` times over."""
    size = STEPS_PER_PACKET // links
    whole, rest = divmod(repeats - 1, size)
    for last, count in ((size - 1, whole), (rest, 1)):
        [packet] = cut_packets(Command.SWEEP_OPERATORS, np.array([[last, 0, 0, 0]]), 0, links - 1)
        yield from (packet for _ in range(count))
