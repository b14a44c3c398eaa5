"""Members that lie with legal messages: each decision still ends in time, with the right value."""

import dataclasses
import itertools
from collections.abc import Callable
from typing import Any
from unittest import mock

import pytest

from tmesh.consensus.seam import Broadcast
from tmesh.consensus.sections import Asked, Collapse, Finalised, Slot, offers
from tmesh.consensus.sections.frame import encode_frames
from tmesh.consensus.sections.instance import Instance
from tmesh.consensus.sections.items import OPENINGS, Form, Topic
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.notes import Tally, decode_note
from tmesh.consensus.sections.proposal import (
    Listing,
    decode_proposal,
    draw_order,
    encode_proposal,
    find_proposer,
    wrap_exhibit,
)
from tmesh.consensus.sections.tree import Tree
from tmesh.fusion import Point, Value

from .harness import PAD, RadioSwarm, Swarm, make_long_value
from .oracle import Violation
from .schedules import swap_signatures
from .sieges import run_sieges

MIB = 1 << 20


@pytest.fixture(autouse=True)
def fast_signatures():
    with swap_signatures():
        yield


class Watched(Swarm):
    """A swarm whose links carry 1 MiB, as those of nodes. `on_message` plays the liars' ears."""

    on_message: Callable[[int, Gossip], object] | None = None

    def send_message(self, source: int, to: int, message: bytes) -> None:
        assert len(message) <= MIB
        super().send_message(source, to, message)
        if to not in self.hosts and self.on_message:
            self.call_later(0.01, self.on_message, to, Gossip.decode(message, len(self.signers)))

    def offer_junk(self, liar: int, targets: Any, numbers: Any, *evidence: Any) -> None:
        """Offer a slot for each number, with an opening if `evidence` is given."""
        for slot in (Slot("junk", number) for number in numbers):
            items = [self.sign_opening(liar, entry, slot) for entry in evidence]
            items.append(self.sign_item(liar, Topic(Form.OFFER, slot.number), slot=slot))
            for target in targets:
                self.inject_gossip(liar, target, *items, slot=slot)

    def find_end(self, slot: Slot = PAD, agent: int = 0) -> tuple[float, Finalised]:
        log = self.hosts[agent].log
        return next(
            (t, e) for t, e in log if isinstance(e, Finalised) and e.certificate.slot == slot
        )


class Believing(Watched):
    """A swarm whose `believers` state evidence in every slot that they are asked about."""

    believers: tuple[int, ...] = ()

    def carry_out(self, number: int, effects: Any) -> None:
        super().carry_out(number, effects)
        for effect in effects:
            if isinstance(effect, Asked) and number in self.believers:
                self.call(number, "believe", effect.slot, Point([number]))


def split_epoch_one(swarm: Swarm, liar: int) -> None:
    """Have the liar give agent 0 one opening, and all others another."""
    for agent in swarm.hosts:
        swarm.call(agent, "open", PAD, Point([10 + agent]))
        swarm.inject_gossip(liar, agent, swarm.sign_opening(liar, Point([99 if agent else 0])))


def test_sieges_keep_every_promise():
    decisions, _ = run_sieges(3, 1)
    assert decisions == 24


@pytest.mark.slow
def test_more_sieges_keep_every_promise():
    run_sieges(12, 4)


@pytest.mark.slow
def test_a_siege_exposes_a_caller_that_signs_no_offer_in_a_full_quota(monkeypatch):
    monkeypatch.setattr("tmesh.consensus.sections.agent.may_fill_quota", lambda _: False)
    with pytest.raises(Violation):
        run_sieges(20, 1)


@pytest.mark.slow_cases(junk=[63])
@pytest.mark.parametrize("junk", [4, 63])
def test_junk_slots_at_each_proposer_do_not_delay_a_split_decision(junk):
    def decide(count: int) -> float:
        swarm, numbers = Watched(5, scripted=[4], witnesses=2), itertools.count(1)
        for tenths in range(0, 30, 2):
            for epoch in (2, 3):
                proposers = {find_proposer(PAD, 0b11111, epoch)} - {4}
                junk_numbers = list(itertools.islice(numbers, count))
                swarm.call_later(tenths / 10, swarm.offer_junk, 4, proposers, junk_numbers)
        split_epoch_one(swarm, 4)
        swarm.run_until(5, lambda: None not in swarm.list_results())
        assert set(swarm.list_results()) <= {11, 12}
        return swarm.find_end()[0]

    assert decide(junk) == decide(0)


