"""A fuzzer that sends bad frames to both ends of the link: `tmesh check link --frames N`."""

import dataclasses
import random
import zlib

import numpy as np
from cobs import cobs

from tmesh.core.isa import frames
from tmesh.core.isa.frames import Kind
from tmesh.core.link import Frame, Link, decode, encode
from tmesh_sim.bad_wire import loopback_board, looped_back, packets
from tmesh_sim.board import VerilatedBytes

#: The word size in bits of the board under test.
WORD = 64

#: The number of bad frames before each good one, to the board and to the host. The board answers
#: every bad frame.
SHARES = 40, 1


def damaged(rng: np.random.Generator, wire: bytes) -> bytes:
    """Damage a frame's bytes at random: flip a bit, drop, add or repeat bytes, or cut it in two."""
    data = bytearray(wire)
    for _ in range(rng.integers(1, 4)):
        at = int(rng.integers(len(data) + 1))
        match int(rng.integers(5)):
            case 0:
                data[at : at + 1] = bytes(b ^ 1 << rng.integers(8) for b in data[at : at + 1])
            case 1:
                del data[at : at + int(rng.integers(1, 20))]
            case 2:
                data[at:at] = rng.bytes(int(rng.integers(1, 8)))
            case 3:
                data[at:at] = data[: int(rng.integers(1, 30))]
            case _:
                data[at : at + 1] = b"\0"
    return bytes(data)


def foreign(rng: np.random.Generator, frame: Frame) -> bytes:
    """Build a variant of `frame` that has a valid CRC, but that the link's receiver must ignore.

    The variant has a wrong session number, word size, sequence position or frame kind. Or it
    acknowledges words that were never sent.
    """
    words = rng.integers(0, 1 << 32, (int(rng.integers(1, 4)), WORD // 32), dtype=np.uint32)
    bad = dataclasses.replace(
        frame, kind=Kind.DATA, words=words, last=np.ones(len(words), dtype=np.bool_)
    )
    # Further than all words in flight, and less than half a turn.
    far = int(64 * 2 ** rng.uniform(0, 8.9))
    match int(rng.integers(6)):
        case 0:
            session = frame.session ^ int(rng.integers(1, 1 << 16))
            bad = dataclasses.replace(bad, session=session)
        case 1:
            bad = dataclasses.replace(bad, position=(frame.position + far) % (1 << 16))
        case 2:
            position = (frame.position - len(words) - far) % (1 << 16)
            bad = dataclasses.replace(bad, position=position)
        case 3:
            ahead = (frame.acknowledged + far) % (1 << 16)
            bad = dataclasses.replace(bad, words=words[:0], last=bad.last[:0], acknowledged=ahead)
        case 4:
            return _encode_unknown_kind(bad)
        case _:
            bad = dataclasses.replace(bad, words=np.repeat(words, 2, axis=1), link=2 * WORD)
    return encode(bad)[:-1]


def _encode_unknown_kind(frame: Frame) -> bytes:
    """Encode `frame` with an undefined kind and a good CRC, which `encode` cannot do."""
    content = bytearray(cobs.decode(encode(frame)[:-1]))[: -frames.CRC_BYTES]
    content[0] |= len(Kind)
    check = zlib.crc32(content).to_bytes(frames.CRC_BYTES, "little")
    return bytes(cobs.encode(bytes(content) + check))


class NoisyConnection:
    """A test connection to a simulated board. It inserts bad frames before each good one.

    It implements `tmesh.core.link.Transport`. The list `inputs` holds two counts: the bad frames
    sent to the board, and those sent to the host.
    """

    def __init__(self, board: VerilatedBytes, seed: int) -> None:
        self._board = board
        self._rng = np.random.default_rng(seed)
        self._rest = b""
        self.inputs = [0, 0]

    def write(self, data: bytes) -> None:
        """Send the frames in `data` to the simulated board, with several bad frames before each."""
        data = self._insert_bad_frames(data, 0)
        came = b""
        while data:
            taken, more = self._board.clock(data, 4 * len(data))
            data, came = data[taken:], came + more
        self._rest += came

    def read(self) -> bytes:
        """Simulate the board briefly; return the frames it sent, with a bad frame before each."""
        _, came = self._board.clock(b"")
        whole, end, self._rest = (self._rest + came).rpartition(b"\0")
        return self._insert_bad_frames(whole + end, 1)

    def close(self) -> None:
        """Do nothing: the caller closes the board."""

    def _insert_bad_frames(self, data: bytes, way: int) -> bytes:
        rng, result = self._rng, b""
        for wire in filter(None, data.split(b"\0")):
            frame = decode(wire, WORD)
            if frame is None:
                raise AssertionError("a frame that was sent is damaged")
            for kind in rng.integers(0, 10, SHARES[way]).tolist():
                if kind == 0:
                    bad = rng.bytes(int(rng.integers(1, 60)))
                elif kind == 1:
                    bad = foreign(rng, frame)
                else:
                    bad = damaged(rng, wire)
                result += bad + b"\0"
                self.inputs[way] += 1 + bad.count(b"\0")
            result += wire + b"\0"
        return result


def fuzz(board: VerilatedBytes, inputs: int, seed: int) -> tuple[list[int], int, int]:
    """Echo words through a simulated `Loopback` board while injecting bad frames both ways.

    The run ends when board and host have each received at least `inputs` bad frames. Returns
    ``([bad frames to the board, bad frames to the host], words sent, words echoed wrongly)``.
    """
    rng = np.random.default_rng(seed)
    noise = NoisyConnection(board, seed)
    draw = random.Random(seed).randrange
    end = Link("loopback", lambda: noise, WORD, 0.2, 1e-3, lambda: board.cycles / 100e6, draw)
    end.connect()
    done = wrong = 0
    while min(noise.inputs) < inputs:
        words, last = packets(rng, WORD, 50)
        replies = end.exchange(words, last, len(words))
        wrong += int(np.count_nonzero(replies != looped_back(words, last)))
        done += len(words)
    board.close()
    return noise.inputs, done, wrong


def report(inputs: int, seed: int) -> None:
    """Fuzz the link to a simulated board with at least `inputs` bad frames each way.

    Prints the numbers of bad frames, of data words sent, and of words that came back wrong.
    """
    (there, back), words, wrong = fuzz(loopback_board(WORD, depth=32), inputs, seed)
    print(
        f"bad frames to the board {there:,}, to the host {back:,}; words {words:,}, wrong {wrong}"
    )
