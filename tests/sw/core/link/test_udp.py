"""The host's end of the link over UDP, without gateware. Every socket is on 127.0.0.1."""

import socket
import struct
import sys
import zlib

import numpy as np
import pytest

import tmesh
from tests.waiting import PATIENCE
from tmesh.core.devices.link import UdpConnection
from tmesh.core.isa.frames import Kind
from tmesh.core.link import DatagramLink, UdpTransport
from tmesh.core.link.framing import Header
from tmesh.core.link.udp import decode_datagram, encode_datagrams, split_address
from tmesh.support.errors import InvalidInput, LinkError

WORDS = np.arange(2 * 180, dtype=np.uint32).reshape(-1, 2)


def test_datagrams_have_the_documented_bytes():
    """Positions start again after 2³² words, here within the burst."""
    last = np.isin(np.arange(180), [0, 9, 175, 177])
    header = Header(Kind.AGAIN, 7, (1 << 32) - 6, 8, 9, 64)
    first, second = encode_datagrams(header, WORDS, last)
    assert first[:20] == struct.pack("<BBH4I", 0x15, 0, 176, 7, (1 << 32) - 6, 8, 9)
    assert int.from_bytes(first[20:44], "little") == 1 | 1 << 9 | 1 << 175
    assert len(first) <= 1500 - 20 - 8
    content = struct.pack("<BBH4IB23x8I", 0x14, 0, 4, 7, 170, 8, 9, 0b10, *range(352, 360))
    assert second == content + struct.pack("<I", zlib.crc32(content))


def test_a_datagram_with_any_wrong_bit_or_length_is_refused():
    (good,) = encode_datagrams(Header(Kind.DATA, 1, 2, 3, 4, 64), WORDS[:2], np.ones(2, np.bool_))
    assert decode_datagram(good, 64) == (Header(Kind.DATA, 1, 2, 3, 4, 64), WORDS[:2].tobytes())
    flipped = [
        (int.from_bytes(good) ^ 1 << bit).to_bytes(len(good)) for bit in range(8 * len(good))
    ]
    for bad in (*flipped, *(good[:size] for size in range(len(good))), good + b"\0"):
        assert decode_datagram(bad, 64) is None


def test_a_session_that_the_board_already_had_is_not_used_again():
    """The first draw is the board's own session, in which words have moved."""
    state, answers = {"session": 1, "position": 5}, []

    class Board:
        def write(self, datagram):
            reset, _ = decode_datagram(datagram, 64)
            if reset.acknowledged == state["session"] != reset.session:
                state.update(session=reset.session, position=0)
            answer = reset._replace(**state, acknowledged=0)
            answers.extend(encode_datagrams(answer, WORDS[:0], np.ones(0, np.bool_)))

        def read(self):
            return answers.pop(0)

    DatagramLink("board", Board, 64, PATIENCE, PATIENCE, draw=lambda below: 0).connect()
    assert state == {"session": 2, "position": 0}


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has segmentation offload")
@pytest.mark.parametrize("refused", [False, True])
def test_a_burst_arrives_as_its_datagrams_even_if_the_kernel_refuses_to_offload(refused):
    """Linux refuses that on a socket which sends no checksums."""
    words, last = np.tile(WORDS, (5, 1)), np.ones(900, np.bool_)
    header, no_checksums = Header(Kind.AGAIN, 1, 2, 3, 4, 64), 11
    expected = encode_datagrams(header, words, last)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as board:
        board.bind(("127.0.0.1", 0))
        board.settimeout(PATIENCE)
        transport = UdpTransport(f"127.0.0.1:{board.getsockname()[1]}")
        transport._socket.setsockopt(socket.SOL_SOCKET, no_checksums, refused)
        DatagramLink("board", lambda: transport, 64)._send(transport, header, words, last)
        transport.write(b"end")
        assert [board.recv(1 << 16) for _ in range(7)] == [*expected, b"end"]
        assert transport.offload(expected) != refused
        transport.close()


def test_a_subclass_sees_each_datagram_of_a_burst_in_its_write():
    class Logged(UdpTransport):
        def write(self, data):
            written.append(data)

    words, last, written = np.tile(WORDS, (5, 1)), np.ones(900, np.bool_), []
    header = Header(Kind.AGAIN, 1, 2, 3, 4, 64)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as board:
        board.bind(("127.0.0.1", 0))
        transport = Logged(f"127.0.0.1:{board.getsockname()[1]}")
        DatagramLink("board", lambda: transport, 64)._send(transport, header, words, last)
        transport.close()
    assert written == encode_datagrams(header, words, last)


def test_an_address_may_name_a_port():
    assert split_address("localhost") == ("localhost", 29805)
    assert split_address("127.0.0.1:9") == ("127.0.0.1", 9)


@pytest.mark.parametrize(
    "text",
    [
        "",
        ":5",
        "a:",
        "a:0",
        "a:65536",
        "a:x",
        "::1",
        "a..b",
        "a\0",
        "ä",
        "a" * 64,
        "//127.0.0.1:7",
        "a:" + "9" * 5000,
    ],
)
def test_a_malformed_address_is_refused_before_any_socket(text):
    with pytest.raises(InvalidInput, match="udp address must be HOST or HOST:PORT"):
        split_address(text)


def test_a_silent_or_missing_board_is_one_line():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        with pytest.raises(LinkError, match=rf"^udp:{address}: no answer within 0\.1 s$"):
            UdpConnection(address, timeout=0.1)
        # The port stays ours, but the kernel now refuses datagrams from other senders.
        silent.connect(silent.getsockname())
        with pytest.raises(LinkError, match=f"^udp:{address}: Connection refused$"):
            tmesh.open_core(f"udp:{address}", "ecpix5-tensor")


def test_words_of_32_bits_are_refused():
    with pytest.raises(InvalidInput, match="bits of a word over UDP must be 64 or 128, not 32"):
        tmesh.open_core("udp:127.0.0.1", "ulx3s-25f-tensor")


def test_a_board_with_short_queues_never_waits_for_an_acknowledgement_or_overflows():
    """This board has 8 kB each way. Like a busy one, it sends only full datagrams."""
    depth, most = 1024, len(WORDS) - 4

    class Board:
        session = taken = limit = sent = acknowledged = 0
        kind = Kind.RESET

        def write(self, datagram):
            header, body = decode_datagram(datagram, 64)
            self.session, self.acknowledged = header.session, header.acknowledged
            self.kind, self.taken = header.kind, self.taken + len(body) // 8
            assert self.taken <= self.limit

        def read(self):
            count = most * (self.sent + most <= min(self.taken, self.acknowledged + depth))
            assert count or self.kind == Kind.RESET
            self.sent, self.limit = self.sent + count, self.sent + count + depth
            header = Header(self.kind, self.session, self.sent - count, self.taken, self.limit, 64)
            return encode_datagrams(header, WORDS[:count], np.zeros(count, np.bool_))[0]

        def close(self):
            pass

    link, words = (
        DatagramLink("board", Board, 64, timeout=PATIENCE, patience=PATIENCE),
        WORDS[:most],
    )
    link.connect()
    replies = link.exchange(np.tile(words, (20, 1)), np.zeros(20 * most, np.bool_), 20 * most)
    assert np.array_equal(replies, np.tile(words, (20, 1)))
