"""Streams in simulated time keep their pace and their deadlines, also among faults."""

import dataclasses
import gc
import itertools
import sys
from collections import Counter

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.consensus.sections import Collapse
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import StreamName, TickCertificate
from tmesh.consensus.streams.pool import find_first_proposer
from tmesh.simulation.adversaries.stream_liars import STREAM_LIARS
from tmesh.support.errors import InvalidCertificate, InvalidInput

from .harness import WHERE, Swarm, make_genesis

#: The longest delay of a link.
DELAY = 0.006

LINE = [(agent, agent + 1) for agent in range(3)]


def test_an_estimate_takes_two_delays_and_a_certificate_four_at_ten_hertz():
    swarm = Swarm().launch().run(0.35).run(2)
    for agent in range(7):
        assert len(swarm.settled[agent]) == 20
        assert all(now - e.opened <= 2 * DELAY for now, e in swarm.estimates[agent])
        for now, estimate, certificate in swarm.settled[agent]:
            assert now - estimate.opened <= 4 * DELAY
            assert certificate.value[0] == estimate.value[0] == 3  # the median of 0 to 6
            assert now - 0.15 < certificate.time == pytest.approx(certificate.value[1], abs=1e-6)


@pytest.mark.slow_cases(delay=[0.001, 0.008])
@pytest.mark.parametrize("delay", [0.001, 0.008, 0.014])
@pytest.mark.parametrize("liars", [{}, dict.fromkeys((2, 5), STREAM_LIARS["selective"])])
def test_a_timely_network_holds_the_rate(delay, liars):
    swarm = Swarm(liars=liars)
    swarm.links.delay = delay
    (_, first), *_, (_, last) = swarm.launch().run(0.35).run(3).estimates[0]
    assert 9.94 < (last.number - first.number) / (last.opened - first.opened) <= 10


def test_late_timers_do_not_add_up():
    agent, now = Swarm(1).launch().computers[0].agent, 0
    while agent.trackers[WHERE.id].tick < 50:
        effects = agent.expire(now := agent.deadline + 0.003)
        for job in (effect for effect in effects if isinstance(effect, Collapse)):
            agent.computed(job.token, tmesh.fuse([tmesh.Point([0])]).verdict, now)
    assert 5 < now < 5.01


def test_early_agents_fall_back_to_the_others():
    swarm = Swarm().launch([0]).run(0.025).launch([1]).run(0.025).launch(range(2, 7)).run(0.3)
    for seconds, limit in [(0, 0.1 / 6 + DELAY), (6, 2 * DELAY)]:
        estimates = swarm.run(seconds).run(1).estimates
        assert all(now - e.opened < limit for agent in (0, 1) for now, e in estimates[agent])
        assert swarm.find_certified_share() == 1


def test_a_lossless_full_mesh_carries_each_item_once_over_each_link():
    swarm = Swarm().launch().run(0.35)
    swarm.tape = []
    swarm.run(2.8)
    items = Counter((to, m.tick, item) for _, to, m in swarm.tape for item in m.items or [None])
    forms = Counter(item.form for *_, item in items)
    assert set(items.values()) == {1}
    assert forms[Form.OPENING] == forms[Form.ATTEST] == 28 * 7 * 6
    assert forms[Form.PROPOSAL] == pytest.approx(2 * 28 * 6, abs=18)  # a receipt for each proposal


def test_two_dead_members_cost_one_slow_tick():
    swarm = Swarm().launch().run(0.35)
    swarm.kill(0)
    swarm.kill(4)
    latencies = [now - e.opened for now, e, c in swarm.run(2).settled[1] if c]
    assert len(latencies) == 20
    assert latencies[0] > 0.1 / 3 > 4 * DELAY > max(latencies[1:])


def test_repairs_certify_nearly_all_ticks_at_a_fifth_of_loss():
    swarm = Swarm().launch()
    swarm.links.loss = 0.2
    assert swarm.run(5).find_certified_share() > 0.95
    assert len(swarm.settled[0]) > 45


@pytest.mark.parametrize("kind", STREAM_LIARS)
def test_two_liars_spoil_only_their_own_ticks(kind):
    swarm = Swarm(liars=dict.fromkeys((2, 5), STREAM_LIARS[kind])).launch().run(1.35)
    honest_turns = {tick for tick in range(1, 14) if tick % 7 not in (2, 5)}
    for agent in swarm.honest:
        assert {
            certificate.number for certificate in swarm.list_certificates(agent)
        } >= honest_turns


