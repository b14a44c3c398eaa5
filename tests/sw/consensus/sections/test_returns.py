"""A dead member delays one decision, and counts again once it is back, on both relays."""

import itertools
import random

import pytest

from tmesh.consensus.sections import Collapse, Finalised, Slot
from tmesh.consensus.sections.returns import PRESENCE
from tmesh.fusion import Point
from tmesh.support.errors import InvalidInput

from .harness import RadioSwarm, Swarm, compute_value
from .schedules import swap_signatures

both_relays = pytest.mark.parametrize("kind", [Swarm, RadioSwarm], ids=["unicast", "radio"])

#: Agents 0 to 6 are a quorum that hears each other. A line leads from them to agent 9.
LINKS = sorted([*itertools.combinations(range(7), 2), (6, 7), (7, 8), (8, 9)])


def decide(swarm, number, delay=0.0):
    """Return the seconds until agent 0 holds a slot's certificate, and whether agent 9 counted."""
    slot, start = Slot("pad", number), swarm.now
    swarm.open_slot([Point([agent]) for agent in range(9)], slot)
    if not swarm.island:
        swarm.call_later(delay, swarm.call, 9, "open", slot, Point([-9]))
    while swarm.hosts[0].agent.find_certificate(slot) is None:
        swarm.run_until(swarm.now + 0.05)
    seconds = swarm.now - start
    swarm.run_until(swarm.now + 10)
    # The median of 0 to 8 is 4. Agent 9 reports −9, which lowers it.
    has_counted = swarm.hosts[0].agent.find_certificate(slot).value[0] < 4
    if not swarm.island:
        assert swarm.list_effects(9, Finalised)[-1].counted == has_counted
    return seconds, has_counted


@both_relays
def test_a_dead_member_delays_only_the_first_decision(kind):
    swarm = kind(10, links=LINKS)
    healthy, _ = decide(swarm, 0)
    swarm.island = {9}
    first, *later = (decide(swarm, number)[0] for number in (1, 2, 3))
    assert first >= 2.5
    assert max(later) <= 1.1 * (healthy + swarm.genesis.sections.beat)


@both_relays
@pytest.mark.parametrize("delay", [0, 1], ids=["prompt", "slow"])
def test_a_distant_member_counts_again_from_the_second_slot_after_its_return(kind, delay):
    swarm = kind(10, links=LINKS)
    swarm.island = {9}
    assert not decide(swarm, 0)[1]
    swarm.island = set()
    decide(swarm, 1, delay)
    assert [decide(swarm, number, delay)[1] for number in (2, 3, 4)] == [True] * 3


@both_relays
def test_relays_that_have_restarted_pass_on_a_return_too(kind):
    swarm = kind(10, links=LINKS)
    swarm.island = {9}
    decide(swarm, 0)
    swarm.island = set()
    for relay in (7, 8):
        swarm.restart_agent(relay)
    decide(swarm, 1, delay=1)
    assert decide(swarm, 2, delay=1)[1]


def make_lagging(kind, size, links, lag, loss=0.0):
    """Make a swarm in which agent 0's messages take `lag` longer, and some fusions are slow."""
    rng = random.Random(0)

    class Lagging(kind):
        def send_message(self, source, to, message):
            if (source in self.island) == (to in self.island) and rng.random() >= loss:
                delay = 0.002 + lag * (0 in (source, to))
                self.call_later(delay, self.call, to, "receive", message, source)

        def choose_duration(self, number, effect):
            return rng.choice([0.005, 0.04]) if isinstance(effect, Collapse) else effect.seconds

    return Lagging(size, links=links)


@swap_signatures()
def return_agent_0(swarm):
    """Let it miss one slot. Return the next value's authors, and the agents that claim to be."""
    rng = random.Random(1)
    for number, swarm.island in enumerate([{0}, set()]):
        slot = Slot("pad", number)
        for agent in swarm.hosts.keys() - swarm.island:
            swarm.call(agent, "open", slot, Point([rng.random() for _ in range(8)]))
        swarm.run_until(swarm.now + 6)
    finals = {agent: swarm.list_effects(agent, Finalised)[-1] for agent in swarm.hosts}
    jobs = [job for agent in swarm.hosts for job in swarm.list_effects(agent, Collapse)]
    sections = {
        compute_value(tuple(job.reports.items()), job.agents, job.faults): set(job.reports)
        for job in jobs
    }
    believers = {agent for agent, final in finals.items() if final.counted}
    return sections[finals[1].certificate.verdict], believers


@both_relays
@pytest.mark.parametrize("lag", [0.002, 0.02])
def test_a_member_that_is_heard_within_a_beat_counts_at_once(kind, lag):
    authors, believers = return_agent_0(make_lagging(kind, 7, None, lag))
    assert authors == believers == set(range(7))


