"""`tmesh check vectors`: test vectors of the messages of *rounds*, for other implementations.

Four agents with known secret keys make one decision, and one fraud proof of each kind is added. The
vectors give each message in hexadecimal, with all inputs needed to reproduce it.
"""

import dataclasses
from collections import deque
from collections.abc import Iterator
from typing import Any

from tmesh.consensus.finality import Act, Vote
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import KeySet, Signer
from tmesh_legacy.rounds.agent import (
    Agent,
    Compute,
    Effect,
    Proof,
    Send,
    SetTimer,
    Statement,
    Work,
    evaluate,
)
from tmesh_legacy.rounds.agent.coin import Coin, side
from tmesh_legacy.rounds.agent.draw import draw
from tmesh_legacy.rounds.agent.message import Bundle, decode
from tmesh_legacy.rounds.agent.opinion import Opinions
from tmesh_legacy.rounds.agent.proof import Kind
from tmesh_legacy.rounds.agent.statement import Place
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.rules import SwarmRules
from tmesh_legacy.rounds.voter import pack

AGENTS = 4


def vectors() -> dict[str, Any]:
    """Generate the test vectors as JSON values: keys, statements, votes, certificate and proofs."""
    keys, signers = KeySet.simulated(AGENTS, 0)
    genesis = Genesis(keys, 1, None, SwarmRules(k=2))
    signers = [signer.within(genesis.id) for signer in signers]
    decision = Decision.of_all(b"landing pad 3", AGENTS, labels=("east", "west"))
    swarm = [Agent(genesis, signer) for signer in signers]
    statements = dict[bytes, Statement]()
    votes = dict[tuple[int, Vote], bytes]()
    for bundle in _play(swarm, genesis, decision):
        statements |= {statement.id: statement for statement in bundle.statements}
        for vote, signed in bundle.votes.items():
            votes |= {(author, vote): signature for author, signature in signed.items()}
    first = [statement for statement in statements.values() if statement.place.epoch == 1]
    first.sort(key=lambda statement: (statement.round, statement.author))
    certificate = swarm[0].certificates[decision.id]
    drawn = draw(genesis, decision, 1, 0)
    works = [Work(100, (200, -300), 1), Work(-30_000, (-20_000, -1), 4), Work(9, (8,), 0)]
    return {
        "secrets": [signer.secret.hex() for signer in signers],
        "genesis": genesis.encoded.hex(),
        "swarm id": genesis.id.hex(),
        "decision": {"labels": list(decision.labels), "id": decision.id.hex()},
        "draw of epoch 1": [list(near) for near in drawn.lists],
        "coin of epoch 2": _coin(genesis, signers, decision),
        "updates": [
            {**work._asdict(), "result": result}
            for work, result in zip(works, evaluate(works, genesis.rules.f), strict=True)
        ],
        "statements": [
            {"id": statement.id.hex(), "bytes": statement.encoded.hex()} for statement in first
        ],
        "votes": [
            pack({vote: {author: signature}}).hex()
            for (author, vote), signature in sorted(votes.items())
        ],
        "certificate": certificate.encoded.hex(),
        "proofs": [
            {"fault": proof.verify(genesis), "bytes": proof.encoded.hex()}
            for proof in _proofs(first, signers, genesis, decision)
        ],
    }


def _coin(genesis: Genesis, signers: list[Signer], decision: Decision) -> dict[str, Any]:
    drawn, place = draw(genesis, decision, 2, 0), Place(decision.id, 2, 0)
    coin = Coin.of(genesis.rules, drawn, place)
    assert coin.leader is not None
    signature = coin.sign(signers[coin.leader])
    return {
        "leader": coin.leader,
        "stated in round": coin.stated,
        "tossed in round": coin.tossed,
        "signature": signature.hex(),
        "falls for the lower outcomes": side(signature, 0) > 0,
    }


def _play(swarm: list[Agent], genesis: Genesis, decision: Decision) -> Iterator[Bundle]:
    """Let the agents in `swarm` exchange messages until each has a certificate for `decision`.

    Messages are delivered in a fixed order, so the run is reproducible. Yields each sent message
    that carries statements or votes.
    """
    queue, timers = deque[tuple[int, Effect]](), list[tuple[int, tuple[bytes, int]]]()
    for number, agent in enumerate(swarm):
        evidence = [0.2, 0.8] if number == 3 else [0.9, 0.1]
        queue += [(number, caused) for caused in agent.open(decision, evidence)]
    while any(not agent.certificates for agent in swarm):
        if not queue:
            number, timer = timers.pop(0)
            queue += [(number, caused) for caused in swarm[number].expire(timer)]
            continue
        number, effect = queue.popleft()
        match effect:
            case Send(to, message):
                sent = decode(message)
                if isinstance(sent, Bundle):
                    yield sent
                queue += [(to, caused) for caused in swarm[to].receive(message)]
            case SetTimer(_, timer):
                timers.append((number, timer))
            case Compute(token, works, claimed):
                results: list[int] = evaluate(works, genesis.rules.f)
                if claimed is not None:
                    results = [
                        result == claim for result, claim in zip(results, claimed, strict=True)
                    ]
                queue += [(number, caused) for caused in swarm[number].computed(token, results)]


def _proofs(
    first: list[Statement], signers: list[Signer], genesis: Genesis, decision: Decision
) -> Iterator[Proof]:
    """Yield an example of each kind of fraud proof, by making agent 2 sign faulty messages.

    The faulty statements are altered copies of the honest statements in `first`.
    """
    by_round = {(stated.author, stated.round): stated for stated in first}

    def changed(one: Statement, **fields: Any) -> Statement:
        return dataclasses.replace(one, **fields).signed(signers[one.author])

    def moved(one: Statement, z: int) -> Statement:
        return changed(one, opinions=one.opinions._replace(z=(z,)))

    opening, later = by_round[2, 0], by_round[2, 2]
    for kind, original in ((Kind.EQUIVOCATION, later), (Kind.SECOND_OPENING, opening)):
        pair = sorted(
            [original, moved(original, original.opinions.z[0] - 1)], key=lambda version: version.id
        )
        yield Proof(kind, decision, tuple(pair))
    loud = changed(opening, opinions=Opinions.opening((genesis.rules.one,)))
    yield Proof(Kind.OPENING, decision, (loud,))
    heard = later.heard(draw(genesis, decision, 1, 0))
    cited = [by_round[author, 1] for author in (2, *heard)]
    yield Proof(Kind.STEP, decision, (moved(later, later.opinions.z[0] + 1), *cited))
    both = [Vote(Act.ATTEST, 1, outcome) for outcome in (0, 1)]
    votes = {vote: {2: decision.sign(signers[2], vote)} for vote in both}
    yield Proof(Kind.VOTES, decision, votes=votes)
