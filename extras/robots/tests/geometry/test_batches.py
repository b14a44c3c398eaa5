"""Batches of several packets, against the golden model of an engine with each word size."""

import dataclasses

import numpy as np
import pytest

from tmesh.core.config import CONFIGS
from tmesh.core.devices.client import PacketClient
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.isa.commands import Command
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.support.errors import EngineError
from tmesh_robots.geometry.client import GeometryClient
from tmesh_robots.geometry.golden import align, compose, pauli_sweeps

F = CONFIGS["ecpix5-map"].f


def connect(link, change=lambda packet: None):
    """Return a client of the geometry unit. `change` sees each packet before the engine does."""
    config = dataclasses.replace(CONFIGS["ecpix5-map"], link=link)
    engine = EngineModel(config)

    def exchange(words, last, answers):
        packets = np.split(words, np.flatnonzero(last) + 1)[:-1]
        for packet in packets:
            change(packet.reshape(-1))
        return np.resize(np.concatenate([*map(engine.execute, packets)]), (answers, link // 32))

    client = PacketClient(config, exchange)
    client.identify()
    return GeometryClient(client.send_requests, config, config.agents, config.links)


def draw(*shape):
    return np.random.default_rng(shape).integers(-1 << (F - 1), 1 << (F - 1), shape)


@pytest.mark.parametrize("link", [32, 64, 128])
def test_products_and_sets_come_back_in_their_order(link):
    unit, factors = connect(link), draw(2, 150, 4)
    np.testing.assert_equal(unit.run_compose(*factors), compose.compose(*factors, F))
    sizes = np.array([1, 512, 256, 256, 1024, 2, 4])
    sets = *draw(2, sizes.sum(), 3), np.repeat((1 << F) // sizes, sizes), np.cumsum([0, *sizes])
    np.testing.assert_equal(vars(unit.run_align(*sets)), vars(align.align(*sets, F)))


@pytest.mark.parametrize("link", [32, 64, 128])
def test_only_a_changed_link_travels_again(link):
    sent = []
    unit = connect(link, lambda packet: sent.append((packet[0] & 0xFF, packet[1] + 1)))
    pairs = np.concatenate([np.roll(np.arange(100), colour) for colour in range(3)]).reshape(-1, 2)
    links = ColouredLinks(pairs, draw(150, 4), np.arange(150) // 50)
    mesh = draw(100, 3, 3), links, draw(2, 2)
    for travelling in (150, 1):
        sent.clear()
        links.rotations[77] //= 2
        np.testing.assert_equal(unit.run_sweeps(*mesh), pauli_sweeps.run_sweeps(*mesh, F)[0])
        assert sum(n for command, n in sent if command == Command.WRITE_LINKS) == travelling


def test_a_refusal_of_a_later_packet_is_an_error():
    def spoil(packet):
        packet[1] += packet[0] == Command.COMPOSE | 2 << 8 | 2 << 16  # version 2, and the tag 2

    with pytest.raises(EngineError, match="COMPOSE 21: BAD_LENGTH"):
        connect(64, spoil).run_compose(*draw(2, 150, 4))
