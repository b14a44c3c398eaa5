"""Aggregate votes: the certificate, the ways round droppers, and the work that a forger causes."""

import hashlib
import math

import cbor2
import pytest

from tests.sw.consensus.wire.blst import verify_with_blst
from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import Form, Topic
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.notes import Aggregate, Quorum, Tally, decode_note
from tmesh.consensus.sections.proposal import draw_order
from tmesh.consensus.wire.bls import ORDER, derive_secret
from tmesh.consensus.wire.vote_keys import VoteKey, VoteKeys, load_bls
from tmesh.simulation.adversaries.colluders import BlackHole, Collusion
from tmesh.support.errors import InvalidCertificate, InvalidInput

from .harness import PAD, STAND_IN, Host, Swarm, make_keys
from .schedules import Schedule, run_schedules, swap_signatures
from .trees import EAST, TreeRun

BLS = load_bls()
ATTEST, COMMIT = Topic(Form.ATTEST, 1), Topic(Form.COMMIT, 1)


def list_roots(size):
    return draw_order(PAD.id, (1 << size) - 1)[::-1]


def link_ring(agents):
    return sorted(
        tuple(sorted(pair)) for pair in zip(agents, [*agents[1:], agents[0]], strict=True)
    )


def check_with_blst(certificate, genesis):
    """Verify as docs/formats.md says, from the bytes alone."""

    def sha256(data):
        return hashlib.sha256(data).digest()

    _, resource, number, form, epoch, value, mask, signature = cbor2.loads(certificate)
    entries, signers = cbor2.loads(genesis)[1], int.from_bytes(mask, "little")
    keys = [entry[32:80] for agent, entry in enumerate(entries) if signers >> agent & 1]
    slot_id = sha256(cbor2.dumps(["tmesh slot 1", resource, number]))
    item = slot_id + bytes([form]) + epoch.to_bytes(4) + sha256(sha256(b"tmesh value\0" + value))
    return verify_with_blst(keys, sha256(genesis) + b"tmesh item 1" + item, signature)


def test_a_ring_certifies_without_a_single_vote_on_any_link():
    swarm = Swarm(7, links=link_ring(range(7)), scheme=BLS)
    swarm.open_slot(7 * ["east"])
    swarm.run_until(1)
    assert swarm.list_results() == 7 * ["east"]
    assert not swarm.collect_sent(ATTEST) | swarm.collect_sent(COMMIT)
    encoded, genesis = swarm.hosts[0].agent.certificates[PAD.id].encoded, swarm.genesis.encoded
    SlotCertificate.decode(encoded).verify(Genesis.decode(genesis))
    assert check_with_blst(encoded, genesis)
    assert not check_with_blst(encoded.replace(b"east", b"west"), genesis)


@pytest.mark.slow
def test_a_certificate_of_a_thousand_agents_has_at_most_500_bytes():
    keys, _ = make_keys(1000, 0)
    secrets = [derive_secret(agent.to_bytes(32)) for agent in range(1000)]
    votes = VoteKeys([VoteKey(BLS.derive_key(secret), bytes(96)) for secret in secrets])
    genesis = Genesis(keys, 333, sections=SectionRules(aggregate=True), vote_keys=votes)
    # One signature under the summed secrets equals the sum of 667, and takes a millisecond.
    message = genesis.id + PAD.build_signed_bytes(2, 1, hashlib.sha256(EAST.digest).digest())
    signature = BLS.sign(sum(secrets[333:]) % ORDER, message)
    certificate = SlotCertificate(PAD, COMMIT, EAST, (1 << 1000) - (1 << 333), signature)
    certificate.verify(genesis)
    assert check_with_blst(certificate.encoded, genesis.encoded)
    assert len(certificate.encoded) < len(certificate.to_labelled(genesis).encoded) <= 500


def test_a_certificate_counts_only_in_the_form_that_the_genesis_names():
    single, summed = Swarm(), Swarm(scheme=STAND_IN)
    for signing, judging in ((single, summed), (summed, single)):
        certificate = signing.sign_certificate([0, 1, 2], COMMIT, EAST)
        certificate.verify(signing.genesis)
        with pytest.raises(InvalidCertificate):
            certificate.verify(judging.genesis)
        with pytest.raises(InvalidCertificate):
            certificate.to_labelled(judging.genesis).verify(judging.genesis.keys)
    with pytest.raises(InvalidCertificate, match="2 signatures, not 3"):
        summed.sign_certificate([0, 1], COMMIT, EAST).verify(summed.genesis)
    with pytest.raises(InvalidInput, match="proof does not hold"):
        Genesis.decode(summed.genesis.encoded)  # no reader accepts the stand-in's keys
    with pytest.raises(InvalidInput, match="vote_keys"):
        Genesis(single.genesis.keys, 1, sections=SectionRules(aggregate=True))


def make_ring_with_black_hole(place):
    """Return seven agents in the order of their roots. One is mute, so all other votes count."""
    *ring, mute = list_roots(7)
    swarm = Swarm(7, links=link_ring(ring), scripted=[mute], scheme=STAND_IN, window=0.1)
    collusion = Collusion({ring[place]: swarm.signers[ring[place]]}, None)
    swarm.hosts[ring[place]] = Host(BlackHole(swarm.genesis, ring[place], collusion))
    for agent in ring:
        swarm.call(agent, "open", PAD, "east")
    return swarm