@both_relays
@pytest.mark.parametrize("reach", [2, 9], ids=["line", "complete"])
@pytest.mark.parametrize(("lag", "loss"), [(0.045, 0), (0.06, 0), (0.1, 0), (0.06, 0.2)])
def test_exactly_the_authors_of_a_value_are_told_that_they_counted(kind, reach, lag, loss):
    links = [(a, b) for a, b in itertools.combinations(range(10), 2) if b - a <= reach]
    authors, believers = return_agent_0(make_lagging(kind, 10, links, lag, loss))
    assert believers <= authors if loss else believers == authors


@both_relays
def test_a_late_opening_starts_no_timer_while_the_others_still_fuse(kind):
    class Slow(kind):
        def choose_duration(self, number, effect):
            return (1 if number else 0.2) if isinstance(effect, Collapse) else effect.seconds

    swarm = Slow(4, scripted=[3])
    slot = Slot("pad", 1)
    swarm.open_slot([Point([agent]) for agent in range(3)])
    swarm.run_until(20)
    swarm.open_slot([Point([agent]) for agent in range(3)], slot)
    swarm.run_until(20.15)
    for agent in range(3):
        swarm.inject_gossip(3, agent, swarm.sign_opening(3, Point([-9]), slot), slot=slot)
    swarm.run_until(21.3)
    assert swarm.list_results(slot) == [1] * 3


def test_a_member_that_gets_the_certificate_before_all_openings_counts_again():
    tail = itertools.pairwise(range(8, 13))
    swarm = Swarm(13, links=sorted([*itertools.combinations(range(9), 2), *tail]))
    swarm.island = {9, 10, 11, 12}
    for slot in (Slot("pad", number) for number in range(4)):
        swarm.open_slot([Point([agent]) for agent in range(13 - len(swarm.island))], slot)
        swarm.run_until(swarm.now + 5)
        swarm.island = set()
    assert swarm.list_results(slot) == [6] * 13


def test_a_slot_that_has_waited_for_witnesses_awaits_no_dead_member():
    swarm, waiting = Swarm(4, scripted=[3], witnesses=3), Slot("pad", 1)
    swarm.open_slot([Point([0])], waiting)
    swarm.open_slot([Point([agent]) for agent in range(3)])
    swarm.run_until(10)
    swarm.open_slot([Point([agent]) for agent in range(3)], waiting)
    swarm.run_until(10.2)
    assert swarm.list_results(waiting) == [1] * 3


def test_the_presences_of_two_members_share_one_broadcast():
    swarm = RadioSwarm(7, scripted=[5, 6])
    swarm.open_slot([Point([agent]) for agent in range(5)])
    swarm.run_until(10)
    presences = [swarm.sign_item(member, PRESENCE) for member in (5, 6)]
    for item in presences:
        swarm.inject_gossip(item.author, 0, item, span=0)
    swarm.run_until(11)
    sent = [gossip.items for time, sender, gossip in swarm.frames if sender == 0 and time > 10]
    assert sent == [tuple(presences)]


def test_a_member_that_the_host_hears_again_counts_at_once():
    swarm = Swarm(10, links=LINKS)
    swarm.island = {9}
    decide(swarm, 0)
    swarm.island = set()
    for host in swarm.hosts.values():
        host.agent.note_returned(1 << 9)
    assert decide(swarm, 1, delay=1)[1]


def test_agents_that_skip_a_returning_member_still_know_that_they_have_counted():
    swarm = Swarm(7, links=sorted([*itertools.pairwise(range(7)), (0, 6)]))
    swarm.island = {3}
    for number in range(2):
        swarm.open_slot([Point([agent]) for agent in range(7)], Slot("pad", number))
        swarm.run_until(swarm.now + 10)
        swarm.island = set()
    assert swarm.list_results(Slot("pad", 1)) == [3] * 7
    finals = [swarm.list_effects(agent, Finalised) for agent in range(7) if agent != 3]
    assert all(effect.counted for effects in finals for effect in effects)


@pytest.mark.parametrize("bitmask", [[0, 2], None, "5", 5.0, -1, 1 << 4])
def test_a_bad_bitmask_is_refused_at_once(bitmask):
    agent = Swarm(4).hosts[0].agent
    with pytest.raises(InvalidInput, match="members: it must be an integer with bit a"):
        agent.note_returned(bitmask)
    with pytest.raises(InvalidInput, match="neighbours: it must be"):
        agent.note_neighbours(1, bitmask)


def test_a_forged_sign_of_life_is_refused_and_a_true_one_is_passed_on_once():
    swarm, slot = Swarm(4, scripted=[3]), Slot("pad")
    swarm.open_slot([Point([agent]) for agent in range(3)], slot)
    swarm.run_until(10)
    true = swarm.sign_item(3, PRESENCE)
    swarm.sent.clear()
    swarm.inject_gossip(3, 0, true._replace(signature=bytes(64)))
    assert (swarm.sent, swarm.hosts[0].agent.refused) == ([], 1)
    for _ in range(10):
        swarm.inject_gossip(3, 0, true)
    swarm.run_until(20)
    assert len(swarm.sent) == 3 * 3  # from each agent to each neighbour
