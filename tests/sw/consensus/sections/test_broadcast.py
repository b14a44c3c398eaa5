"""The broadcast relay: what it sends, when it is quiet, and what a lying neighbour can do."""

import itertools

import pytest

from tmesh.consensus.sections import Excluded, SectionAgent, Slot
from tmesh.consensus.sections.items import OPENINGS
from tmesh.consensus.sections.message import FINAL
from tmesh.fusion import Point
from tmesh.support.errors import InvalidInput

from .harness import PAD, RadioSwarm

BEAT = 0.05


def link_line(size):
    return list(itertools.pairwise(range(size)))


def list_relayed(swarm):
    frames = ((sender, gossip.items) for _, sender, gossip in swarm.frames)
    return [(sender, item) for sender, items in frames for item in items if item.author != sender]


def count_frames(swarm, start, end):
    swarm.run_until(end)
    return sum(start <= time < end for time, _, _ in swarm.frames)


def repeat_lie(swarm, seconds, *arguments, **fields):
    for step in range(round(seconds * 100)):
        swarm.call_later(step / 100, lambda: swarm.inject_gossip(*arguments, **fields))


def test_nothing_is_relayed_where_all_hear_each_other():
    swarm = RadioSwarm(7, beat=0.5)
    swarm.open_slot(map(Point, [[5], [1], [4], [7], [3], [2], [6]]))
    swarm.run_until(5)
    assert swarm.list_results() == [4] * 7
    assert list_relayed(swarm) == []


def test_on_a_line_an_opening_is_relayed_only_towards_those_that_lack_it():
    swarm = RadioSwarm(5, links=link_line(5), delta=2.0, beat=0.5)
    swarm.open_slot(Point([agent]) for agent in range(5))
    swarm.run_until(30)
    assert swarm.list_results() == [2] * 5
    relayed = [(s, item.author) for s, item in list_relayed(swarm) if item.topic == OPENINGS]
    assert sorted(relayed) == [(s, a) for s in (1, 2, 3) for a in range(5) if a != s]


def test_a_final_slot_is_silent_and_leaves_no_timer():
    swarm = RadioSwarm(5, links=link_line(5))
    swarm.open_slot(["east"] * 5)
    assert count_frames(swarm, 3, 100) == 0
    assert swarm.list_results() == ["east"] * 5
    assert not swarm.events
    assert not any(host.agent._lingering for host in swarm.hosts.values())


def test_agents_that_agree_on_an_open_slot_speak_once_in_32_beats():
    swarm = RadioSwarm(4, window=1000.0)
    swarm.open_slot(["east"])
    assert count_frames(swarm, 1, 1 + 320 * BEAT) == pytest.approx(4 * 10, abs=4)


@pytest.mark.parametrize(
    "lie",
    [
        {"inventory": {OPENINGS: 0b1111}},
        {"inventory": {OPENINGS: 0b1111}, "rank": FINAL},
        {"orders": {0: {OPENINGS: 0b1111}, 1: {OPENINGS: 0b1111}, 2: {OPENINGS: 0b1111}}},
    ],
    ids=["lists all", "claims a certificate", "orders all"],
)
def test_a_lying_neighbour_of_all_does_not_stop_a_line(lie):
    swarm = RadioSwarm(4, scripted=[3], links=sorted([*link_line(3), (0, 3), (1, 3), (2, 3)]))
    for victim in range(3):
        repeat_lie(swarm, 5, 3, victim, **lie)
    swarm.open_slot(Point([agent]) for agent in range(3))
    swarm.run_until(5)
    assert swarm.list_results() == [1] * 3


def test_a_liar_that_repeats_an_item_to_its_relay_does_not_hold_it_back():
    swarm = RadioSwarm(4, scripted=[3], links=[(0, 1), (1, 2), (1, 3)], window=100.0)
    repeat_lie(swarm, 1, 3, 1, swarm.sign_opening(0, "east"), inventory={OPENINGS: 1})
    swarm.run_until(0.5)
    assert swarm.hosts[2].agent.instances[PAD.id].section.covered == 1


def test_orders_to_a_neighbour_that_never_delivers_become_rare():
    swarm = RadioSwarm(4, scripted=[1, 2, 3], window=1000.0)
    swarm.open_slot(["east"])
    swarm.inject_gossip(3, 0, inventory={OPENINGS: 0b1111}, rank=FINAL)
    assert count_frames(swarm, 30, 30 + 320 * BEAT) <= 30


def test_a_straggler_gets_a_long_certificate_from_agents_that_have_left_the_slot():
    class SmallFrames(RadioSwarm):
        frame_bytes = 64

    swarm = SmallFrames(4)
    swarm.island = {3}
    swarm.open_slot(["east"] * 3)
    swarm.run_until(20)
    swarm.island = set()
    swarm.call(3, "open", PAD, "west")
    swarm.run_until(21)
    assert swarm.list_results() == ["east"] * 4


def test_a_double_opening_at_the_two_ends_of_a_line_is_proved():
    swarm = RadioSwarm(4, scripted=[3], links=link_line(3), window=100.0)
    for agent, label in enumerate(["east", "east", "west"]):
        swarm.inject_gossip(3, agent, swarm.sign_opening(3, label), span=0)
    swarm.run_until(3)
    assert [len(swarm.list_effects(agent, Excluded)) for agent in range(3)] == [1, 1, 1]


def test_an_agent_ignores_the_frames_of_another_team():
    swarm, slot = RadioSwarm(5, teams=[{"prefix": "a", "agents": [0, 1, 2, 3]}]), Slot("a")
    swarm.open_slot(["east"] * 4, slot)
    swarm.run_until(3)
    assert swarm.list_results(slot) == ["east"] * 4 + [None]
    assert swarm.hosts[4].agent.refused == 0


def test_a_resource_may_be_longer_than_a_frame():
    class SmallFrames(RadioSwarm):
        frame_bytes = 116

    swarm, slot = SmallFrames(4, links=link_line(4)), Slot("pad" * 100)
    swarm.open_slot(["east"] * 4, slot)
    swarm.run_until(3)
    assert swarm.list_results(slot) == ["east"] * 4


def test_tiny_frames_are_refused():
    swarm = RadioSwarm()
    with pytest.raises(InvalidInput, match="frame_bytes: 20 is no number from 48"):
        SectionAgent(swarm.genesis, swarm.signers[0], frame_bytes=20)