def test_a_withheld_opening_is_repaired_within_the_window_among_junk_slots():
    """The honest agents form a line. Both liars reach all, and relay all but agent 4's items."""
    links = sorted([*itertools.pairwise(range(5)), *itertools.product(range(5), (5, 6))])
    swarm, passed = Watched(7, scripted=[5, 6], links=links, witnesses=3), set()

    def relay(liar: int, gossip: Gossip) -> None:
        for item in gossip.items if gossip.slot == PAD else ():
            if item.author != 4 and item not in passed:
                passed.add(item)
                for agent in swarm.hosts:
                    swarm.inject_gossip(liar, agent, item, inventory={OPENINGS: 127})

    swarm.on_message = relay
    swarm.offer_junk(5, swarm.hosts, range(1, 65))
    for liar, agent in itertools.product((5, 6), swarm.hosts):
        lie = swarm.sign_opening(liar, Point([-1000]))
        swarm.inject_gossip(liar, agent, lie, inventory={OPENINGS: 127})
    for agent, point in ((0, 10), (1, 11), (4, 12)):
        swarm.call(agent, "open", PAD, Point([point]))
    swarm.run_until(3.5, lambda: None not in swarm.list_results())
    assert swarm.list_results() == 5 * [10]  # the median of three points and two lies


def test_a_distant_agent_that_missed_a_slot_counts_again_from_the_slot_after_next():
    links = sorted([*itertools.combinations(range(6), 2), (5, 6)])
    swarm, counted = Watched(7, links=links, witnesses=3), []
    for slot in (Slot("pad", number) for number in range(5)):
        swarm.island = set() if slot.number else {6}
        swarm.open_slot([Point([agent]) for agent in range(6)], slot)
        if slot.number:  # its sensor needs half of the window
            swarm.call_later(1, swarm.call, 6, "believe", slot, Point([6]))
        swarm.run_until(swarm.now + 5)
        counted.append(6 in swarm.find_end(slot)[1].reports)
    assert counted == [False, False, True, True, True]


@pytest.mark.slow
@pytest.mark.parametrize("targets", [(1,), range(5)], ids=["one believer", "all"])
def test_a_liar_gets_a_bounded_number_of_beliefs_and_delays_no_call(targets, monkeypatch):
    """Four believers and an abstention are too few witnesses, so no junk slot ever ends."""
    monkeypatch.setattr(offers, "OFFERED_SLOTS", 4)
    monkeypatch.setattr(offers, "QUOTA", 8)
    swarm = Believing(7, scripted=[5, 6], witnesses=5)
    swarm.believers = (0, 1, 2, 3)
    signed = []
    for turn in range(8):
        swarm.offer_junk(6, targets, range(1 + 20 * turn, 21 + 20 * turn), None)
        swarm.run_until(swarm.now + 3.1)
        signed.append([len(host.records) for host in swarm.hosts.values()])
    assert signed[3] == signed[-1]
    assert max(*signed[-1], *(len(host.agent.instances) for host in swarm.hosts.values())) <= 24
    swarm.restart_agent(1)
    swarm.believers, slot, start = (0, 1, 2, 3, 4), Slot("junk"), swarm.now
    swarm.call(1, "open", slot, Point([1]))
    swarm.run_until(start + 2.6)  # the window and 2Δ, as two members are silent
    assert swarm.list_results(slot) == 5 * [2]


def make_long_choice(liar: int) -> dict[str, int]:
    return {f"{liar:02}{label:062}": 1 for label in range(890)}