def test_members_that_started_no_stream_relay_it_and_sign_nothing():
    swarm = Swarm(7, links=[(a, a + 1) for a in range(6)])
    swarm.links.delay, swarm.links.jitter, swarm.links.loss = 0.001, 0.001, 0.02
    relays = [swarm.boot(2), swarm.boot(3)]
    swarm.launch([0, 1, 4, 5, 6]).run(1).run(2)
    assert len(swarm.list_certificates(0)) > 15
    assert {c.signers for c in swarm.list_certificates(6)} == {0b1110011}
    assert not any(swarm.computers[relay.me].bounds for relay in relays)


def test_a_side_without_a_quorum_gets_fresh_estimates_of_its_own_and_then_rejoins():
    swarm = Swarm().launch().run(0.35)
    swarm.links.apart = {0, 1, 2}
    swarm.run(1).run(1)
    for agent, median, witnesses in [(0, 1, 3), (6, 4, 4)]:
        assert len(swarm.estimates[agent]) == 10
        assert len({estimate.number for _, estimate in swarm.estimates[agent]}) == 1
        for now, estimate, certificate in swarm.settled[agent]:
            assert (estimate.value[0], estimate.witnesses, certificate) == (median, witnesses, None)
            assert estimate.count > 0
            assert not estimate.backed
            assert now - estimate.time < 0.25
    swarm.links.apart = set()
    assert swarm.run(0.5).run(1).find_certified_share() == 1


def test_an_estimate_says_how_far_its_witnesses_lie_apart():
    swarm = Swarm(4)
    swarm.measure = lambda agent: tmesh.Point([3 * agent])
    [(_, estimate)] = swarm.launch().run(0.15).estimates[0]
    assert estimate.spread == tmesh.fuse(list(map(swarm.measure, range(4))), faults=1).spread != ()


def test_old_evidence_abstains():
    swarm = Swarm(4).launch(range(3))
    swarm.boot(3)
    swarm.start(3, WHERE)
    swarm.update(3, WHERE, tmesh.Point([3, 0]), max_age=0.45)
    witnesses = [estimate.witnesses for _, estimate in swarm.run(0.85).estimates[0]]
    assert witnesses == [4, 4, 4, 4, 3, 3, 3, 3]


def test_a_restarted_agent_skips_the_ticks_that_it_may_have_signed():
    swarm = Swarm(4).launch().run(1.25)
    assert swarm.computers[0].bounds == {WHERE.id: 20}  # one write in ten ticks
    swarm.boot(0)
    swarm.launch([0]).run(1.5)
    first = swarm.estimates[0][0][1]
    assert (first.number, first.witnesses) == (21, 4)
    assert [c.number for c in swarm.list_certificates(1)] == list(range(13, 28))
    assert all(c.number > 20 for c in swarm.list_certificates(1) if c.signers & 1)
    assert swarm.list_certificates(0)[-1].number == 27


def test_a_stream_that_starts_again_in_one_life_loses_no_tick():
    swarm = Swarm(4).launch().run(0.25)
    swarm.computers[0].agent.stop(WHERE)
    swarm.launch([0]).run(0.5)
    assert [c.number for c in swarm.list_certificates(0)] == [3, 4, 5, 6, 7]


def test_slow_devices_take_the_same_ticks_and_queue_none():
    swarm = Swarm(4)
    for computer, seconds in zip(swarm.computers, (0.02, 0.13, 0.22, 0.27), strict=True):
        computer.collapse_seconds = seconds
    swarm.launch().run(2).run(4)
    assert len(swarm.estimates[0]) == 40
    assert all(now - estimate.opened < 0.3 for now, estimate in swarm.estimates[3])
    numbers = [certificate.number for certificate in swarm.list_certificates(0)]
    assert len(numbers) == 10
    assert all(number % 4 == 0 for number in numbers)


@pytest.mark.parametrize("size", [1, 2, 4, 7, 16])
@pytest.mark.parametrize("stride", [1, 2, 4, 8])
def test_each_stride_gives_each_proposer_a_fair_share(size, stride):
    turns = Counter(find_first_proposer(stride * step, size) for step in range(8 * size**2))
    assert turns == dict.fromkeys(range(size), 8 * size)


