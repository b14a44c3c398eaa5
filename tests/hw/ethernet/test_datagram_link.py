"""Both ends of the link over UDP: the host's code against the Verilated gateware."""

import functools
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
from tmesh_sim.bad_network import HOST, BadNetwork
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


def connect(network, link=64, seed=0):
    draw = random.Random(seed).randrange
    end = DatagramLink("board", lambda: network, link, 0.1, 2e-4, lambda: network.now, draw)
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