@pytest.mark.slow
def test_a_section_beyond_a_mebibyte_is_proposed_even_without_the_rule():
    honest, slot = (
        39,
        next(s for n in range(99) if find_proposer(s := Slot("a", n), 2**58 - 1, 2) < 39),
    )
    links = sorted(
        {tuple(sorted((a, (a + step) % honest))) for a in range(honest) for step in (1, 7)}
    )
    swarm = Watched(58, scripted=range(honest, 58), links=links, witnesses=20, beat=0.1)
    lies = [swarm.sign_opening(liar, make_long_choice(liar), slot) for liar in range(honest, 57)]
    assert sum(len(lie.body) for lie in lies) > MIB
    for agent in swarm.hosts:
        swarm.call(agent, "open", slot, Point([agent]))
        swarm.inject_gossip(honest, agent, *lies, slot=slot)
    swarm.run_until(1.5)
    for agent in swarm.hosts:
        twin = swarm.sign_opening(57, Point([99 if agent % 2 else -99]), slot)
        swarm.inject_gossip(57, agent, twin, slot=slot)
    swarm.run_until(10, lambda: None not in swarm.list_results(slot))
    (result,) = set(swarm.list_results(slot))
    assert 18 <= result <= 20
    assert swarm.find_end(slot)[1].certificate.epoch > 1


@pytest.mark.parametrize("kind", [Swarm, RadioSwarm])
def test_a_proposal_by_hashes_brings_the_opening_that_only_its_proposer_holds(kind):
    """The liar shows the proposer one opening at the last moment, and all others another."""
    proposer, *others, liar = draw_order(PAD.id, 0b1111)
    swarm = kind(scripted=[liar])
    for agent in swarm.hosts:
        swarm.call(agent, "open", PAD, Point([agent]))
    swarm.island = {others[0]}
    swarm.run_until(2.4)
    swarm.island = set()
    instance = swarm.hosts[proposer].agent.instances[PAD.id]
    for agent in swarm.hosts:  # all enter epoch 2 without a vote
        swarm.hosts[agent].agent.instances[PAD.id].ballot.end_epoch(1)
    sign_proposal = instance._propose

    def reveal_and_propose(epoch: int) -> None:
        for agent in swarm.hosts:
            lie = swarm.sign_opening(liar, Point([-9 if agent == proposer else 9]))
            swarm.inject_gossip(liar, agent, lie)
        sign_proposal(epoch)

    instance._propose = reveal_and_propose
    swarm.run_until(30, lambda: None not in swarm.list_results())
    for agent in swarm.hosts:
        certificate = swarm.hosts[agent].agent.find_certificate(PAD)
        lie = swarm.list_effects(agent, Collapse)[-1].reports[liar]
        assert (certificate.epoch, lie) == (2, swarm.sign_opening(liar, Point([-9])).body)


def test_a_proposed_section_is_fused_only_from_the_items_that_it_names():
    proposer, me, *others = draw_order(PAD.id, 0b1111)
    swarm = Swarm(scripted=[proposer, *others])
    section = [swarm.sign_opening(author, Point([author])) for author in range(4)]
    entries = [swarm.sign_item(author, Topic(Form.ENTER, 2)) for author in others]
    swarm.inject_gossip(proposer, me, *entries, *(i for i in section if i.author != proposer))
    swarm.run_until(3)
    body = encode_proposal(Listing.of_section(section))
    swarm.inject_gossip(proposer, me, swarm.sign_item(proposer, Topic(Form.PROPOSAL, 2), body))
    named, other = section[proposer], swarm.sign_opening(proposer, Point([99]))
    for unfit in (other, named._replace(signature=other.signature)):
        swarm.inject_gossip(proposer, me, wrap_exhibit(unfit, 2))
    assert not swarm.list_effects(me, Collapse)
    swarm.inject_gossip(proposer, me, wrap_exhibit(named, 2))
    assert [len(job.reports) for job in swarm.list_effects(me, Collapse)] == [4]


