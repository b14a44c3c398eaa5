"""Examples of the protocol. Four agents tolerate one fault; the window is 2 s and Δ is 0.25 s."""

import itertools

import pytest

from tmesh.consensus.genesis.section_rules import Team
from tmesh.consensus.sections import Asked, Collapse, Excluded, Finalised, Late, Provisional, Slot
from tmesh.consensus.sections.items import Form, Topic
from tmesh.consensus.sections.proposal import Listing, encode_proposal, find_proposer, wrap_exhibit
from tmesh.fusion import Point, Value
from tmesh.support.errors import InvalidInput

from .harness import PAD, Swarm

EAST = Value.decode(b"\1\1\4east")


def make_points(*numbers: float) -> list[Point]:
    return [Point([number]) for number in numbers]


def find_slot_proposed_by(agent: int) -> Slot:
    slots = (Slot("pad", number) for number in itertools.count())
    return next(slot for slot in slots if find_proposer(slot, 0b1111, 2) == agent)


def test_a_chain_agrees_on_the_median_and_falls_silent() -> None:
    swarm = Swarm(5, links=[(0, 1), (1, 2), (2, 3), (3, 4)])
    swarm.open_slot(make_points(50, 10, 30, 20, 40))
    swarm.run_until(1)
    assert swarm.list_results() == 5 * [30]
    swarm.run_until(10)
    assert not swarm.events


def test_agents_without_evidence_abstain_when_the_window_ends() -> None:
    swarm = Swarm()
    swarm.call(0, "open", PAD, "east")
    swarm.call(2, "open", PAD, {"east": 0.4, "west": 0.6})
    swarm.run_until(1.9)
    assert swarm.list_effects(1, Asked) == [Asked(PAD)]
    assert swarm.list_results() == 4 * [None]
    swarm.run_until(2.2)
    assert swarm.list_results() == 4 * ["east"]
    assert not swarm.hosts[0].agent.certificates[PAD.id].verdict.backed


def test_the_window_waits_for_enough_witnesses() -> None:
    swarm = Swarm(witnesses=2)
    swarm.call(0, "open", PAD, "east")
    swarm.run_until(20)
    swarm.call(1, "open", PAD, "east")
    swarm.run_until(21.9)
    assert swarm.list_results() == 4 * [None]
    swarm.run_until(22.2)
    assert swarm.list_results() == 4 * ["east"]


def test_the_last_belief_survives_a_restart_and_waits_for_an_opening() -> None:
    swarm = Swarm()
    for agent in (1, 2, 3):
        swarm.call(agent, "believe", PAD, "north")
        swarm.call(agent, "believe", PAD, "west")
        swarm.restart_agent(agent)
    swarm.run_until(10)
    assert not swarm.sent
    swarm.call(0, "open", PAD, "east")
    swarm.run_until(10.2)
    assert swarm.list_results() == 4 * ["west"]


def test_a_caller_after_the_window_learns_that_it_is_late() -> None:
    swarm = Swarm(scripted=[3])
    swarm.call(0, "open", PAD, Point([30]))
    swarm.run_until(5)  # the window starts with the second witness
    swarm.call(1, "open", PAD, Point([20]))
    swarm.run_until(7.1)
    swarm.call(2, "open", PAD, Point([40]))
    swarm.run_until(8)
    assert [swarm.list_effects(agent, Late) for agent in range(3)] == [[], [], [Late(PAD)]]
    assert swarm.list_results() == 3 * [20]


def test_a_clear_choice_needs_neither_window_nor_collapse() -> None:
    swarm = Swarm(scripted=[3])
    swarm.open_slot(3 * [{"east": 0.6, "west": 0.4}])
    swarm.run_until(0.1)
    assert swarm.list_results() == 3 * ["east"]
    assert not swarm.list_effects(0, Collapse)


def test_a_double_opening_becomes_a_proof_and_counts_as_abstaining() -> None:
    swarm = Swarm(scripted=[3])
    swarm.inject_gossip(3, 0, swarm.sign_opening(3, Point([-1])))
    swarm.inject_gossip(3, 1, swarm.sign_opening(3, Point([-2])))
    swarm.run_until(1)
    swarm.open_slot(make_points(10, 20, 30))
    swarm.run_until(1.2)
    assert swarm.list_results() == 3 * [20]
    for agent in range(3):
        assert [effect.proof.author for effect in swarm.list_effects(agent, Excluded)] == [3]


