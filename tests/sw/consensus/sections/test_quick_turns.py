"""The quick turns of the radio relay: the time that they save, and the traffic that lies cause.

A beat is one second, and a hop takes a hundredth of that.
"""

import itertools

import pytest

from tmesh.consensus.sections.items import OPENINGS
from tmesh.fusion import Point

from .bench import mask
from .harness import HOP, PAD, RadioSwarm

SLOW = {"beat": 1.0, "delta": 50.0, "window": 1000.0}

#: Agent 0 hears all others, but so does agent 1, which is the forwarder.
LEAF = [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3)]


def link_line(size):
    return list(itertools.pairwise(range(size)))


def open_points(swarm):
    for agent in swarm.hosts:
        swarm.call(agent, "open", PAD, Point([agent]))


def list_sent(swarm, sender, start=0):
    return [(time, g) for time, agent, g in swarm.frames if agent == sender and time >= start]


def repeat_lie(swarm, period, count, *arguments, **fields):
    for step in range(count):
        swarm.call_later(step * period, lambda: swarm.inject_gossip(*arguments, **fields))


@pytest.fixture
def holder():
    """Agent 0 holds three openings, and has come to rest. The test plays its three neighbours."""
    swarm = RadioSwarm(4, scripted=[1, 2, 3], links=LEAF, **SLOW)
    swarm.open_slot([Point([0])])
    openings = [swarm.sign_opening(author, Point([author])) for author in (1, 2)]
    swarm.inject_gossip(1, 0, *openings, inventory={OPENINGS: mask(0, 1, 2)})
    swarm.run_until(4)
    return swarm


def test_a_line_of_eight_decides_within_five_beats():
    """Regular turns need about two beats for each hop, and three phases cross the line."""
    swarm = RadioSwarm(8, links=link_line(8), **SLOW)
    open_points(swarm)
    swarm.run_until(5)
    assert swarm.list_results() == [3] * 8


def test_only_the_forwarder_relays_and_each_item_once():
    rim = [*link_line(6), (0, 5)]
    swarm = RadioSwarm(7, links=sorted(rim + [(agent, 6) for agent in range(6)]), **SLOW)
    open_points(swarm)
    swarm.run_until(100)
    assert swarm.list_results() == [3] * 7
    relayed = [(s, i) for _, s, gossip in swarm.frames for i in gossip.items if i.author != s]
    assert {sender for sender, _ in relayed} == {6}
    assert len(set(relayed)) == len(relayed) >= 6


def test_the_lists_of_the_neighbours_replace_the_links_of_the_genesis():
    swarm = RadioSwarm(4, scripted=[1, 2, 3], **SLOW)
    for neighbour in (1, 2, 3):
        swarm.hosts[0].agent.note_neighbours(neighbour, mask(0))
    opening = swarm.sign_opening(1, Point([1]))
    swarm.inject_gossip(1, 0, opening, span=0)
    swarm.run_until(0.2)
    assert [gossip.items for _, gossip in list_sent(swarm, 0)] == [(opening,)]


def test_an_order_is_answered_at_once(holder):
    holder.inject_gossip(3, 0, orders={0: {OPENINGS: mask(2)}})
    holder.run_until(4 + HOP)
    ((time, answer),) = list_sent(holder, 0, 4)
    assert (time, [item.author for item in answer.items]) == (4, [2])


def test_each_item_is_sent_once_where_all_hear_each_other():
    swarm = RadioSwarm(7, **SLOW)
    swarm.open_slot([Point([agent]) for agent in range(6)])
    swarm.run_until(10)
    items = [item for _, _, gossip in swarm.frames for item in gossip.items]
    assert len(set(items)) == len(items) == 6


def test_an_own_item_is_repeated_until_a_relay_lists_it():
    swarm = RadioSwarm(4, scripted=[1, 2, 3], links=[(0, 1), (0, 2), (1, 2), (1, 3)], **SLOW)
    swarm.open_slot([Point([0])])

    def count_copies(end):
        start = swarm.now
        swarm.run_until(end)
        return sum(len(gossip.items) for _, gossip in list_sent(swarm, 0, start))

    swarm.inject_gossip(1, 0, swarm.sign_opening(3, Point([3])), span=0)
    swarm.inject_gossip(2, 0, inventory={OPENINGS: mask(0)})  # this neighbour relays nothing
    assert count_copies(1) >= 3
    swarm.inject_gossip(1, 0, inventory={OPENINGS: mask(0, 3)})
    assert count_copies(100) == 0


