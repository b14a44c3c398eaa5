"""Compares Ed25519 votes with aggregate BLS votes, by certificate size and cost of a decision."""

import math
import multiprocessing
import statistics
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from typing import NamedTuple

from tmesh.consensus.finality import quorum, tolerated
from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.sections import Slot, SlotCertificate
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.vote_keys import VoteKeys
from tmesh.fusion import KINDS, Value
from tmesh.simulation.swarm import Scenario, run
from tmesh.simulation.swarm.result import SectionResult

#: The certificates of each measurement. Each is of another slot, so no cache knows it.
SAMPLES = 9

#: The size of the swarm whose certificates give the price of a check.
PRICED_AGENTS = 64

#: The mean number of neighbours, apart from the edge of the field.
DEGREE = 15

_COMMIT, _EAST = Topic(Form.COMMIT, 1), Value.from_answer(KINDS["choice"], "east", backed=True)


class CertificateCost(NamedTuple):
    """The bytes of a choice's certificate, and the processor seconds to decode and verify it."""

    size: int
    seconds: float


class ChoiceCost(NamedTuple):
    """The cost of deciding one choice over a simulated radio, as medians over several seeds.

    `bytes` is the mean number of bytes that an agent sends. `signature_seconds` is an agent's mean
    processor time to sign and verify. `seconds` is the simulated duration of the decision.
    """

    bytes: float
    #: Processor seconds in signatures: the simulator's counts at measured prices.
    signature_seconds: float
    #: Simulated seconds until the last agent has the certificate.
    seconds: float


class Prices(NamedTuple):
    """Processor seconds to sign one vote and to verify one, in a given signature scheme."""

    sign: float
    verify: float


def measure_certificates(agents: int) -> list[CertificateCost]:
    """Return a certificate's size and verification time, with Ed25519 votes and with BLS votes.

    The certificate is signed by exactly a quorum of a swarm of `agents` members.
    """
    swarms = [_sign_certificates(agents, aggregate=aggregate) for aggregate in (False, True)]
    # Signing has filled the caches of this process.
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        seconds = process.submit(_time_checks, swarms).result()
    sizes = (len(certificates[0]) for _, certificates in swarms)
    return list(map(CertificateCost, sizes, seconds))


def measure_prices() -> list[Prices]:
    """Measure the seconds to sign and to verify a vote, for Ed25519 and for BLS."""
    signers = [_make_swarm(1, aggregate=aggregate)[1][0] for aggregate in (False, True)]
    slots = _list_slots("price")
    signing = _time_fastest(
        [[partial(sign_item, s, slot, _COMMIT) for slot in slots] for s in signers]
    )
    single, summed = measure_certificates(PRICED_AGENTS)
    signatures = quorum(PRICED_AGENTS, tolerated(PRICED_AGENTS))
    return [Prices(signing[0], single.seconds / signatures), Prices(signing[1], summed.seconds)]


def measure_choice(
    agents: int, seeds: int, ed25519: Prices, bls: Prices | None = None
) -> ChoiceCost:
    """Simulate a choice on an 802.11 radio with 8 % loss, and return its cost in bytes and time.

    Each figure is the median over `seeds` runs. `ed25519` and `bls` give the processor seconds to
    sign and to verify in each scheme. If `bls` is given, the swarm uses aggregate BLS votes.
    """
    scenario = Scenario.model_validate(
        {
            "agents": agents,
            "device": "model",
            "question": {"kind": "choice"},
            "majority": 0.8,
            "topology": {"radius": math.sqrt(DEGREE / math.pi / agents)},
            "channel": {"model": "802.11", "loss": 0.08},
            "rules": {"aggregate": bls is not None},
            "stand_in": bls is not None,
        }
    )
    costs = []
    for seed in range(seeds):
        result = run(scenario, seed=seed)
        assert isinstance(result, SectionResult)
        work = ed25519.sign + 2 * (bls or ed25519).sign + ed25519.verify * result.checked / agents
        if bls is not None and (votes := result.genesis.keys.votes) is not None:
            work += bls.verify * votes.checks / agents
        costs.append((result.bytes / agents, work, result.seconds))
    return ChoiceCost(*map(statistics.median, zip(*costs, strict=True)))


def _make_swarm(agents: int, *, aggregate: bool) -> tuple[Genesis, list[Signer]]:
    keys, signers = KeySet.simulated(agents, seed=0)
    votes = VoteKeys.derive([signer.secret for signer in signers]) if aggregate else None
    rules = SectionRules(aggregate=aggregate)
    genesis = Genesis(keys, tolerated(agents), sections=rules, vote_keys=votes)
    return genesis, [genesis.signer(signer.author, signer.secret) for signer in signers]


def _list_slots(resource: str) -> list[Slot]:
    return [Slot(resource, number) for number in range(SAMPLES)]


def _sign_certificates(agents: int, *, aggregate: bool) -> tuple[bytes, list[bytes]]:
    """Create a swarm, and return its encoded genesis and encoded sample certificates.

    With `aggregate`, the certificates use BLS votes instead of Ed25519.
    """
    genesis, signers = _make_swarm(agents, aggregate=aggregate)
    voters, certificates = signers[: genesis.deciders[""].quorum], []
    for slot in _list_slots("pad"):
        signed = {s.author: sign_item(s, slot, _COMMIT, _EAST.digest).signature for s in voters}
        certificate = SlotCertificate.assemble(slot, _COMMIT, _EAST, signed, genesis.keys.votes)
        certificates.append(certificate.encoded)
    return genesis.encoded, certificates


def _time_checks(swarms: list[tuple[bytes, list[bytes]]]) -> list[float]:
    def check(genesis: Genesis, certificate: bytes) -> None:
        SlotCertificate.decode(certificate).verify(genesis)

    loaded = [(Genesis.decode(encoded), certificates) for encoded, certificates in swarms]
    return _time_fastest(
        [[partial(check, g, c) for c in certificates] for g, certificates in loaded]
    )


def _time_fastest(series: Sequence[Sequence[Callable[[], object]]]) -> list[float]:
    """Time each call once, and return the processor seconds of the fastest call in each list.

    The lists are interleaved, so that other load on the machine affects them equally.
    """
    fastest = [math.inf] * len(series)
    for calls in zip(*series, strict=True):
        for place, call in enumerate(calls):
            start = time.thread_time()
            call()
            fastest[place] = min(fastest[place], time.thread_time() - start)
    return fastest