@pytest.mark.parametrize(("place", "seconds"), [(1, 1.05), (0, 1.95)], ids=["relay", "root"])
def test_votes_go_round_a_black_hole_without_flooding(place, seconds):
    swarm = make_ring_with_black_hole(place)
    swarm.run_until(seconds)  # agents attest after 0.2 s, and a tree lasts 0.9 s
    assert swarm.list_results() == 6 * ["east"]
    assert not swarm.collect_sent(ATTEST) | swarm.collect_sent(COMMIT)


def test_votes_are_flooded_when_no_note_arrives():
    swarm = Swarm(5, links=link_ring(range(5)), scheme=BLS)
    deliver = swarm.send_message
    swarm.send_message = lambda source, to, message: deliver(
        source, to, Gossip.decode(message, 5)._replace(notes=()).encode()
    )
    swarm.open_slot(5 * ["east"])
    swarm.run_until(1.5)  # three skipped trees, and the last one
    assert not swarm.collect_sent(ATTEST)
    swarm.run_until(3)
    assert swarm.list_results() == 5 * ["east"]
    certificate = swarm.hosts[0].agent.certificates[PAD.id]
    assert certificate.epoch == 1
    assert check_with_blst(certificate.encoded, swarm.genesis.encoded)


def test_trees_alone_survive_losses_and_a_fifth_of_droppers():
    outcome = TreeRun(100, 0, loss=0.2, droppers=20).run()
    assert outcome.beats is not None
    assert outcome.bytes_per_agent < 2 * 67 * 96 / 4  # a quarter of both quorums, if flooded


class Star(Swarm):
    """The first root, whose 63 children the test plays."""

    def __init__(self):
        self.root, *self.children = list_roots(64)
        super().__init__(64, scripted=self.children, scheme=STAND_IN)
        self.call(self.root, "open", PAD, "east")
        openings = (self.sign_opening(child, "east") for child in sorted(self.children)[:21])
        self.inject_gossip(self.children[0], self.root, *openings)  # with the root, f + 1

    def send_vote(self, child, **changes):
        signature = self.sign_item(child, ATTEST, EAST.digest).signature
        vote = Aggregate(EAST.digest, 1 << child, signature)._replace(**changes)
        tally = Tally(0, 1, self.root, True, Form.ATTEST, (vote,))
        self.inject_gossip(child, self.root, notes=(tally.encode(),))

    def find_lock(self):
        notes = (note for message in self.sent for note in Gossip.decode(message, 64).notes)
        return next((note for note in map(decode_note, notes) if isinstance(note, Quorum)), None)


@pytest.mark.parametrize("signature", [bytes(95) + b"\1", b"\xff" * 96], ids=["false", "no point"])
def test_a_forger_costs_one_bisection_and_no_honest_vote(signature):
    star = Star()
    forger, *honest = star.children[:44]
    for round_number in range(20):
        star.send_vote(forger, signature=signature, signers=1 << forger | round_number % 2)
        for child in honest if round_number == 0 else ():
            star.send_vote(child)
        star.run_until(star.now + 0.02)
    assert star.find_lock().aggregate.signers == sum(1 << child for child in honest)
    assert star.genesis.keys.votes.checks <= math.ceil(math.log2(44)) + 3


def test_a_false_quorum_costs_one_check():
    star = Star()
    for attempt in range(1, 20):
        false = Aggregate(EAST.digest, (1 << 64) - 1, attempt.to_bytes(96))
        star.inject_gossip(
            star.children[0], star.root, notes=(Quorum(Form.COMMIT, false).encode(),)
        )
    assert (star.genesis.keys.votes.checks, star.list_results()) == (1, [None])


def test_a_slot_that_waits_for_witnesses_checks_no_sum():
    root, child, *others = list_roots(4)
    swarm = Swarm(scripted=[child, *others], scheme=STAND_IN, witnesses=2)
    swarm.call(root, "open", PAD, "east")
    tally = Tally(0, 1, root, True, Form.ATTEST, (Aggregate(EAST.digest, 1 << child, bytes(96)),))
    swarm.inject_gossip(child, root, notes=(tally.encode(),))
    swarm.run_until(1)
    assert swarm.genesis.keys.votes.checks == 0


def test_flooded_votes_share_a_check_and_a_false_one_spoils_no_earlier_one():
    star = Star()
    votes = [star.sign_item(child, ATTEST, EAST.digest) for child in sorted(star.children)]
    star.inject_gossip(star.children[0], star.root, *votes[:20])
    assert star.genesis.keys.votes.checks == 1
    false = votes[22]._replace(signature=votes[23].signature)
    star.inject_gossip(star.children[0], star.root, *votes[20:22], false)
    pool = star.hosts[star.root].agent.instances[PAD.id].scope.pool
    assert pool.select(ATTEST) == votes[:22]


@pytest.mark.slow
def test_adversarial_schedules_keep_every_promise():
    counts = run_schedules(20, scheme=STAND_IN)
    assert min(counts["commit after epoch 1"], counts["restart"], counts["kind sum-forger"]) >= 3


@pytest.mark.parametrize("seed", range(4))
def test_the_stand_in_gives_the_schedule_of_real_signatures(seed):
    def run_schedule(scheme):
        with swap_signatures():
            schedule = Schedule(seed, scheme)
            schedule.run_and_judge()
        logs = [[time for time, _ in host.log] for host in schedule.hosts.values()]
        refusals = [host.agent.refused for host in schedule.hosts.values()]
        return logs, refusals, schedule.genesis.keys.votes.checks

    assert run_schedule(STAND_IN) == run_schedule(BLS)