def test_an_overheard_order_delays_a_forwarder_but_endless_ones_only_a_little():
    def time_forwarding(lies):
        swarm = RadioSwarm(4, scripted=[1, 2, 3], links=[(0, 1), (0, 2), (0, 3)], **SLOW)
        repeat_lie(swarm, 0.01, lies, 3, 0, span=0, orders={2: {OPENINGS: mask(0, 1, 2, 3)}})
        swarm.inject_gossip(1, 0, swarm.sign_opening(1, Point([1])), span=0)
        swarm.run_until(10)
        return next(time for time, gossip in list_sent(swarm, 0) if gossip.items)

    assert time_forwarding(0) < time_forwarding(1000) <= time_forwarding(0) + 0.2


def test_endless_orders_draw_two_quick_copies_for_each_item_and_then_one_answer_in_a_turn(holder):
    repeat_lie(holder, 0.01, 2000, 3, 0, orders={0: {OPENINGS: mask(0, 1, 2)}})
    holder.run_until(4.2)
    assert sum(len(gossip.items) for _, gossip in list_sent(holder, 0, 4)) <= 2 * 4 + 3
    holder.run_until(24)
    assert 10 <= len(list_sent(holder, 0, 4.2)) <= 20 / 0.25


def test_a_false_inventory_draws_a_bounded_number_of_quick_orders(holder):
    repeat_lie(holder, 0.01, 10_000, 3, 0, inventory={OPENINGS: mask(3)}, rank=1)
    holder.run_until(104)
    orders = [time for time, gossip in list_sent(holder, 0, 4) if gossip.orders]
    assert orders[0] < 4.2
    assert len(orders) <= 16 + 10  # the regular orders rest ever longer


def test_an_empty_list_makes_a_neighbour_forward_each_item_only_once():
    swarm = RadioSwarm(4, **SLOW)
    for agent in range(3):
        swarm.hosts[agent].agent.note_neighbours(3, 0)
    open_points(swarm)
    swarm.run_until(100)
    relayed = [(s, i) for _, s, gossip in swarm.frames for i in gossip.items if i.author != s]
    assert len(set(relayed)) == len(relayed) > 0


@pytest.mark.parametrize("listed", [mask(0, 1), mask(0, 1, 2, 3, 4, 5)], ids=["short", "true"])
def test_the_others_bypass_a_silent_forwarder(listed):
    links = [*link_line(6), *((agent, 6) for agent in range(6))]
    swarm = RadioSwarm(7, scripted=[6], links=sorted(links), beat=1.0, delta=20.0, window=1.0)
    for host in swarm.hosts.values():
        host.agent.note_neighbours(6, listed)
    open_points(swarm)
    swarm.run_until(41 + 20)  # the window and 2Δ for its opening, and Δ for the votes
    assert swarm.list_results() == [2] * 6


def test_endless_orders_cannot_keep_a_certificate_from_a_straggler():
    links = sorted([*itertools.combinations(range(5), 2), (0, 5), (0, 6)])
    swarm = RadioSwarm(7, scripted=[6], links=links, **SLOW)
    swarm.island = {5}
    swarm.open_slot(["east"] * 5)
    repeat_lie(swarm, 0.05, 4400, 6, 0, span=0, orders={0: {OPENINGS: mask(6)}, 1: {}, 2: {}})
    swarm.run_until(200)
    swarm.island = set()
    swarm.call(5, "open", PAD, "west")
    swarm.run_until(220)
    assert swarm.list_results() == ["east"] * 6


def test_small_frames_have_only_regular_turns():
    class SmallFrames(RadioSwarm):
        frame_bytes = 116

    swarm = SmallFrames(4, scripted=[1, 2, 3], links=[(0, 1), (0, 2), (0, 3)], **SLOW)
    swarm.inject_gossip(1, 0, swarm.sign_opening(1, "east"), span=0)
    swarm.run_until(10)
    assert not any(gossip.items for _, gossip in list_sent(swarm, 0))


@pytest.mark.parametrize("good", [2, 3])
def test_a_quick_order_prefers_a_good_link(good):
    swarm = RadioSwarm(4, scripted=[1, 2, 3], **SLOW)
    swarm.hosts[0].agent.note_neighbours(0, mask(1, good))
    swarm.open_slot([Point([0])])
    for neighbour in (2, 3):
        swarm.inject_gossip(neighbour, 0, inventory={OPENINGS: mask(1)})
    swarm.run_until(1)
    assert next(list(g.orders) for _, g in list_sent(swarm, 0) if g.orders) == [good]
