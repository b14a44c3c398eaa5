"""Requests to the engine: encoding batches of packets of one command, and decoding the replies."""

import itertools
import operator
import struct
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.isa import packets
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import Status
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.support.errors import EngineError

Words = npt.NDArray[np.uint32]
Replies = np.ndarray[tuple[int], np.dtype[np.void]]

#: The 32-bit integers of a header, and of a reply.
_HEADER, _REPLY = packets.HEADER.itemsize // 4, packets.REPLY.itemsize // 4

#: `packets.HEADER`, which `struct` writes faster than NumPy does if the packets are few.
_PACKER = struct.Struct("<" + "".join(packets.HEADER[n].char for n in packets.HEADER.names or ()))

#: The status and the tag of `packets.REPLY`.
_REPLY_HEAD = struct.Struct("<BxH")


class Request(NamedTuple):
    """A batch of packets for the engine, all with the same `command`.

    Packet i has `arguments[i]` in its header, and row i of `body` as its payload. Only the first
    `lengths[i]` 32-bit integers of that row are sent, or all if `lengths` is None. `results` is the
    number of 32-bit result integers that the engine appends to each reply.
    """

    command: Command
    arguments: IntArray
    body: npt.NDArray[np.generic] | None = None
    lengths: IntArray | None = None
    results: int = 0

    def encode_packets(self, parts: int) -> tuple[Words, BoolArray]:
        """Encode the packets as words for the engine, each word of `parts` 32-bit integers.

        Returns an array with one row for each word, and a mask of the words that end a packet.
        """
        n, start = len(self.arguments), max(_HEADER, parts)
        integers = np.zeros(0, np.uint32) if self.body is None else self.body.view(np.uint32)
        length = integers.size // max(n, 1)
        each = -(-(start + length) // parts)
        packet = np.zeros((n, each * parts), dtype=np.uint32)
        header = packet[:, :_HEADER].view(packets.HEADER)[:, 0]
        header["command"], header["version"] = int(self.command), packets.VERSION
        header["tag"], header["argument"] = self._list_tags(), self.arguments
        packet[:, start : start + length] = integers.reshape(n, length)
        if self.lengths is None:
            last = np.zeros(n * each, dtype=np.bool_)
            last[each - 1 :: each] = True
            return packet.reshape(-1, parts), last
        place, ends = np.arange(each), ((start + self.lengths - 1) // parts)[:, None]
        kept = place <= ends
        return packet.reshape(n, each, parts)[kept], (place == ends)[kept]

    def count_answers(self, parts: int) -> int:
        """Count the words, of `parts` 32-bit integers each, with which the engine will reply."""
        return len(self.arguments) * self._count_reply_words(parts)

    def decode_replies(self, words: Words) -> tuple[Replies, Words]:
        """Decode the `words` with which the engine answered this request's n packets.

        Returns two arrays with one row for each packet. The first has the reply records. The
        second, of shape (n, `self.results`), has the integers that the engine sent after each.

        Raises `EngineError` if a reply reports an error, or lacks the tag that identifies its
        packet. The status VANISHED (a state's trace was too small to normalise by) does not raise.
        """
        command, parts = self.command, words.shape[1]
        size = self._count_reply_words(parts) * parts
        rows = words.reshape(len(self.arguments), size)
        replies = np.ascontiguousarray(rows[:, :_REPLY]).view(command.spec.reply)[:, 0]
        if (replies["tag"] != self._list_tags()).any():
            raise EngineError(f"{command.name}: the replies are not those of the packets")
        _check_statuses(replies, lambda n: f"{command.name} {int(self.arguments[n])}")
        return replies, rows[:, size - self.results :]

    def _count_reply_words(self, parts: int) -> int:
        return -(-_REPLY // parts) + self.results // parts

    def _list_tags(self) -> npt.NDArray[np.uint16]:
        return np.arange(len(self.arguments)).astype(np.uint16)


class Batch(NamedTuple):
    """Packed `records` (m, integers) for one `command`, which travel in one or more packets.

    Packet i carries the records from `cuts[i]` to before `cuts[i + 1]`. Its reply is followed by
    the results from `result_cuts[i]` to before `result_cuts[i + 1]`, each of `result_size` 32-bit
    integers. The methods are those of a `Request`.
    """

    command: Command
    records: Words
    cuts: list[int]
    result_cuts: list[int]
    result_size: int

    def encode_packets(self, parts: int) -> tuple[Words, BoolArray]:
        """Encode the packets as words, and mark the words that end one."""
        command, padding = int(self.command), bytes(4 * max(parts - _HEADER, 0))
        pieces, ends, integers = list[Any](), [], 0
        for tag, (start, end) in enumerate(itertools.pairwise(self.cuts)):
            header = _PACKER.pack(command, packets.VERSION, tag % (1 << 16), end - start - 1)
            pieces += header + padding, self.records[start:end]
            integers += max(_HEADER, parts) + (end - start) * self.records.shape[1]
            ends.append(integers // parts - 1)
        last = np.zeros(integers // parts, dtype=np.bool_)
        last[ends] = True
        return np.frombuffer(bytearray().join(pieces), np.uint32).reshape(-1, parts), last

    def count_answers(self, parts: int) -> int:
        """Count the words with which the engine will reply."""
        replies = (len(self.cuts) - 1) * -(-_REPLY // parts)
        return replies + self.result_cuts[-1] * self.result_size // parts

    def decode_replies(self, words: Words) -> tuple[Replies, Words]:
        """Return the replies, and all results (results, `result_size`) that follow them."""
        parts = words.shape[1]
        replies, results, place, size = [], [], 0, -(-_REPLY // parts)
        for start, end in itertools.pairwise(self.result_cuts):
            replies.append(words[place : place + size])
            first, place = place + size, place + size + (end - start) * self.result_size // parts
            results.append(words[first:place])
        lasts = np.array([end - start - 1 for start, end in itertools.pairwise(self.cuts)])
        checked, _ = Request(self.command, lasts).decode_replies(np.concatenate(replies))
        return checked, np.concatenate(results).reshape(self.result_cuts[-1], self.result_size)


class Script(NamedTuple):
    """Packets of several commands, which cost the host far less than a `Batch` for each.

    An entry of `packets` has a command, its packed records, and the number of 32-bit integers that
    follow its reply. A header holds the number of its last record, unless `arguments` are given.
    Zeros pad the records to whole words. The methods are those of a `Request`.
    """

    packets: list[tuple[Command, npt.NDArray[Any], int]]
    arguments: Sequence[int] = ()

    def encode_packets(self, parts: int) -> tuple[Words, BoolArray]:
        """Encode the packets as words, and mark the words that end one."""
        size = 4 * parts
        padding = bytes(4 * max(parts - _HEADER, 0))
        data = bytearray()
        last = bytearray()
        arguments = self.arguments or [len(records) - 1 for _, records, _ in self.packets]
        for tag, (command, records, _) in enumerate(self.packets):
            data += _PACKER.pack(command, packets.VERSION, tag & 0xFFFF, arguments[tag]) + padding
            if records.size:
                data += records.tobytes() + bytes(-records.nbytes % size)
            last += b"\1".rjust(len(data) // size - len(last), b"\0")
        return np.frombuffer(data, np.uint32).reshape(-1, parts), np.frombuffer(last, np.bool_)

    def count_answers(self, parts: int) -> int:
        """Count the words with which the engine will reply."""
        results = sum(map(operator.itemgetter(2), self.packets))
        return len(self.packets) * -(-_REPLY // parts) + results // parts

    def decode_replies(self, words: Words) -> tuple[Replies, Words]:
        """Return the replies, and all integers that follow them."""
        data = words.tobytes()
        size = -(-_REPLY // words.shape[1]) * words.shape[1] * 4
        heads = bytearray()
        results = bytearray()
        place = statuses = 0
        for number, (_, _, count) in enumerate(self.packets):
            status, tag = _REPLY_HEAD.unpack_from(data, place)
            if tag != number & 0xFFFF:
                raise EngineError("the replies are not those of the packets")
            statuses |= status
            heads += data[place : place + 4 * _REPLY]
            place += size + 4 * count
            results += data[place - 4 * count : place]
        replies = np.frombuffer(heads, packets.REPLY)
        if statuses:
            _check_statuses(replies, lambda n: self.packets[n][0].name)
        return replies, np.frombuffer(results, np.uint32)


def _check_statuses(replies: Replies, describe: Callable[[int], str]) -> None:
    """Raise `EngineError` for the first reply with an error. `describe` names its packet."""
    status = replies["status"]
    if status.any() and len(bad := np.flatnonzero((status != 0) & (status != Status.VANISHED))):
        number = int(status[bad[0]])
        name = Status(number).name if number in list(Status) else f"unknown status {number}"
        raise EngineError(f"{describe(bad[0])}: {name}")


def cut_evenly(records: int, size: int) -> list[int]:
    """Return the cuts that divide `records` ≥ 1 records into packets of at most `size`."""
    return [*range(0, records, size), records]


#: Sends requests in one exchange, and returns `Request.decode_replies` of each.
Send = Callable[[Sequence[Request | Batch | Script]], list[tuple[Replies, Words]]]

#: Fills in the packets' bodies among the given words, and yields the number of finished words.
Packer = Callable[[Words], Iterator[int]]