def test_no_message_makes_an_agent_decode_a_proposal_again():
    """A proposal may have a megabyte, and one message can hold thousands of exhibits."""
    proposer, me, *others = draw_order(PAD.id, 0b1111)
    swarm = Swarm(scripted=[proposer, *others])
    section = [swarm.sign_opening(author, Point([author])) for author in range(4)]
    entries = [swarm.sign_item(author, Topic(Form.ENTER, 2)) for author in others]
    swarm.inject_gossip(proposer, me, *entries, *(i for i in section if i.author != proposer))
    body = encode_proposal(Listing.of_section(section))
    proposal = swarm.sign_item(proposer, Topic(Form.PROPOSAL, 2), body)
    swarm.inject_gossip(proposer, me, proposal)
    junk = [wrap_exhibit(swarm.sign_opening(proposer, Point([x])), 2) for x in range(10, 60)]
    with mock.patch(f"{Instance.__module__}.decode_proposal", wraps=decode_proposal) as decode:
        swarm.inject_gossip(proposer, me, *junk)
        for exhibit in junk:
            swarm.inject_gossip(proposer, me, exhibit)
    assert swarm.hosts[me].agent.instances[PAD.id].ballot.state.epoch == 2
    assert decode.call_count <= 1


@pytest.mark.parametrize("kind", [Swarm, RadioSwarm])
@pytest.mark.parametrize("is_proposed", [False, True])
def test_a_long_value_is_parsed_only_under_the_signatures_of_a_quorum(kind, is_proposed):
    liar, me, *others = draw_order(PAD.id, 0b1111)
    swarm = kind(scripted=[liar, *others])
    long = make_long_value()
    lock = swarm.sign_certificate([liar, *others], Topic(Form.ATTEST, 1), long)
    swarm.inject_gossip(liar, me, swarm.sign_opening(liar, Point([1])))

    def show(certificate):
        item = swarm.sign_item(liar, Topic(Form.PROPOSAL, 2), encode_proposal(certificate))
        with mock.patch.object(Value, "decode", wraps=Value.decode) as decode:
            if is_proposed:
                swarm.inject_gossip(liar, me, item)
            else:
                swarm.inject_gossip(liar, me, certificate=certificate.encoded)
        return decode.called, swarm.hosts[me].agent.refused

    assert show(dataclasses.replace(lock, signatures=bytes(192))) == (False, 1)
    assert show(lock) == (True, 1)


def test_no_depth_that_a_parent_claims_makes_a_tally_invalid():
    for depth in (2**18 - 2, 2**18 - 1):
        tree = Tree(me=0, root=1)
        tree.heard[2] = decode_note(Tally(0, depth, 3, False, Form.ATTEST, ()).encode())
        tree.choose_parent()
        own = Tally(0, tree.depth, tree.parent, False, Form.ATTEST, ())
        assert decode_note(own.encode()).parent == (2 if depth % 2 == 0 else None)


def test_no_list_of_topics_makes_an_honest_frame_invalid():
    swarm = RadioSwarm(scripted=[2, 3])
    swarm.open_slot(["east", "west"])
    relay = swarm.hosts[0].agent.instances[PAD.id].relay
    for author in (1, 2, 3):  # a status may cover a single author
        listed = {Topic(Form.OFFER, 20 * author + n): 1 << author for n in range(1, 15)}
        relay.hear(3, Gossip(PAD, listed, span=1 << author))
    swarm.run_until(1)
    assert any(frame.orders.get(3) for _, _, frame in swarm.frames)
    assert swarm.hosts[1].agent.refused == 0


@pytest.mark.parametrize("fields", [{"to": 0, "subscribed": 15}, {"orders": {0: {OPENINGS: 8}}}])
def test_requests_by_radio_draw_at_most_128_kib_a_beat(fields):
    swarm, slots = RadioSwarm(scripted=[1, 2, 3], witnesses=2), [Slot("a", n) for n in range(12)]
    agent, sent, carry_out = swarm.hosts[0].agent, [], swarm.carry_out
    for slot in slots:
        swarm.inject_gossip(3, 0, swarm.sign_opening(3, make_long_choice(3), slot), slot=slot)

    def count_frames(number: int, effects: Any) -> None:
        sent.extend(len(effect.frame) for effect in effects if isinstance(effect, Broadcast))
        carry_out(number, effects)

    swarm.carry_out = count_frames
    for _ in range(10):
        for slot in slots:
            swarm.call(0, "receive", *encode_frames(Gossip(slot, span=0, **fields), 4, 1452), 3)
        swarm.run_until(swarm.now + 0.05)
    assert (agent.refused, 5 << 17 < sum(sent) < 13 << 17) == (0, True)
