"""Both ends of the link over UDP: the host's code against the Verilated gateware."""

import errno
import functools
import os
import random

import numpy as np
import pytest

from tmesh.core.isa import datagrams
from tmesh.core.isa.frames import Kind
from tmesh.core.link import DatagramLink
from tmesh.core.link.framing import Header, append_crc
from tmesh.core.link.udp import decode_datagram, encode_datagrams
from tmesh.support.errors import LinkError
from tmesh_hw.export import pins_verilog
from tmesh_sim.bad_network import HOST, LONGEST_DELAY, BadNetwork
from tmesh_sim.bad_wire import looped_back, packets
from tmesh_sim.ethernet_board import VerilatedDatagrams
from tmesh_sim.loopback import DatagramLoopback

HERTZ = 60e6
STRANGER = ("127.0.0.9", 9)


@functools.cache
def loopback_verilog(link):
    """The wider one has queues that hold less than the host may send."""
    return pins_verilog(DatagramLoopback(link=link, depth={64: None, 128: 256}[link]))


@pytest.fixture
def board(request):
    core = VerilatedDatagrams(loopback_verilog(getattr(request, "param", 64)), HERTZ)
    yield core
    core.close()


def connect(network, link=64, seed=0, timeout=0.1, patience=2e-4):
    draw = random.Random(seed).randrange
    end = DatagramLink("board", lambda: network, link, timeout, patience, lambda: network.now, draw)
    end.connect()
    return end


def carry(end, count, seed=0):
    words, last = packets(np.random.default_rng(seed), end.bits, count)
    np.testing.assert_array_equal(end.exchange(words, last, count), looped_back(words, last))


def drain(board):
    return [sent for _ in range(40) if (sent := board.clock()) is not None]


@pytest.mark.long_cases(link=[128])
@pytest.mark.parametrize(("board", "link"), [(64, 64), (128, 128)], indirect=["board"])
@pytest.mark.parametrize("rate", [0.02, 0.2])
def test_lost_repeated_reordered_and_damaged_datagrams_change_no_word(board, link, rate):
    """Late copies also reach the next sessions."""
    network = BadNetwork(board, HERTZ, rate, seed=link)
    for session in range(4):
        end = connect(network, link, session)
        for count in (1, 175, 176, 177, 3000):
            carry(end, count, session)
    assert min(network.faults[kind] for kind in ("lost", "repeated", "delayed", "damaged")) >= 3


def test_a_clean_network_carries_full_datagrams_at_the_rate_of_the_wire(board):
    network = BadNetwork(board, HERTZ, 0, seed=0)
    end = connect(network)
    carry(end, 400 * 176)
    assert 400 * 1408 / network.now > 110e6
    assert len(network.received) < 410
    headers = [decode_datagram(datagram, 64)[0] for datagram in network.received]
    assert all(0 <= header.limit - header.acknowledged <= 4096 for header in headers)


@pytest.mark.parametrize(
    "offset", [0, 2, 4, 8, None], ids=["kind", "count", "session", "position", "crc"]
)
def test_a_wrong_datagram_within_a_clean_stream_changes_no_word(board, offset):
    """It precedes the right one, and has other words."""

    class Forging(BadNetwork):
        held = b""

        def read(self):
            held, self.held = self.held, b""
            data = held or super().read()
            if held or not data or len(self.received) != 10:
                return data
            self.held, wrong = data, bytearray(data[:44] + bytes(len(data) - 48))
            if offset is None:
                return bytes(wrong) + data[-4:]
            wrong[offset] += 3
            return append_crc(bytes(wrong))

    carry(connect(Forging(board, HERTZ, 0, seed=0)), 3000)


def test_replies_beyond_the_requested_ones_end_a_clean_stream(board):
    end = connect(BadNetwork(board, HERTZ, 0, seed=0))
    with pytest.raises(LinkError, match="words of replies that were not requested"):
        end.exchange(*packets(np.random.default_rng(0), 64, 3000), 2000)


