"""The radio medium against the standards' numbers, textbook formulas and ns-3."""

import json
import math

import numpy as np
import pytest

from tests.sw.simulation.network.ns3 import compare
from tmesh.node.network.broadcaster import AGENT_FRAME_BYTES
from tmesh.node.network.envelope import Envelope, Subject
from tmesh.node.network.sender_keys import SenderKeys
from tmesh.simulation.network import Channel, Mesh, RadioNetwork, Topology
from tmesh.simulation.network.radio import RadioMedium
from tmesh.simulation.network.radio_profiles import RADIOS
from tmesh.support.errors import InvalidInput

HIDDEN = [{1: 1.0}, {0: 1.0, 2: 1.0}, {1: 1.0}]


def open_medium(radio, links):
    return RadioMedium(RADIOS[radio], links, np.random.default_rng(0))


def link_all(stations):
    return [{j: 1.0 for j in range(stations) if j != i} for i in range(stations)]


def fill_queues(medium, sources, frames, size):
    for source in sources:
        for frame in range(frames):
            medium.queue_frame(0, source, frame, size)


def test_full_frames_take_the_airtime_of_the_standards():
    assert RADIOS["802.11"].compute_airtime(1106) == 1736  # 1,284 bytes are 429 symbols
    assert RADIOS["802.15.4"].compute_airtime(116) == 4256  # 133 bytes of 32 µs


def test_a_frame_of_802_11_is_the_largest_datagram_of_a_node():
    message = Envelope(Subject.FRAME, 0, bytes(AGENT_FRAME_BYTES)).encode()
    datagram = SenderKeys(0).seal_frame(message)
    mac, llc, ipv6, udp = 28, 8, 40, 8
    radio = RADIOS["802.11"]
    assert radio.payload_bytes == AGENT_FRAME_BYTES
    assert radio.payload_bytes + radio.header_bytes == mac + llc + ipv6 + udp + len(datagram)


def test_the_overlap_error_is_that_of_the_standards_formula():
    terms = ((-1) ** k * math.comb(16, k) * math.exp(20 * (1 / k - 1)) for k in range(2, 17))
    assert RADIOS["802.15.4"].overlap_error == pytest.approx(sum(terms) / 30, rel=0.02)


@pytest.mark.parametrize(
    ("radio", "size", "period", "on_air"),
    [
        ("802.11", 1106, 34 + 7.5 * 9 + 1736, 1284),
        ("802.15.4", 116, 3.5 * 320 + 128 + 192 + 4256 + 640, 127),
    ],
)
def test_a_lone_sender_reaches_all_in_range_in_order(radio, size, period, on_air):
    medium = open_medium(radio, [{1: 1.0, 2: 1.0}, {}, {}, {}])
    fill_queues(medium, [0], 2000, size)
    sent = list(medium.advance(math.inf))
    assert [(t.frame, t.receivers) for t in sent] == [(frame, [1, 2]) for frame in range(2000)]
    assert sent[-1].time == pytest.approx(2000e-6 * period, rel=0.01)
    assert medium.bytes == [2000 * on_air, 0, 0, 0]
    assert medium.next_time == math.inf


def test_each_link_delivers_its_measured_share():
    medium = open_medium("802.11", [{1: 0.9, 2: 0.3}, {}, {}])
    fill_queues(medium, [0], 3000, 10)
    heard = np.bincount([r for sent in medium.advance(math.inf) for r in sent.receivers])
    np.testing.assert_allclose(heard / 3000, [0, 0.9, 0.3], atol=0.03)
    assert (medium.faded, medium.collided) == (6000 - heard.sum(), 0)


@pytest.mark.parametrize("stations", [2, 5])
def test_saturated_stations_collide_as_in_bianchis_model(stations):
    medium = open_medium("802.11", link_all(stations))
    fill_queues(medium, range(stations), 3000, 100)
    share = np.mean([bool(sent.receivers) for sent in medium.advance(1.5)])
    assert share == pytest.approx((1 - 2 / 17) ** (stations - 1), abs=0.03)


@pytest.mark.parametrize(("links", "heard"), [(HIDDEN, [[], []]), (link_all(3), [[1, 2], [0, 1]])])
def test_a_station_defers_only_to_frames_that_it_can_sense(links, heard):
    medium = open_medium("802.11", links)
    medium.queue_frame(0, 0, "first", 1106)
    assert not list(medium.advance(0.001))
    medium.queue_frame(0.001, 2, "second", 1106)
    assert [sent.receivers for sent in medium.advance(1)] == heard


def test_a_crowded_802_15_4_channel_drops_frames_and_reports_each():
    medium = open_medium("802.15.4", link_all(12))
    fill_queues(medium, range(12), 20, 116)
    assert len(list(medium.advance(math.inf))) == 240 == sum(medium.frames) + medium.dropped
    assert medium.dropped > 0


def test_a_link_that_breaks_during_a_frame_leaves_no_station_waiting():
    medium = open_medium("802.11", link_all(2))
    medium.queue_frame(0, 0, "first", 1106)
    list(medium.advance(0.001))
    medium.links = [{}, {}]
    medium.queue_frame(0.001, 1, "second", 10)
    assert [(t.frame, t.receivers) for t in medium.advance(1)] == [("first", [1]), ("second", [])]


def test_an_oversized_frame_is_refused():
    with pytest.raises(InvalidInput, match="117 bytes, and the radio carries 116"):
        open_medium("802.15.4", HIDDEN).queue_frame(0, 0, b"", 117)


@pytest.mark.parametrize("case", compare.CASES, ids=str)
def test_delivery_and_delay_are_within_a_tenth_of_ns3s(case):
    """docs/simulator.md states this bound."""
    theirs = json.loads(compare.FIGURES.read_text(encoding="utf-8"))[str(case)]
    assert compare.run_medium(case) == pytest.approx(theirs, rel=0.1)


def test_a_unicast_is_repeated_until_its_target_alone_has_it():
    rng = np.random.default_rng(0)
    mesh = Mesh(Topology(kind="complete"), 3, rng)
    network = RadioNetwork(Channel.of({"model": "802.11", "loss": 0.5}), mesh, rng)
    for message in range(1000):
        network.unicast(0, 1, message, 100)
    arrived = []
    while batch := network.window(math.inf):
        arrived += [(receiver, message) for _, receiver, message in batch]
    assert {receiver for receiver, _ in arrived} == {1}
    assert 980 <= len(set(arrived)) == len(arrived) < 1000  # one in 128 fails seven times
    assert sum(network.radio.frames) == pytest.approx(2000, rel=0.1)
