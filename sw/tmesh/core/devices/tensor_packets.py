"""Cuts the tensor engine's records into packets, sends them, and collects their results."""

import itertools
from collections.abc import Iterable, Iterator
from typing import NamedTuple

import numpy as np

from tmesh.core.devices.requests import Script, Send, Words
from tmesh.core.golden import quads
from tmesh.core.golden.quads import Bytes
from tmesh.core.isa.commands import Command
from tmesh.core.isa.tensor import MAX_RECORDS, QUAD_BYTES, build_argument, count_words
from tmesh.core.numeric import IntArray

#: So few quads stay with NumPy, since importing Numba takes a second.
FEW_QUADS = 512

#: This many packets bound the memory of an exchange.
PACKETS_PER_EXCHANGE = 4096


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
    spec, data = command.spec.quads, _encode(records)
    assert spec is not None
    length, results = QUAD_BYTES * spec.count_operands(options), spec.count_results(options)
    for start in range(0, len(records), size):
        count = min(size, len(records) - start)
        argument = build_argument(count, options, address + start * spec.advances)
        body = data[start * length : (start + count) * length]
        yield Packet(command, argument, body, count * results)


def exchange_packets(send: Send, link: int, packets: Iterable[Packet]) -> IntArray:
    """Send `packets` in words of `link` bits, and return the quads (m, 4) of all their results."""
    remaining, results = iter(packets), [np.empty(0, dtype=np.uint8)]
    while some := list(itertools.islice(remaining, PACKETS_PER_EXCHANGE)):
        sizes = [count_words(packet.results, link) * link // 32 for packet in some]
        script = Script(
            [(p.command, _pad(p.body, link), size) for p, size in zip(some, sizes, strict=True)],
            [packet.argument for packet in some],
        )
        [(_, integers)] = send([script])
        for packet, start in zip(some, itertools.accumulate(sizes, initial=0), strict=False):
            results.append(integers[start:].view(np.uint8)[: QUAD_BYTES * packet.results])
    return _decode(np.concatenate(results))


def _pad(body: Bytes, link: int) -> Words:
    if missing := -len(body) % (link // 8):
        body = np.concatenate([body, np.zeros(missing, dtype=np.uint8)])
    return body.view(np.uint32)


def _encode(numbers: IntArray) -> Bytes:
    if numbers.size <= 4 * FEW_QUADS:
        return quads.encode_quads(numbers)
    from tmesh.core.tuned.quads import encode_quads

    return encode_quads(numbers)


def _decode(data: Bytes) -> IntArray:
    if len(data) <= QUAD_BYTES * FEW_QUADS:
        return quads.decode_quads(data)
    from tmesh.core.tuned.quads import decode_quads

    return decode_quads(data)
