"""Many slots and lying members: memory stays bounded, and honest slots still end."""

import gc
import types

import pytest

from tmesh.consensus.sections import Slot, offers
from tmesh.consensus.sections.items import Form, Topic
from tmesh.fusion import Point

from .harness import PAD, Swarm


@pytest.fixture
def small_quotas(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(offers, "OFFERED_SLOTS", 2)
    monkeypatch.setattr(offers, "QUOTA", 4)


def count_objects(swarm: Swarm) -> int:
    """Count the objects that agent 0 keeps alive."""
    seen, pending = set[int](), [swarm.hosts[0].agent]
    while pending:
        part = pending.pop()
        if id(part) not in seen and not isinstance(part, type | types.FunctionType):
            seen.add(id(part))
            pending += gc.get_referents(part)
    return len(seen)


def offer_junk(swarm: Swarm, numbers: range) -> None:
    """Have agent 3 open and offer a slot for each number at agent 0."""
    for number in numbers:
        slot = Slot("junk", number)
        offer = swarm.sign_item(3, Topic(Form.OFFER, number + 1), slot=slot)
        swarm.inject_gossip(3, 0, swarm.sign_opening(3, "west", slot), offer, slot=slot)


@pytest.mark.slow
def test_200_slots_at_once_end_in_whichever_order_agents_open_them() -> None:
    swarm, slots = Swarm(witnesses=2), [Slot("pad", number) for number in range(200)]
    for agent in range(4):
        for slot in slots[50 * agent :] + slots[: 50 * agent]:
            swarm.call(agent, "open", slot, Point([slot.number + agent]))
    swarm.run_until(2)
    assert all(swarm.list_results(slot) == 4 * [slot.number + 1] for slot in slots)


@pytest.mark.parametrize("number", [0, 4, 5, 18, 19])
def test_each_of_many_unanswered_calls_ends_once_it_has_witnesses(monkeypatch, number) -> None:
    for name, limit in {"OFFERED_SLOTS": 4, "QUOTA": 8, "EXPRESS_SLOTS": 2}.items():
        monkeypatch.setattr(offers, name, limit)
    swarm, slots = Swarm(witnesses=2), [Slot("door", number) for number in range(20)]
    for slot in slots:
        swarm.call(0, "open", slot, "open")
    swarm.run_until(25)
    for agent in 1, 2, 3:
        swarm.call(agent, "believe", slots[number], "open")
    swarm.run_until(70)
    assert swarm.list_results(slots[number]) == 4 * ["open"]


def test_a_flood_of_slots_fills_only_the_quota_of_its_author() -> None:
    swarm = Swarm(scripted=[3], witnesses=2)
    offer_junk(swarm, range(300))
    swarm.open_slot(3 * ["east"])
    swarm.run_until(0.5)
    assert swarm.list_results() == 3 * ["east"]
    assert [len(host.agent.instances) for host in swarm.hosts.values()] == 3 * [64]


@pytest.mark.usefixtures("small_quotas")
def test_a_lone_liars_flood_keeps_to_its_quota_and_decides_nothing() -> None:
    swarm = Swarm(scripted=[3])
    swarm.island = {0}
    for first in range(0, 20, 4):
        offer_junk(swarm, range(first, first + 4))
        swarm.run_until(swarm.now + 2.1)
    assert len(swarm.hosts[0].agent.instances) == 4
    swarm.island = set()
    swarm.run_until(30)
    assert len(swarm.hosts[0].agent.instances) == 4
    assert not swarm.hosts[0].agent.certificates


@pytest.mark.usefixtures("small_quotas")
@pytest.mark.parametrize("restarts", [False, True])
def test_slots_without_witnesses_make_way_for_a_later_slot(restarts: bool) -> None:
    swarm = Swarm(witnesses=2, beat=0.25)
    for number in range(8):
        swarm.call(0, "open", Slot("lonely", number), "west")
    swarm.run_until(30)
    swarm.call(1, "believe", PAD, "east")
    swarm.call(0, "open", PAD, "east")
    if restarts:
        swarm.restart_agent(0)
    swarm.run_until(70)
    assert swarm.list_results() == 4 * ["east"]


@pytest.mark.usefixtures("small_quotas")
def test_rotating_offers_and_changing_beliefs_take_no_more_memory() -> None:
    swarm = Swarm(scripted=[1, 2, 3], witnesses=2, beat=1.0)
    for number in range(4):
        swarm.call(0, "open", Slot("lonely", number), "west")
    swarm.run_until(60)
    before = count_objects(swarm)
    for number in range(200):
        swarm.call(0, "believe", PAD, Point([number]))
    swarm.run_until(660)
    assert count_objects(swarm) < before + 100


@pytest.mark.parametrize("form", [Form.ENTER, Form.ATTEST, Form.COMMIT, Form.OFFER])
def test_items_of_ever_later_epochs_take_no_more_memory(form: Form) -> None:
    swarm = Swarm(scripted=[1, 2, 3])
    swarm.open_slot(["east"])
    swarm.inject_gossip(1, 0, subscribed=0b1000)  # agent 1 subscribes, and then falls silent
    before, body = count_objects(swarm), bytes(32 if form in (Form.ATTEST, Form.COMMIT) else 0)
    for epoch in range(1, 300):
        swarm.inject_gossip(3, 0, swarm.sign_item(3, Topic(form, epoch), body))
        swarm.run_until(swarm.now + 0.02)
    assert count_objects(swarm) < before + 100


def test_a_stream_of_entries_keeps_no_neighbour_out_of_a_slot() -> None:
    swarm = Swarm(scripted=[2, 3])
    swarm.island = {0}  # agent 1 asks for the slot, and the answer is lost
    swarm.open_slot(["east"])
    swarm.inject_gossip(1, 0, subscribed=0b1111)
    swarm.run_until(0.02)
    swarm.island = set()
    for epoch in range(2, 50):
        swarm.inject_gossip(3, 0, swarm.sign_item(3, Topic(Form.ENTER, epoch)))
        swarm.run_until(swarm.now + 0.02)
    assert PAD.id in swarm.hosts[1].agent.instances
