"""No replay gives a caller an old certificate, or an old estimate that says it is fresh."""

import pytest

from tmesh.consensus.sections.items import Form
from tmesh.fusion import Point

from .harness import WHERE, Swarm, make_genesis

OLD, NEW = 1, 99


def record_absence(size=4, absence="off", victims=(0,), seconds=4):
    """Tape the swarm while the victims are away. The value changes from `OLD` to `NEW` at 3 s."""
    swarm = Swarm(size)
    swarm.measure = lambda agent: Point([OLD if swarm.now < 3 else NEW])
    swarm.tape = []
    swarm.launch([a for a in range(size) if absence != "off" or a not in victims]).run(0.45)
    for victim in victims:
        if absence == "killed":
            swarm.kill(victim)
        elif absence == "paused":
            swarm.freeze(victim, seconds)
    swarm.links.apart = set() if absence == "paused" else set(victims)
    return swarm.run(seconds)


def list_trusted(swarm, agent):
    """List the values that an agent has handed out as certified or fresh."""
    estimates = [estimate for _, estimate in swarm.estimates[agent] if estimate.fresh]
    return [result.value[0] for result in estimates + swarm.list_certificates(agent)]


@pytest.mark.parametrize("absence", ["off", "killed", "cut off", "paused"])
def test_a_robot_that_returns_trusts_no_replayed_tick_and_then_the_current_ones(absence):
    swarm = record_absence(absence=absence).launch([0])
    for tick in (13, 14, 15):
        swarm.call_at(
            swarm.now + (tick - 13) / 10,
            lambda tick=tick: swarm.send_items(3, 0, tick, 2 * swarm.list_taped(tick)),
        )
    swarm.call_at(swarm.now + 0.3, swarm.links.apart.clear)
    swarm.run(1)
    if absence != "paused":
        assert OLD in [estimate.value[0] for _, estimate in swarm.estimates[0]]
    assert set(list_trusted(swarm, 0)) == {NEW}
    assert len(swarm.list_certificates(0)) >= 5


@pytest.mark.parametrize(("size", "victims", "liars"), [(4, [0], [3]), (7, [0, 1], [3, 4])])
def test_a_lying_proposer_cannot_put_new_openings_under_an_old_value(size, victims, liars):
    """The victims are honest, and sign receipts for each other."""
    swarm, tick = record_absence(size, victims=victims), 3  # agent 3 is the proposer
    openings, votes = swarm.list_taped(tick, Form.OPENING), swarm.list_taped(tick, Form.ATTEST)
    for victim in victims:  # an abstention leaves the value as it was
        swarm.boot(victim)
        swarm.start(victim, WHERE)
        swarm.send_items(3, victim, tick, 2 * openings)
    openings = swarm.run(0.04).list_taped(tick, Form.OPENING) + [
        swarm.sign_opening(victim, tick) for victim in victims
    ]
    proposals = [swarm.sign_proposal(liar, tick, set(openings)) for liar in liars]
    for victim in victims:
        swarm.send_items(3, victim, tick, openings + proposals + votes)
    swarm.run(1)
    assert (
        swarm.computers[0].agent.relays[WHERE.id].pools[tick].attestations[0].body == votes[0].body
    )
    assert not any(list_trusted(swarm, victim) for victim in victims)


def test_receipts_of_the_current_tick_do_not_vouch_for_a_replayed_one_before_it():
    swarm = record_absence().launch([0])
    swarm.links.apart = set()
    swarm.computers[0].collapse_seconds = 0.07  # the old value comes after the receipts
    swarm.send_items(3, 0, 13, 2 * swarm.list_taped(13))
    assert set(list_trusted(swarm.run(1), 0)) == {NEW}


def test_a_member_that_feeds_ticks_ever_later_gains_at_most_a_second():
    swarm = record_absence(absence="cut off", seconds=0)
    swarm.measure = lambda agent: Point([swarm.now])
    for tick in range(5, 30):  # no tick stands still
        swarm.call_at(
            0.55 + 0.18 * (tick - 5),
            lambda tick=tick: swarm.send_items(3, 0, tick, swarm.list_taped(tick)),
        )
    settled = swarm.run(5).settled[0]
    assert max(now - estimate.time for now, estimate, _ in settled if not estimate.count) > 1.5
    assert all(now - certificate.time < 1 for now, _, certificate in settled if certificate)
    assert all(now - estimate.time < 1 for now, estimate, _ in settled if estimate.fresh)


def test_the_openings_and_receipts_of_an_earlier_life_prove_nothing():
    swarm = Swarm(4)
    swarm.tape = []
    swarm.launch().run(0.95)
    swarm.links.apart = {0}
    swarm.run(3).boot(0)
    swarm.measure = lambda agent: Point([NEW])
    swarm.launch([0])
    for tick in range(1, 14):
        swarm.send_items(3, 0, tick, 2 * swarm.list_taped(tick))
    assert swarm.run(1).estimates[0]
    assert not list_trusted(swarm, 0)


def test_an_own_opening_of_an_earlier_life_is_no_evidence():
    swarm = Swarm(4).launch([0]).run(0.15)
    swarm.boot(0)
    swarm.send_items(3, 0, 50, [swarm.sign_opening(author, 50) for author in (0, 3)])
    [(_, estimate)] = swarm.launch([0]).run(0.15).estimates[0]
    assert (estimate.number, estimate.witnesses) == (11, 1)


def test_the_ticks_of_earlier_members_count_for_nothing():
    before = record_absence()
    swarm = Swarm(genesis=make_genesis(4, previous=before.genesis.id), generation=1).launch([0])
    swarm.send_items(3, 0, 13, 2 * before.list_taped(13))
    assert {(e.number, e.witnesses) for _, e in swarm.run(0.5).estimates[0]} == {(1, 1)}
    assert not list_trusted(swarm, 0)


def test_a_robot_that_pauses_within_a_tick_does_not_trust_it_afterwards():
    swarm = Swarm(4).launch().run(0.45)
    swarm.computers[0].collapse_seconds = 0.03
    swarm.run(0.07).freeze(0, 1)
    _, estimate, certificate = swarm.run(1.5).settled[0][0]
    assert (estimate.number, estimate.fresh, certificate) == (5, False, None)


def test_estimates_are_fresh_from_the_second_tick_on_until_the_quorum_is_lost():
    swarm = Swarm().launch().run(2.05)
    assert [estimate.fresh for _, estimate in swarm.estimates[0]] == [False] + 19 * [True]
    assert len(swarm.list_certificates(0)) == 20
    swarm.links.apart = {0, 1, 2}
    assert [estimate.fresh for _, estimate in swarm.run(0.3).estimates[0]] == 3 * [False]


def test_a_robot_that_is_too_late_for_every_section_still_gets_certificates():
    swarm = Swarm(4)
    swarm.links.transmit = lambda source, target: [0.06 if source == 0 else 0.002]
    certificates = swarm.launch().run(1).run(4).list_certificates(0)
    assert {certificate.value[0] for certificate in certificates} == {2}  # the median of 1 to 3
    assert len(certificates) >= 28  # all but its own turns


@pytest.mark.parametrize("seconds", [0.3, 0.5, 0.7, 2])
def test_each_tick_is_certified_at_once_after_a_standstill(seconds):
    swarm = Swarm(4).launch(range(3)).run(1.05)
    swarm.links.apart = {0}
    swarm.run(seconds).links.apart = set()
    for rows in swarm.run(0.3).run(1).settled.values():
        assert [c is not None and now - e.opened < 0.06 for now, e, c in rows] == len(rows) * [True]
