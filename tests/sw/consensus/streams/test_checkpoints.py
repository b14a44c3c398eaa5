"""A stream keeps one track through outages, lies and slow acquisitions."""

import dataclasses
import itertools

import pytest

from tmesh.consensus.seam import Send
from tmesh.consensus.sections import Collapse
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import Acquired, StreamName, tracker
from tmesh.consensus.streams.items import Opening
from tmesh.consensus.streams.message import TickMessage
from tmesh.consensus.streams.pool import find_first_proposer
from tmesh.consensus.streams.tracker import RENDEZVOUS
from tmesh.simulation.adversaries.stream_liars import STREAM_LIARS, StreamLiar

from .harness import WHERE, CheapKeys, make_genesis
from .oracle import split_opening, split_proposal
from .test_ticks import measure_bytes
from .toy_filter import ToyValue, TrackingSwarm, treat_points_as_trails


@pytest.fixture(autouse=True)
def toy_filter():
    with treat_points_as_trails():
        yield


class Swarm(TrackingSwarm):
    """Keeps (agent, effect) of all its runs."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.effects = []

    def _act(self, computer, effects):
        self.effects += [(computer.signer.author, effect) for effect in effects]
        super()._act(computer, effects)

    def select(self, kind, agent=None):
        return [e for a, e in self.effects if type(e) is kind and agent in (None, a)]

    def count_acquisitions(self):
        return len({notice.number for notice in self.select(Acquired)})

    def count_fetches(self):
        return sum(send.message[0] == 2 for send in self.select(Send))


def check_chain(certificates):
    """Check that each tick starts from the last checkpoint before it, and return their number."""
    for earlier, later in itertools.pairwise(c.verdict for c in certificates):
        assert later.start == (earlier.checkpoint or earlier.start) != b""
    return sum(bool(certificate.verdict.checkpoint) for certificate in certificates)


def state(checkpoint, flag=0):
    return b"\0" + checkpoint.to_bytes(8) + bytes([flag])


@pytest.mark.parametrize("size", [1, 2, 4, 7])
def test_a_swarm_acquires_once_and_then_tracks_without_any_fetch(size):
    swarm = Swarm(size).launch().run(3.05)
    for agent in range(size):
        assert len(swarm.list_certificates(agent)) == len(swarm.select(Collapse, agent)) == 30
        assert check_chain(swarm.list_certificates(agent)) >= 6
        assert swarm.select(Acquired, agent) == [Acquired(WHERE, 1)]
    assert not swarm.count_fetches()


def test_relays_fetch_each_checkpoint_and_cost_no_tick():
    swarm = Swarm(7, links=[(a, a + 1) for a in range(6)])
    swarm.links.delay = swarm.links.jitter = 0.001
    swarm.boot(2), swarm.boot(3)
    swarm.launch([0, 1, 4, 5, 6]).run(1.05).run(2)
    assert swarm.find_certified_share([0, 6]) == 1
    assert check_chain(swarm.list_certificates(6)) >= 3
    assert swarm.count_fetches()


def test_the_track_outlives_every_process_if_they_restart_in_turn():
    swarm = Swarm(4).launch().run(1.05)
    for agent in range(4):
        swarm.boot(agent)
        swarm.launch([agent]).run(1.5)
        assert all(estimate.verdict.start for _, estimate in swarm.estimates[agent])
        assert swarm.list_certificates(agent)
    assert swarm.count_acquisitions() == 1


def test_a_restarted_agent_asks_only_enough_neighbours_to_reach_an_honest_one():
    swarm = Swarm(7).launch().run(0.15)
    swarm.boot(0)
    assert swarm.run(0.1).count_fetches() == 3 + 3


def test_a_swarm_that_restarts_as_a_whole_acquires_again_and_says_so():
    swarm = Swarm(4).launch().run(0.55)
    for agent in range(4):
        swarm.boot(agent)
    assert [notice.number for notice in swarm.launch().run(1).select(Acquired, 0)] == [1, 12]


def test_estimates_without_a_quorum_follow_a_private_checkpoint_that_is_never_certified():
    swarm = Swarm(4).launch().run(1.35)
    shared = swarm.list_certificates(0)[-1].verdict.start
    swarm.links.apart = {0, 1}
    swarm.run(3)
    for agent in range(4):
        assert check_chain([estimate for _, estimate in swarm.estimates[agent]]) >= 5
    swarm.links.apart = set()
    certificates = swarm.run(1).list_certificates(0)
    assert certificates[0].verdict.start == shared
    assert check_chain(certificates) >= 2
    swarm.links.apart, last = {0, 1}, certificates[-1].verdict
    assert swarm.run(0.2).estimates[0][0][1].verdict.start == (last.checkpoint or last.start)


def make_liar(statement=None, ending=None):
    """Make a liar that replaces the statements of its openings, or the ends of its proposals."""

    class Liar(StreamLiar):
        def forge(self, to, item):
            if item.form == Form.OPENING and statement:
                checkpoint, report = split_opening(item.body)
                return item.body[:16] + statement(checkpoint) + report
            if item.form == Form.PROPOSAL and ending is not None:
                return b"".join(split_proposal(item.body)[0]) + ending
            return item.body

    return Liar


LIARS = STREAM_LIARS | {
    "proposes a reset": make_liar(ending=b""),
    "proposes the first checkpoint": make_liar(ending=(1).to_bytes(8)),
    "proposes an invented checkpoint": make_liar(ending=(3).to_bytes(8)),
    "states none": make_liar(lambda _: b""),
    "states an invented one": make_liar(lambda _: state(1 << 40)),
}


@pytest.mark.slow_cases(lie=["mute", "selective", "states none"])
@pytest.mark.parametrize("lie", LIARS)
def test_two_liars_neither_reset_nor_roll_back_nor_stall_the_track(lie):
    swarm = Swarm(liars=dict.fromkeys((2, 5), LIARS[lie])).launch().run(2.58)
    honest_turns = {tick for tick in range(1, 25) if tick % 7 not in (2, 5)}
    for agent in swarm.honest:
        certificates = swarm.list_certificates(agent)
        assert {certificate.number for certificate in certificates} >= honest_turns
        assert check_chain(certificates) >= 4


def offer(swarm, certificate, number=1, *, is_announced=True):
    """Let agent 3 give agent 0 a certificate as a checkpoint. Tell whether agent 0 then has it."""
    if is_announced:
        swarm.send_items(3, 0, 9, [swarm.sign_opening(3, 9, report=state(number))])
    request = b"\2" + WHERE.id + number.to_bytes(8)
    swarm.deliver(3, 0, request + certificate)
    return bool(swarm.computers[0].agent.receive(request, 1, swarm.now))


def test_only_a_genuine_checkpoint_of_this_stream_and_these_members_is_taken():
    there = StreamName.of("there", 10)
    swarm = Swarm(4).launch().launch(stream=there).run(0.75)
    real, plain, *later = swarm.list_certificates(0)
    successor = Swarm(genesis=make_genesis(4, previous=swarm.genesis.id), generation=1)
    [foreign] = successor.launch().run(0.15).list_certificates(0)
    other = next(certificate.verdict for certificate in later if certificate.verdict.checkpoint)
    fewer = {"signers": real.signers & real.signers - 1, "signatures": real.signatures[64:]}
    false = [
        (plain, 2),
        (real, 2),
        (foreign, 1),
        (dataclasses.replace(foreign, generation=0), 1),
        (swarm.list_certificates(0, there)[0], 1),
        (dataclasses.replace(real, verdict=other), 1),
        (dataclasses.replace(real, **fewer), 1),
    ]
    agent = swarm.boot(0)
    swarm.start(0, WHERE)
    assert not offer(swarm, real.encoded, is_announced=False)
    assert not any(offer(swarm, certificate.encoded, number) for certificate, number in false)
    assert not offer(swarm, bytes(4_000_000))
    assert agent.refused == len(false) + 1
    assert offer(swarm, real.encoded)


def test_a_value_without_its_signatures_is_not_parsed(monkeypatch):
    swarm = Swarm(4).launch().run(0.15)
    false = dataclasses.replace(swarm.list_certificates(0)[0], microseconds=7)
    agent = swarm.boot(0)
    monkeypatch.setattr(ToyValue, "decode", None)
    assert (offer(swarm, false.encoded), agent.refused) == (False, 1)


def test_a_neighbour_pays_for_the_certificates_that_it_sends_and_asks_for():
    swarm = Swarm(4).launch().run(0.15)
    [real], request = swarm.list_certificates(0), b"\2" + WHERE.id + (1).to_bytes(8)
    replies = [swarm.computers[1].agent.receive(request, 3, swarm.now) for _ in range(4000)]
    assert 0 < sum(len(send.message) for sends in replies for send in sends) < 1e6
    swarm.boot(0)
    offer(swarm, bytes(800_000))
    checks = CheapKeys.checks
    assert not offer(swarm, real.encoded)
    assert CheapKeys.checks == checks
    assert swarm.launch([0]).run(0.15).estimates[0][0][1].verdict.start  # from the others


@pytest.mark.parametrize("statement", [state(0), state(1, flag=2), state(1)[:-1]])
def test_a_malformed_statement_is_refused(statement):
    swarm = Swarm(4).launch().run(0.15)
    swarm.send_items(3, 0, 2, [swarm.sign_opening(3, 2, report=statement)])
    assert swarm.computers[0].agent.refused == 1


def test_memory_stays_flat_among_checkpoints_and_invented_ones():
    swarm, sizes = TrackingSwarm(4).launch(range(3)).run(5), []
    for step in range(8):
        for number in range(1000 * step, 1000 * step + 50):
            stream = StreamName.of(str(number), 10)
            item = swarm.sign_opening(3, 9, stream=stream, report=state(1 + number) + bytes(1000))
            swarm.deliver(3, 0, TickMessage(stream, 9, items=(item,)).encode())
        sizes.append(measure_bytes(swarm.run(2).computers[0].agent))
    assert max(sizes) < 1.1 * min(sizes)


@pytest.mark.parametrize("size", [1, 4])
@pytest.mark.parametrize("seconds", [0.25, 1.23, 6.17])
def test_a_slow_acquisition_runs_once_and_its_caller_gets_the_certificate(size, seconds):
    swarm = Swarm(size)
    swarm.search_seconds = [seconds * share for share in (1, 0.8, 0.9, 1)]
    swarm.launch().run(seconds + 1.5)
    for agent in range(size):
        first, *later = swarm.list_certificates(agent)
        assert (first.number, first.verdict.start) == (1, b"")
        assert check_chain([first, *later]) >= 3
        assert len(later) >= 12
        assert sum(not job.checkpoint for job in swarm.select(Collapse, agent)) == 1


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_unequal_slow_devices_meet_in_one_acquisition_despite_a_liar(seed):
    """Late starts and failed acquisitions put the devices out of step, and each vote is needed."""
    swarm = Swarm(4, liars={seed % 4: STREAM_LIARS["selective"]}, seed=seed)
    swarm.search_seconds = [swarm.rng.uniform(0.1, 3) for _ in range(4)]
    swarm.observable_from = 5
    for agent in range(4):
        swarm.launch([agent]).run(swarm.rng.random())
    while not swarm.run(1).count_acquisitions():
        assert swarm.now < 40
    swarm.run(4 * max(swarm.search_seconds)).run(2)
    assert all(check_chain(swarm.list_certificates(agent)) >= 3 for agent in swarm.honest)


def test_liars_cannot_be_the_proposers_of_every_rendezvous():
    for size in range(1, 130):
        proposers = {find_first_proposer(RENDEZVOUS * step, size) for step in range(size**2)}
        assert len(proposers) > (size - 1) // 3, size


def test_a_caller_waits_only_eight_periods_for_a_long_lived_tick():
    swarm = Swarm(4).launch().run(0.408)  # the openings have arrived
    swarm.links.apart = {0, 1}
    settled = swarm.run(30).settled[0]
    assert len(settled) == len({(e.number, e.count) for _, e, _ in settled}) > 290
    assert max(now - estimate.opened for now, estimate, _ in settled) == pytest.approx(
        0.8, abs=0.02
    )


@pytest.mark.slow_cases(seconds=[0])
@pytest.mark.parametrize(("size", "liars"), [(1, {}), (4, {}), (4, {3: LIARS["mute"]})])
@pytest.mark.parametrize("seconds", [0, 1.23])
@pytest.mark.parametrize("wins", [False, True])
def test_a_slow_challenge_runs_once_and_tracking_goes_on_from_it(size, liars, seconds, wins):
    swarm = Swarm(size, liars=liars)
    swarm.is_doubtful, swarm.challenge_wins, swarm.search_seconds = True, wins, 4 * [seconds]
    swarm.launch().run(6)
    assert sum(map(swarm.is_search, swarm.select(Collapse, 0))) == 2  # with the first map
    assert swarm.count_acquisitions() == 1 + wins
    assert check_chain(swarm.run(2).list_certificates(0)) >= 3


def test_openings_with_the_audit_flag_of_release_0_5_count_like_any_other(monkeypatch):
    class Flagged(Opening):
        def __new__(cls, *fields):
            return Opening(*fields, True)

    plain = Swarm(4).launch().run(1.25)
    monkeypatch.setattr(tracker, "Opening", Flagged)
    old = Swarm(4).launch().run(1.25)
    assert (list_flags(plain), list_flags(old)) == ({0}, {1})
    assert old.list_certificates(0) == plain.list_certificates(0)
    assert check_chain(old.list_certificates(0)) >= 3


def list_flags(swarm):
    """Return the last bytes of all statements that were sent."""
    messages = [TickMessage.decode(send.message) for send in swarm.select(Send)]
    bodies = [item.body for each in messages for item in each.items if item.form == Form.OPENING]
    return {body[25] for body in bodies if body[16:17] == b"\0"}
