"""`tmesh board --ethernet` and the device `udp:`, over a socket on 127.0.0.1."""

import dataclasses

import numpy as np
import pytest

import tmesh
from tests.waiting import PATIENCE
from tmesh.core.devices.link import UdpConnection
from tmesh.core.link import UdpTransport
from tmesh.core.tensor.golden.reference import partial_swap
from tmesh_sim.ethernet_board import SimulatedEthernetBoard
from tmesh_sim.tensor_packets import choose_config

pytestmark = pytest.mark.slow

#: The smallest engine with words of 64 bits. At this clock rate, it shares the clock of its link.
SMALL = dataclasses.replace(choose_config(1), link=64, clock_hz=60e6)


def gossip(device):
    """Each step changes stored states, so a lost or repeated command shows."""
    rng = np.random.default_rng(1)
    states = tmesh.density(rng.uniform(-0.5, 0.5, (64, 3)))
    for _ in range(3):
        pairs = rng.permuted(np.tile(np.arange(64), (500, 1)), axis=1)[:, :2]
        states = device.evolve_pairs(partial_swap(0.05), states, pairs)
    return states


@pytest.mark.parametrize("faulty", [False, True])
def test_the_board_gives_the_bits_of_the_model(faulty, monkeypatch):
    """A faulty network loses every seventh datagram, and repeats every third one later."""
    write, sent = UdpTransport.write, []

    def write_badly(transport, datagram):
        sent.append(datagram)
        if len(sent) % 7:
            write(transport, datagram)
        if len(sent) % 3 == 0:
            write(transport, sent[len(sent) // 2 - 1])

    if faulty:
        monkeypatch.setattr(UdpTransport, "write", write_badly)
        monkeypatch.setattr(UdpTransport, "offload", lambda transport, burst: False)
    with tmesh.open_core("model", SMALL) as model:
        expected = gossip(model)
    with SimulatedEthernetBoard(SMALL) as board:
        for _ in range(2):
            with tmesh.open_core(board.device, SMALL, timeout=PATIENCE) as device:
                assert isinstance(device.connection, UdpConnection)
                assert device.info.digest == board.digest
                np.testing.assert_array_equal(gossip(device), expected)