class NarrowPath(BadNetwork):
    """A network that drops the IP packets beyond an MTU in each direction.

    With an `error`, the host's socket refuses those instead.
    """

    outward = inward = 1500
    error = 0

    def write(self, data):
        if len(data) + 28 <= self.outward:
            super().write(data)
        elif self.error:
            raise OSError(self.error, os.strerror(self.error))

    def read(self):
        data = super().read()
        return data if len(data) + 28 <= self.inward else b""


@pytest.mark.long_cases(link=[128])
@pytest.mark.parametrize(("board", "link"), [(64, 64), (128, 128)], indirect=["board"])
@pytest.mark.parametrize("error", [0, errno.EMSGSIZE])
@pytest.mark.parametrize("mtu", [1500, 1483, 1420, 1280, 1279, 576])
def test_any_mtu_in_both_directions_costs_no_timeout(board, link, error, mtu):
    path = NarrowPath(board, HERTZ, 0, seed=0)
    path.outward, path.inward, path.error = mtu, mtu, error
    for seed, counts in enumerate([(176,), (144,), (100, 100), (1, 20, 1000, 1, 176, 3000)]):
        end = connect(path, link, seed, patience=0.05)
        for count in counts:
            carry(end, count)
    assert path.now < 0.05
    assert max(map(len, path.sent)) > (1100 if mtu >= 1280 else 400)


@pytest.mark.parametrize("mtu", [1420, 576])
def test_a_small_mtu_and_a_bad_network_together_change_no_word(board, mtu):
    path = NarrowPath(board, HERTZ, 0.1, seed=mtu)
    path.outward = path.inward = mtu
    for session in range(4):
        end = connect(path, seed=session)
        for count in (1, 175, 2, 176, 177, 1, 1000):
            carry(end, count, session)


@pytest.mark.parametrize("error", [0, errno.EMSGSIZE])
@pytest.mark.parametrize("mtu", [1420, 576])
def test_the_host_follows_an_mtu_that_falls_and_rises_within_a_session(board, mtu, error):
    """The board's datagrams still pass, as they do in fragments."""
    path = NarrowPath(board, HERTZ, 0, seed=0)
    end, path.error = connect(path, timeout=4e-3), error
    for path.outward in (1500, mtu, mtu, 1500):
        path.sent.clear()
        carry(end, 1000)
    assert max(map(len, path.sent)) == 1456


def test_short_commands_suffice_to_open_the_window(board):
    network = BadNetwork(board, HERTZ, 0, seed=0)
    end = connect(network)
    for seed in range(20):
        carry(end, 10, seed)
    header, _ = decode_datagram(network.sent[-1], 64)
    assert header.limit - header.acknowledged == 4096


def test_plain_loss_leaves_the_next_exchange_at_the_rate_of_the_wire(board):
    network = BadNetwork(board, HERTZ, 0.4, seed=0)
    end = connect(network)
    carry(end, 2000)
    network._rate = 0
    network.wait(LONGEST_DELAY)
    start = network.now
    carry(end, 400 * 176)
    assert 400 * 1408 / (network.now - start) > 110e6


@pytest.mark.parametrize(("outward", "inward"), [(300, 300), (1500, 1420)])
def test_the_error_names_the_mtu_if_no_length_helps(board, outward, inward):
    path = NarrowPath(board, HERTZ, 0, seed=0)
    path.outward, path.inward = outward, inward
    end = connect(path, timeout=4e-3)
    carry(end, 10)
    with pytest.raises(LinkError, match=r"no progress .* check the MTU$"):
        carry(end, 1000)


def test_the_error_does_not_name_the_mtu_if_the_board_has_no_reply(board):
    end = connect(BadNetwork(board, HERTZ, 0, seed=0), timeout=4e-3)
    with pytest.raises(LinkError, match=r"no progress for 0\.048 s$"):
        end.exchange(*packets(np.random.default_rng(0), 64, 300), 301)