@pytest.mark.parametrize(("is_heard", "wait"), [(False, 0), (True, 2.5)])
def test_an_absent_member_gets_no_window_until_it_is_heard(is_heard: bool, wait: float) -> None:
    swarm, second = Swarm(scripted=[3]), Slot("pad", 1)
    swarm.open_slot(make_points(10, 20, 30))
    swarm.run_until(2.515)  # the sections have just closed without agent 3
    if is_heard:  # through a relay
        for agent in range(3):
            vote = swarm.sign_item(3, Topic(Form.ATTEST, 1), EAST.digest)
            swarm.inject_gossip((agent + 1) % 3, agent, vote)
    swarm.run_until(10)
    swarm.open_slot(make_points(10, 20, 30), second)
    swarm.run_until(10 + wait - 0.1)
    assert swarm.list_results(second) == 3 * [None]
    swarm.run_until(10 + wait + 0.1)
    assert swarm.list_results(second) == 3 * [20]


def test_a_censoring_proposer_only_wastes_its_epoch() -> None:
    swarm, slot = Swarm(scripted=[3]), find_slot_proposed_by(3)
    swarm.open_slot(make_points(10, 20, 30), slot)
    for agent, lie in enumerate(make_points(0, 15, 99)):  # three medians spoil epoch 1
        swarm.inject_gossip(3, agent, swarm.sign_opening(3, lie, slot), slot=slot)
    swarm.run_until(0.2)
    without_0 = [swarm.sign_opening(a, Point([x]), slot) for a, x in {1: 20, 2: 30, 3: 99}.items()]
    body = encode_proposal(Listing.of_section(without_0))
    proposal = swarm.sign_item(3, Topic(Form.PROPOSAL, 2), body, slot)
    swarm.inject_gossip(3, 0, proposal, wrap_exhibit(without_0[-1], 2), slot=slot)
    swarm.run_until(5)
    assert swarm.collect_sent(proposal.topic) == {proposal}
    assert swarm.list_results(slot) == 3 * [20]
    assert swarm.hosts[0].agent.certificates[slot.id].epoch == 3


def test_a_restarted_proposer_signs_no_second_proposal() -> None:
    swarm, slot = Swarm(scripted=[1, 2, 3]), find_slot_proposed_by(0)
    swarm.open_slot(["east"], slot)
    for others in ([1, 2], [1, 2, 3]):
        for agent in others:
            entry = swarm.sign_item(agent, Topic(Form.ENTER, 2), slot=slot)
            swarm.inject_gossip(agent, 0, swarm.sign_opening(agent, None, slot), entry, slot=slot)
        swarm.run_until(swarm.now + 3.1)
        swarm.restart_agent(0)
    assert len(swarm.collect_sent(Topic(Form.PROPOSAL, 2))) == 1


def test_commits_count_as_soon_as_a_lock_brings_their_value() -> None:
    swarm = Swarm(scripted=[1, 2, 3])
    swarm.open_slot(["west"])
    swarm.inject_gossip(1, 0, *swarm.sign_certificate([1, 2, 3], Topic(Form.COMMIT, 1), EAST).votes)
    assert swarm.list_results() == [None]
    lock = swarm.sign_certificate([1, 2, 3], Topic(Form.ATTEST, 1), EAST)
    swarm.inject_gossip(1, 0, certificate=lock.encoded)
    assert swarm.list_results() == ["east"]


def test_each_side_of_a_partition_learns_whether_its_provisional_value_stood() -> None:
    swarm = Swarm()
    swarm.island = {0, 1}
    swarm.open_slot(["east", "east", *2 * [{"east": 0.4, "west": 0.6}]])
    swarm.run_until(1)
    for agent in (0, 2):
        swarm.call(agent, "request_provisional", PAD)
    swarm.run_until(1.1)
    sides = swarm.list_effects(0, Provisional) + swarm.list_effects(2, Provisional)
    assert [(side.verdict.result, side.witnesses) for side in sides] == [("east", 2), ("west", 2)]
    assert swarm.list_results() == 4 * [None]
    swarm.island = set()
    swarm.run_until(5)
    assert swarm.list_results() == 4 * ["east"]
    stood = [swarm.list_effects(agent, Finalised)[0].stood for agent in range(4)]
    assert stood == [True, None, False, None]


@pytest.mark.parametrize("team", [(6,), (5, 6), (3, 4, 5, 6)])
def test_a_team_decides_its_resources_alone(team: tuple[int, ...]) -> None:
    swarm = Swarm(7, teams=[Team(prefix="pa", agents=team)], witnesses=3)
    with pytest.raises(InvalidInput, match="team without agent 0"):
        swarm.call(0, "open", PAD, "west")
    swarm.inject_gossip(0, 6, swarm.sign_opening(0, "west"))
    assert swarm.hosts[6].agent.refused == 1
    for agent in team:
        swarm.call(agent, "open", PAD, "east")
    swarm.run_until(1)
    assert swarm.list_results() == ["east" if agent in team else None for agent in range(7)]
