"""Cuts the tensor engine's records into packets, sends them, and collects their results."""

import functools
import itertools
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

import numpy as np

from tmesh.core.config import MAX_RECORDS, CoreConfig
from tmesh.core.isa.commands import Command
from tmesh.core.isa.requests import Replies, Request, Script, Words, cut_evenly
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import (
    QUAD_BYTES,
    build_argument,
    count_words,
    list_capacities,
    split_argument,
)
from tmesh.core.tensor.golden.quads import Bytes
from tmesh.core.tensor.operands.results import CapacityExceeded
from tmesh.core.tensor.operands.rounding import TriangleBatch
from tmesh.core.tensor.twin import quads

#: This many packets bound the memory of an exchange.
PACKETS_PER_EXCHANGE = 4096

#: The records of a packet of `stream`. A short packet lets the engine start and answer early.
STREAMED_RECORDS = 64

#: The packets that `stream` packs at a time. The board's queue must outlast that.
PACKETS_PER_PIECE = 16

#: The commands whose operands the engine keeps for later exchanges.
_HELD = frozenset([Command.PUT_OPERATORS, Command.PUT_LINKS])


class Packet(NamedTuple):
    """A packet of the tensor engine, and the number of quads that will answer it."""

    command: Command
    argument: int
    body: Bytes
    results: int


def cut_packets(
    command: Command, records: IntArray, options: int = 0, address: int = 0, size: int = MAX_RECORDS
) -> Iterator[Packet]:
    """Yield packets of at most `size` of the `records`, whose rows hold whole quads or nothing."""
    spec, data = command.spec.quads, quads.encode_quads(records)
    assert spec is not None
    length, results = QUAD_BYTES * spec.count_operands(options), spec.count_results(options)
    for start in range(0, len(records), size):
        count = min(size, len(records) - start)
        argument = build_argument(count, options, address + start * spec.advances)
        body = data[start * length : (start + count) * length]
        yield Packet(command, argument, body, count * results)


@functools.lru_cache
def cut_orders(command: Command, count: int, options: int = 0) -> tuple[Packet, ...]:
    """Return the packets of a command without operands, for the first `count` addresses."""
    return tuple(cut_packets(command, np.empty((count, 0), np.int64), options))


class TensorChannel:
    """Exchanges packets by `PacketClient.send_requests`, with the engine of `config`.

    It leaves out a packet whose operators or links the engine still holds. Such packets must start
    at multiples of `MAX_RECORDS`, so that only those with one address overlap. It splits a packet
    that is too long for the engine.
    """

    def __init__(
        self, send: Callable[..., list[tuple[Replies, Words]]], config: CoreConfig
    ) -> None:
        self._send = send
        self.config = config
        self._held: dict[tuple[Command, int], bytes] = {}

    def forget_memories(self) -> None:
        """Assume nothing about the engine's memories, as after a reset."""
        self._held = {}

    def exchange(self, packets: Iterable[Packet]) -> IntArray:
        """Send `packets`, and return the quads (m, 4) of all their results."""
        held, self._held = self._held, {}  # nothing is known unless all packets succeed
        remaining = _skip_held(packets, held)
        if self.config.tensor_records < MAX_RECORDS:
            remaining = _split_packets(remaining, self.config.tensor_records)
        results = bytearray()
        while some := list(itertools.islice(remaining, PACKETS_PER_EXCHANGE)):
            rows = [
                (p.command, p.body, p.results and self._count_integers(p.results)) for p in some
            ]
            [(_, integers)] = self._send([Script(rows, [packet.argument for packet in some])])
            data, start = integers.tobytes(), 0
            for packet, (_, _, size) in zip(some, rows, strict=True):
                results += data[start : start + QUAD_BYTES * packet.results]
                start += 4 * size
        self._held = held
        return quads.decode_quads(np.frombuffer(results, np.uint8))

    def stream(self, command: Command, options: int, x: TriangleBatch) -> tuple[Words, int]:
        """Send the matrices `x` as records, and pack them piece by piece while the wire runs.

        All packets have equally many records, so zeros pad the last. Returns the results of each
        packet as a row, and that number of records.
        """
        spec = command.spec.quads
        packets = -(-x.rows // min(STREAMED_RECORDS, self.config.tensor_records))
        assert spec is not None
        size = -(-x.rows // packets)
        sent, received = size * spec.count_operands(options), size * spec.count_results(options)
        blank = np.broadcast_to(np.uint32(0), (packets, self._count_integers(sent)))

        def pack(words: Words) -> Iterator[int]:
            bodies = words.reshape(packets, -1)[:, -blank.shape[1] :]
            for start, end in itertools.pairwise(cut_evenly(packets, PACKETS_PER_PIECE)):
                rows = slice(start * size, end * size)
                if not x.pack_piece(rows, bodies[start:end], size):
                    quads.write_bodies(x.round_piece(rows), bodies[start:end], sent)
                yield end * len(words) // packets

        arguments = np.full(packets, build_argument(size, options))
        request = Request(command, arguments, blank, results=self._count_integers(received))
        return self._send([request], pack)[0][1], size

    def _count_integers(self, quads: int) -> int:
        """Count the 32-bit integers of the words that hold so many `quads`."""
        return count_words(quads, self.config.link) * self.config.link // 32


class Chip(NamedTuple):
    """A tensor engine, as the functions that send its commands see it."""

    config: CoreConfig
    channel: TensorChannel

    def require_room(self, **sizes: int) -> None:
        """Raise `CapacityExceeded` unless each memory of `list_capacities` holds its size."""
        capacities = list_capacities(self.config)
        for memory, size in sizes.items():
            if size > (room := capacities[memory]):
                contents = "rotations" if memory == "quads" else memory
                raise CapacityExceeded(
                    f"this call needs {size:,} {contents}, and the engine has room for {room:,}"
                )

    def require_frames(self) -> None:
        """Raise `CapacityExceeded` if the engine was built without the commands for frames."""
        if not self.config.tensor_frames:
            raise CapacityExceeded(
                "this call needs the commands for frames, which the engine lacks"
            )


def require_range(is_within: bool) -> None:
    """Raise `CapacityExceeded` unless all numbers of a call have stayed within their format."""
    if not is_within:
        raise CapacityExceeded("a number overflows on the chip, or a step's weight vanishes")


def _skip_held(
    packets: Iterable[Packet], held: dict[tuple[Command, int], bytes]
) -> Iterator[Packet]:
    for packet in packets:
        if packet.command in _HELD:
            place = packet.command, split_argument(packet.argument)[2]
            body = packet.body.tobytes()
            if held.get(place) == body:
                continue
            held[place] = body
        yield packet


def _split_packets(packets: Iterable[Packet], size: int) -> Iterator[Packet]:
    """Yield packets of at most `size` records, with the effect and the results of `packets`."""
    for command, argument, body, results in packets:
        records, options, address = split_argument(argument)
        assert command.spec.quads is not None
        stride, length = command.spec.quads.count_addresses(options), len(body) // records
        for start in range(0, records, size):
            count = min(size, records - start)
            yield Packet(
                command,
                build_argument(count, options, address + start * stride),
                body[start * length : (start + count) * length],
                results // records * count,
            )