CORNERS = {"a": [1, 0, 0], "b": [0, 2, 0], "c": [0, 0, 3], "d": [4, 4, 1]}
TURN = Rotation.from_euler("z", 30, degrees=True)
KINDS = {
    "choice": (lambda a: "west" if a == 3 else "east", lambda value: value == "east"),
    "direction": (lambda a: tmesh.Direction([0, 1, 0]), lambda value: value[1] > 0.999),
    "attitude": (lambda a: tmesh.Attitude(TURN), lambda v: v.approx_equal(TURN, atol=1e-3)),
    "frames": (
        lambda a: tmesh.Frames({b: Rotation.identity() for b in range(4) if b != a}),
        lambda value: max(value[a].magnitude() for a in range(4)) < 1e-3,
    ),
    "map": (
        lambda a: tmesh.Sightings({k: np.subtract(p, [a, 0, 0]) for k, p in CORNERS.items()}),
        lambda value: np.allclose(value.poses[3].translation, [3, 0, 0], atol=0.01),
    ),
}


@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_is_certified_across_relays_with_real_signatures(kind):
    swarm = Swarm(genesis=make_genesis(4, LINE, is_real=True))
    swarm.measure, is_right = KINDS[kind]
    certificate = swarm.launch().run(0.3).list_certificates(3)[-1]
    assert certificate.verdict.kind == kind
    assert is_right(certificate.value)
    assert TickCertificate.decode(certificate.encoded) == certificate
    certificate.verify([swarm.genesis])


def test_a_certificate_fails_with_any_field_changed():
    swarm = Swarm(genesis=make_genesis(4, is_real=True)).launch().run(0.25)
    other, real = swarm.list_certificates(0)
    successor = make_genesis(4, previous=swarm.genesis.id, is_real=True)
    changes = {
        "stream": [StreamName.of("there", 10), StreamName.of("where", 11)],
        "generation": [1, 2],
        "number": [other.number],
        "microseconds": [real.microseconds + 1],
        "verdict": [other.verdict],
        "signers": [real.signers << 4],
    }
    false = [dataclasses.replace(real, **{key: new}) for key in changes for new in changes[key]]
    fewer = real.signers & real.signers - 1
    false.append(dataclasses.replace(real, signers=fewer, signatures=real.signatures[64:]))
    real.verify([swarm.genesis, successor])
    for certificate in false:
        with pytest.raises(InvalidCertificate):
            certificate.verify([swarm.genesis, successor])
    with pytest.raises(InvalidCertificate, match="not canonical"):
        TickCertificate.decode(real.encoded.replace(b"\x45where", b"\x58\x05where"))


def test_a_team_runs_its_stream_alone_beside_another():
    genesis = make_genesis(4, teams=[{"prefix": "crane", "agents": [1, 3]}])
    swarm, crane = Swarm(genesis=genesis), StreamName.of("crane hook", 5)
    swarm.launch().launch([1, 3], crane).run(1.05)
    assert len(swarm.list_certificates(1)) == 10
    assert [c.signers for c in swarm.list_certificates(1, crane)] == 5 * [0b1010]
    with pytest.raises(InvalidInput, match="of a team without agent 0"):
        swarm.start(0, crane)


def measure_bytes(agent):
    """Add up the sizes of all objects that an agent holds, apart from its genesis and code."""
    seen, waiting, total = {id(agent.genesis)}, [agent], 0
    while waiting:
        if id(held := waiting.pop()) not in seen and not isinstance(held, type | type(len)):
            seen.add(id(held))
            total += sys.getsizeof(held)
            waiting += [] if hasattr(held, "__code__") else gc.get_referents(held)
    return total


@pytest.mark.slow
@pytest.mark.parametrize("ticks", [200, pytest.param(100_000, marks=pytest.mark.long)])
def test_memory_and_disk_stay_flat(ticks):
    swarm = Swarm(4, liars={3: STREAM_LIARS["equivocate"]}).launch().run(2)
    swarm.links.loss, computer, sizes = 0.05, swarm.computers[0], []
    for _ in itertools.takewhile(lambda _: swarm.estimates[0][-1][1].number < ticks, range(ticks)):
        swarm.run(min(ticks / 100, 20))
        sizes.append(measure_bytes(computer.agent))
    assert max(sizes) < 1.3 * min(sizes) < 200_000
    assert len(computer.bounds) == 1