@pytest.mark.parametrize("error", [errno.ENETUNREACH, errno.ECONNREFUSED])
def test_an_error_of_the_socket_ends_the_link_only_if_it_lasts(board, error):
    class Unplugged(NarrowPath):
        until = 0
        outward = property(lambda path: 1500 * (path.now >= path.until))

    path = Unplugged(board, HERTZ, 0, seed=0)
    end = connect(path, timeout=4e-3)
    path.until, path.error = path.now + 3.9e-3, error
    carry(end, 1000)
    path.until = 1
    with pytest.raises(LinkError, match=rf"no progress for 0\.004 s: {os.strerror(error)}$"):
        carry(end, 1000)


def test_the_board_answers_a_host_at_any_address_and_port(board):
    """These datagrams stay in this process."""
    rng = random.Random(0)
    for seed in range(12):
        host = (".".join(map(str, rng.randbytes(4))), rng.getrandbits(16))
        carry(connect(BadNetwork(board, HERTZ, 0, seed=0, host=host), seed=seed), 10)


def test_an_old_copy_is_no_news_after_65536_words_or_in_a_later_session(board):
    network = BadNetwork(board, HERTZ, 0, seed=0)
    end = connect(network)
    carry(end, 10)
    first_session = list(network.sent)
    carry(end, 65_526)
    for step in range(2):
        for datagram in first_session:
            board.send(datagram, STRANGER if step else HOST)
        carry(end, 10, seed=1)
        end = connect(network, seed=5 + step)


def test_a_new_host_takes_over_while_replies_are_on_their_way(board):
    network = BadNetwork(board, HERTZ, 0, seed=0)
    old = connect(network)
    words, last = packets(np.random.default_rng(0), 64, 2000)
    for datagram in encode_datagrams(old._header(Kind.DATA), words, last):
        board.send(datagram, HOST)
    carry(connect(BadNetwork(board, HERTZ, 0, seed=0, host=STRANGER), seed=1), 500)
    with pytest.raises(LinkError, match="another host has taken the board over"):
        carry(old, 1)


def test_datagrams_of_a_wrong_length_or_kind_get_no_answer(board):
    """Their CRC is right. The unchanged datagram is answered."""
    end = connect(BadNetwork(board, HERTZ, 0, seed=0))
    (good,) = encode_datagrams(end._header(Kind.DATA), *packets(np.random.default_rng(0), 64, 4))
    content = good[:-4]
    cut = [content[:size] for size in range(0, len(content), 4)]
    others = [bytes([first]) + content[1:] for first in (0x17, 0x10, 0x24)]
    for bad in (*cut, content + bytes(4), content + bytes(8), *others):
        board.send(append_crc(bad), HOST)
        assert decode_datagram(append_crc(bad), 64) is None
    assert drain(board) == []
    board.send(good, HOST)
    ((answer, _),) = drain(board)
    assert len(decode_datagram(answer, 64)[1]) == 32


def test_a_host_with_other_words_is_told_so_and_ends_no_session(board):
    end = connect(BadNetwork(board, HERTZ, 0, seed=0))
    with pytest.raises(LinkError, match="words of the board have 64 bits, not 128"):
        connect(BadNetwork(board, HERTZ, 0, seed=0, host=STRANGER), 128)
    carry(end, 10)


def test_the_board_sends_no_more_than_the_host_has_room_for(board):
    words, last = packets(np.random.default_rng(0), 64, 300)
    reset = encode_datagrams(Header(Kind.RESET, 7, 0, 0, 200, 64), words[:0], last[:0])
    for sent in (reset, encode_datagrams(Header(Kind.DATA, 7, 0, 0, 200, 64), words, last)):
        for datagram in sent:
            board.send(datagram, HOST)
        answers = [decode_datagram(answer, 64) for answer, _ in drain(board)]
    assert sum(len(body) for _, body in answers) == 200 * 8
    assert max(len(body) for _, body in answers) == datagrams.PAYLOAD
    assert answers[-1][0].acknowledged == 300
