"""Agent 0 among scripted members: back-off, links, stragglers, mandates and deferred votes."""

import random
from typing import Any

import pytest

from tmesh.consensus.seam import Send, SetTimer
from tmesh.consensus.sections import SectionAgent, Slot, SlotCertificate
from tmesh.consensus.sections.ballot import Ballot
from tmesh.consensus.sections.effects import Collapse, Excluded, Late
from tmesh.consensus.sections.items import OPENINGS, Form, Topic, prove_fraud
from tmesh.consensus.sections.mandate import Mandate
from tmesh.consensus.sections.message import FINAL, Gossip
from tmesh.fusion import encode_evidence

from .harness import PAD, Swarm, compute_value

EAST, WEST = {"east": 0.8, "west": 0.2}, {"east": 0.2, "west": 0.8}
ATTEST, COMMIT = Topic(Form.ATTEST, 1), Topic(Form.COMMIT, 1)


def make_agent(**options: Any) -> tuple[Swarm, SectionAgent]:
    swarm = Swarm(scripted=(1, 2, 3), beat=1, delta=100, window=7)
    swarm.hosts[0].agent = SectionAgent(swarm.genesis, swarm.signers[0], **options)
    return swarm, swarm.hosts[0].agent


def make_value(evidence: Any) -> Any:
    return compute_value(tuple((a, encode_evidence(evidence, a)) for a in range(4)), 4, 1)


def list_timers(effects: list[Any]) -> list[float]:
    return [effect.seconds for effect in effects if isinstance(effect, SetTimer)]


def read_sent(effects: list[Any]) -> dict[int, Gossip]:
    return {e.to: Gossip.decode(e.message, 4) for e in effects if isinstance(e, Send)}


def test_no_timer_depends_on_other_slots() -> None:
    def list_all_timers(junk: int) -> list[float]:
        swarm, agent = make_agent()
        for slot in (Slot("dock", number) for number in range(1, junk + 1)):
            offer = swarm.sign_item(1, Topic(Form.OFFER, slot.number), slot=slot)
            swarm.inject_gossip(1, 0, offer, slot=slot)
        items = [swarm.sign_opening(author, EAST) for author in (1, 2, 3)]
        items += [swarm.sign_item(author, ATTEST, make_value(EAST).digest) for author in (1, 2)]
        effects = agent.open(PAD, EAST)
        for heard in (items[:2], items):
            effects += agent.receive(Gossip(PAD, items=tuple(heard)).encode(), 1)
        return sorted(list_timers(effects))

    # A beat, the window, the window and 2Δ, epoch 1, and a turn of the offers.
    assert list_all_timers(0) == list_all_timers(60) == [1, 7, 207, 300, 407]


def test_an_abandoned_slot_falls_silent() -> None:
    swarm, agent = make_agent()
    swarm.open_slot([EAST])
    assert agent.abandon(PAD) == []
    swarm.sent.clear()
    swarm.run_until(2000)
    assert (swarm.sent, swarm.events, agent.instances) == ([], [], {})


@pytest.mark.parametrize(("evidence", "effects"), [(EAST, [Late(PAD)]), (None, [])])
def test_abandoning_reports_unsigned_evidence_once(evidence: Any, effects: list[Late]) -> None:
    _, agent = make_agent()
    agent.believe(PAD, evidence)
    assert [agent.abandon(PAD), agent.abandon(PAD)] == [effects, []]


def test_only_a_new_neighbour_gets_the_opening_after_a_change_of_links() -> None:
    swarm, agent = make_agent()
    agent.connect(0b0110)
    assert read_sent(agent.open(PAD, EAST)).keys() == {1, 2}
    (batch,) = agent.connect(0b1100)
    ((to, gossip),) = read_sent(agent.expire(batch.timer)).items()
    assert (to, gossip.items, gossip.unrouted) == (3, (swarm.sign_opening(0, EAST),), 0b0010)


def test_a_straggler_gets_a_hint_and_on_request_the_certificate() -> None:
    archive = {}
    swarm, agent = make_agent(archive=archive)
    final = archive[PAD.id] = swarm.sign_certificate((1, 2, 3), COMMIT, make_value(EAST))
    vote = swarm.sign_item(2, ATTEST, final.verdict.digest)

    def answer(**fields: Any) -> dict[int, Gossip]:
        return read_sent(agent.receive(Gossip(PAD, **fields).encode(), 2))

    hint, proof = Gossip(PAD, rank=FINAL), Gossip(PAD, rank=FINAL, certificate=final.encoded)
    assert answer() == answer(items=(swarm.sign_opening(2, EAST),)) == {2: hint}
    assert answer(asks=True) == answer(asks=True, items=(vote,)) == {2: proof}
    assert answer(items=(vote,)) == answer(rank=FINAL) == answer(rank=FINAL, asks=True) == {}


def test_a_slot_waits_until_the_mandate_admits_it() -> None:
    before, _ = make_agent()
    before.open_slot([EAST])
    mandate, barred = Mandate(), {PAD}
    mandate.admits_slot = lambda slot: slot not in barred
    swarm, agent = make_agent(mandate=mandate, records=before.hosts[0].records)
    message = Gossip(PAD, items=(swarm.sign_opening(1, WEST),)).encode()
    assert (agent.start(), agent.receive(message, 1), agent.refused) == ([], [], 0)
    barred.clear()
    swarm.call(0, "receive", message, 1)
    swarm.run_until(10)
    assert swarm.collect_sent(OPENINGS) == {swarm.sign_opening(0, EAST)}


def test_a_report_outside_the_mandate_stays_out_of_the_section() -> None:
    mandate, east = Mandate(), encode_evidence(EAST, 1)
    mandate.admits_report = lambda slot, report: (slot, report) == (PAD, east)
    swarm, agent = make_agent(mandate=mandate)
    swarm.inject_gossip(1, 0, swarm.sign_opening(1, EAST))
    swarm.inject_gossip(2, 0, swarm.sign_opening(2, WEST))
    assert (agent.refused, agent.list_unanswered()[0].reports) == (1, {1: east})


@pytest.mark.parametrize("others", [(), (1, 2, 3)])
def test_an_inherited_value_overrides_all_evidence(others: tuple[int, ...]) -> None:
    mandate = Mandate()
    mandate.find_inherited = {PAD: make_value(WEST)}.get
    swarm, _ = make_agent(mandate=mandate)
    swarm.call(0, "believe", PAD, EAST)
    swarm.inject_gossip(1, 0, *(swarm.sign_opening(author, EAST) for author in others))
    swarm.open_slot([EAST])
    assert {vote.body for vote in swarm.collect_sent(ATTEST)} == {make_value(WEST).digest}
    assert not swarm.list_effects(0, Collapse)


def trace_votes(seed: int) -> list[list[Any]]:
    """Return the agent's effects after each of the others' items, which come in random order."""
    rng, (swarm, agent) = random.Random(seed), make_agent()
    digests = [make_value(evidence).digest for evidence in (EAST, EAST, EAST, WEST)]
    items = []
    for author in (1, 2, 3):
        items += [swarm.sign_item(author, topic, rng.choice(digests)) for topic in (ATTEST, COMMIT)]
        items += [swarm.sign_item(author, Topic(Form.ENTER, 2))] * (seed % 3 == 0)
    rng.shuffle(items)
    for author in (1, 2, 3):
        items.insert(rng.randrange(4), swarm.sign_opening(author, EAST))
    agent.open(PAD, EAST)
    return [agent.receive(Gossip(PAD, items=(item,)).encode(), item.author) for item in items]


def test_deferred_votes_change_no_effect(monkeypatch: pytest.MonkeyPatch) -> None:
    deferred = [trace_votes(seed) for seed in range(40)]
    monkeypatch.setattr(Ballot, "_can_wait", lambda *_: False)
    for seed, effects in enumerate(deferred):
        assert effects == trace_votes(seed), seed


def test_unanimous_votes_reach_the_rules_only_near_a_quorum() -> None:
    swarm, agent = make_agent()
    swarm.open_slot([EAST])
    for author, signers in ((1, []), (2, [0b110])):
        swarm.inject_gossip(author, 0, swarm.sign_item(author, ATTEST, make_value(EAST).digest))
        assert [mask for _, mask in agent.instances[PAD.id].ballot.state.tallies] == signers


def test_only_the_first_neighbour_with_a_certificate_is_asked_at_once() -> None:
    _, agent = make_agent()
    agent.open(PAD, EAST)
    hint = Gossip(PAD, rank=FINAL).encode()
    assert read_sent(agent.receive(hint, 1))[1].asks
    assert not read_sent(agent.receive(hint, 2))


@pytest.mark.parametrize(("present", "waits"), [((1, 2, 3), True), ((1, 2), False)])
def test_only_a_member_that_missed_a_slot_loses_its_window(present: Any, waits: bool) -> None:
    swarm = Swarm(scripted=(1, 2, 3), window=2, delta=0.25)
    for slot, authors, end in ((Slot("dock"), present, 3), (PAD, (1, 2), 4)):
        swarm.open_slot([WEST], slot)
        swarm.inject_gossip(1, 0, *(swarm.sign_opening(a, EAST, slot) for a in authors), slot=slot)
        swarm.run_until(end)
    assert len(swarm.list_effects(0, Collapse)) == (1 if waits else 2)


def test_a_proof_of_fraud_may_come_before_any_opening() -> None:
    swarm, _ = make_agent()
    proof = prove_fraud(swarm.sign_opening(3, EAST), swarm.sign_opening(3, WEST))
    swarm.inject_gossip(1, 0, proof)
    assert swarm.list_effects(0, Excluded) == [Excluded(PAD, proof)]


def test_a_certificate_survives_the_form_that_nodes_hand_out() -> None:
    swarm, _ = make_agent()
    final = swarm.sign_certificate((0, 2, 3), Topic(Form.COMMIT, 5), make_value(EAST))
    assert SlotCertificate.from_labelled(final.to_labelled(swarm.genesis)).encoded == final.encoded
