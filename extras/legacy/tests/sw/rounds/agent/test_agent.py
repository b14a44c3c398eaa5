"""Whole agents: they decide, prove lies, and never accuse each other."""

import dataclasses
import itertools
from collections.abc import Iterator
from typing import cast

import cbor2
import pytest

from tmesh.consensus.finality import Act, Vote
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import KeySet
from tmesh.consensus.wire.bitmasks import bits
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.adversaries import Byzantine
from tmesh_legacy.rounds.agent import Agent, Persist, Send
from tmesh_legacy.rounds.agent.context import Context, Memo
from tmesh_legacy.rounds.agent.history import Entry
from tmesh_legacy.rounds.agent.message import Bundle, Exposure, Request, decode, parts
from tmesh_legacy.rounds.agent.opinion import Opinions
from tmesh_legacy.rounds.agent.proof import Kind, Proof
from tmesh_legacy.rounds.agent.statement import Place, Statement
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.voter import Summary

from .schedules import RULES, Run

PROVABLE = (
    "arithmetic",
    "equivocate",
    "flip",
    "hold",
    "loud",
    "random",
    "sacrifice",
    "stubborn",
)
LEGAL = (
    "abstain",
    "bias",
    "chain",
    "crash",
    "deaf",
    "drip",
    "dwindle",
    "evidence",
    "mute",
    "nap",
    "reopen",
    "slow",
    "withhold",
)
REJECTED = ("forge", "garbage", "replay")


def calm(agents: int, **fields: object) -> Run:
    """A run on a network that loses nothing, with timers that seldom expire early, and draws that
    stay connected without two agents."""
    rules = RULES.model_copy(update={"k": 6})
    options = {"seed": 0, "loss": 0.0, "copies": 0.0, "haste": 0.01, "rules": rules, **fields}
    return Run(agents, **options)  # type: ignore[arg-type]


def test_the_kinds_are_all_tested() -> None:
    assert {*PROVABLE, *LEGAL, *REJECTED, "double-spend", "launder"} == set(Byzantine.kinds)


@pytest.mark.parametrize("agents", [1, 3, 4, 7, 13])
def test_a_swarm_decides_what_most_of_its_agents_prefer(agents: int) -> None:
    run = calm(agents).play(20000)
    assert run.done
    assert not run.faults()
    first = [sum(run.evidence(a)[0] > 0.5 for a in range(agents)), agents]
    if 2 * first[0] != first[1]:
        assert {one.outcome for one in run.certificates.values()} == {int(2 * first[0] < agents)}


@pytest.mark.parametrize("outcomes", [3, 4, 7])
def test_a_swarm_decides_between_many_outcomes(outcomes: int) -> None:
    labels = tuple(f"{n:02}" for n in range(outcomes))
    run = calm(7, labels=labels).play(20000)
    assert run.done
    assert not run.faults()
    assert {one.label for one in run.certificates.values()} == {"00"}


@pytest.mark.parametrize("direct", [0, 16])
@pytest.mark.parametrize("adversary", PROVABLE)
def test_every_provable_lie_is_proven_to_every_honest_agent(
    adversary: str, direct: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In a sparse mesh agents pass proofs on, and in a dense one they ask for them."""
    monkeypatch.setattr("tmesh_legacy.rounds.agent.context.DIRECT", direct)
    run = calm(7, faulty=2, adversary=adversary, seed=3).play(30000)
    assert run.done
    assert not run.faults()
    lied = set(run.exposed)
    assert lied <= run.byzantine
    assert lied, "no lie was told"
    for liar in lied:
        assert run.exposed[liar] >= set(run.honest)
    for agent in run.honest:
        assert set(bits(run.swarm[agent].excluded)) == lied
        for proof in run.swarm[agent].proofs.values():
            proof.verify(run.genesis)


@pytest.mark.long
def test_two_votes_of_one_epoch_are_proven_where_they_meet() -> None:
    """Votes of both kinds may never reach one agent before the decision is final."""
    met = 0
    for seed in range(8):
        run = calm(7, faulty=2, adversary="double-spend", seed=seed, haste=0.2, loss=0.1)
        run.play(20_000)
        assert not run.faults()
        assert set(run.exposed) <= run.byzantine
        proofs = [one for agent in run.honest for one in run.swarm[agent].proofs.values()]
        assert {one.kind for one in proofs} <= {Kind.VOTES}
        met += bool(proofs)
    assert met > 0


@pytest.mark.long
def test_agents_wait_for_all_that_enter_an_epoch_late() -> None:
    """The clocks of an epoch differ by far more than an agent's patience."""
    for seed in range(12):
        assert calm(7, faulty=2, adversary="mute", seed=seed).play(20_000).done


@pytest.mark.parametrize("adversary", LEGAL)
def test_agents_that_prove_nothing_are_not_excluded(adversary: str) -> None:
    # A slow agent makes the others wait for a timer in every round.
    sizes = (
        {"agents": 4, "faulty": 1} if adversary in ("drip", "slow") else {"agents": 7, "faulty": 2}
    )
    run = calm(**sizes, adversary=adversary, seed=1).play(60000)  # type: ignore[arg-type]
    assert run.done
    assert not run.faults()
    assert not run.exposed


@pytest.mark.parametrize("adversary", REJECTED)
def test_messages_without_their_authors_signature_prove_and_change_nothing(adversary: str) -> None:
    run = calm(7, faulty=2, adversary=adversary, seed=1).play(60_000)
    assert run.done
    assert not run.faults()
    assert not run.exposed
    refused = sum(run.swarm[agent].refused for agent in run.honest)
    assert (refused > 0) == (adversary != "replay")  # a copy of a message breaks no rule


def test_unequal_openings_are_proven_when_the_swarm_starts_again() -> None:
    run = calm(7, faulty=2, adversary="reopen", seed=1)
    liar = sorted(run.byzantine)[0]
    stubborn = Byzantine.kinds["stubborn"]
    run.swarm[liar] = stubborn(run.genesis, run.signers[liar], run.swarm[liar].plot)  # type: ignore[attr-defined]
    run.play(30000)
    assert set(run.exposed) == run.byzantine
    kinds = {one.kind for one in run.swarm[run.honest[0]].proofs.values()}
    assert kinds == {Kind.STEP, Kind.SECOND_OPENING}


def test_a_proof_goes_to_all_drawn_neighbours() -> None:
    """The agent that sent the proof may reach some of them itself. They get it all the same."""
    run = calm(7, faulty=1, seed=1).play(30_000)
    me, source, *drawn = run.honest
    (proof,) = run.swarm[me].proofs.values()
    context = Context(run.genesis, run.signers[me].within(run.genesis.id), Memo())
    context.drawn[run.decision.id] = source, *drawn
    context.expose(proof, source)
    assert [one.to for one in context.effects if isinstance(one, Send)] == drawn


def sent() -> Iterator[bytes]:
    """Messages of a swarm, until there is one of each kind."""
    run, left = calm(7, faulty=1, seed=1, loss=0.2).play(1), {Bundle, Request, Exposure}
    while left:
        run.step()
        for kind, _, message in run.pool[-8:]:
            if kind == "message":
                left.discard(type(decode(message)))
                yield message


def test_each_byte_of_a_message_belongs_to_a_part() -> None:
    names = {Bundle: ["statements", "votes"], Request: ["requests"], Exposure: ["proofs"]}
    for data in sent():
        message, counted = decode(data), parts(data)
        assert list(counted) == names[type(message)]
        assert sum(counted.values()) == len(data)
        if isinstance(message, Bundle):
            assert (counted["votes"] > 0) == bool(message.votes)


def resized(value: object) -> Iterator[object]:
    """A value with one of its arrays shorter or longer."""
    if isinstance(value, list):
        yield from (value[:-1], [*value, 0])
        for place, item in enumerate(value):
            for other in resized(item):
                yield [*value[:place], other, *value[place + 1 :]]


def test_an_array_of_another_length_is_no_error_of_the_agent() -> None:
    """It is invalid input, or another message where any number of items will do."""
    refused, kinds = 0, dict[tuple[type, bool], bytes]()
    for data in sent():
        message = decode(data)
        kinds[type(message), bool(getattr(message, "description", None))] = data
    assert len(kinds) == 4  # a bundle with a description, and one without
    for data in kinds.values():
        for other in resized(cbor2.loads(data)):
            try:
                decode(cbor2.dumps(other, canonical=True))
            except InvalidInput:
                refused += 1
    assert refused >= 2 * len(kinds)


@pytest.mark.long
@pytest.mark.parametrize("first", range(0, 40, 10))
def test_no_schedule_excludes_an_honest_agent_or_splits_the_swarm(first: int) -> None:
    kinds = sorted(Byzantine.kinds)
    for seed in range(first, first + 10):
        n = 4 + seed % 4
        run = Run(
            n,
            seed,
            faulty=(n - 1) // 3,
            adversary=kinds[seed % len(kinds)],
            loss=(0.0, 0.1, 0.3)[seed % 3],
            restarts=0.003 * (seed % 2),
            haste=(0.02, 0.2)[seed // 2 % 2],
        ).play(1500)
        assert not run.faults()


@pytest.mark.long
def test_the_frontier_lemma_holds_while_lists_shrink() -> None:
    """Timers expire at random, so agents drop each other all the time."""
    passed = 0
    for seed in range(12):
        run = Run(7, seed, loss=0.2, copies=0.1, haste=0.15).play(2500)
        tests, broken = run.lemma()
        assert not broken
        passed += tests
    assert passed > 40


def test_messages_in_any_order_lead_to_the_same_opinions() -> None:
    """Without silence an opinion depends on the openings alone."""
    seen = []
    for seed in (1, 2, 3):
        run = Run(7, 5, loss=0.0, copies=0.2, haste=0.0)
        run.rng.seed(seed)
        run.play(20000)
        assert run.done
        statements = {
            (one.author, one.round): one.opinions
            for one in run.statements.values()
            if one.place.epoch == 1
        }
        seen.append(statements)
    for one, other in itertools.pairwise(seen):
        shared = one.keys() & other.keys()
        assert len(shared) > 30
        assert all(one[key] == other[key] for key in shared)


def test_a_wrong_core_is_found_before_anything_is_signed() -> None:
    run = calm(5, wrong_core=2).play(30000)
    assert run.failures == ["round 1: the device computes wrong bits"]
    assert not run.exposed
    assert not run.faults()
    assert run.done  # the others decide without its statements


def test_a_wrong_core_that_does_not_check_itself_is_proven_by_others() -> None:
    run = calm(5, wrong_core=2, self_check=False).play(30000)
    assert set(run.exposed) == {2}
    assert run.exposed[2] >= {0, 1, 3, 4}


def test_an_audit_on_a_wrong_core_accuses_nobody() -> None:
    """The agent checks its own proof on the integer model, and stops."""
    run = calm(5, wrong_audits=2).play(30_000)
    assert len(run.failures) == 1
    assert run.failures[0].startswith("an audit was wrong: agent ")
    assert not run.exposed
    assert not run.faults()
    assert run.done  # the others decide without its statements


def test_a_restarted_agent_states_nothing_twice() -> None:
    run = calm(5)
    for agent in range(5):
        run.act(agent, run.swarm[agent].open(run.decision, run.evidence(agent)))
    while not run.done and run.steps < 8000:
        run.step()
        if run.steps % 25 == 0:
            run.restart(run.steps // 25 % 5)
    assert run.done
    assert not run.faults()
    slots = [(one.place, one.author, one.round) for one in run.statements.values()]
    assert len(slots) == len(set(slots))
    assert sum(run.lives) > 10


def test_records_come_before_the_messages_that_depend_on_them() -> None:
    run = calm(4)
    effects = run.swarm[0].open(run.decision, run.evidence(0))
    kinds = [type(one) for one in effects]
    assert kinds.index(Persist) < kinds.index(Send)
    sent = [decode(one.message) for one in effects if isinstance(one, Send)]
    stated = [one for bundle in sent if isinstance(bundle, Bundle) for one in bundle.statements]
    records = [one.record for one in effects if isinstance(one, Persist)]
    assert stated
    assert all(any(one.encoded in record for record in records) for one in stated)


def test_agents_learn_of_a_decision_from_each_other() -> None:
    run = calm(5)
    run.act(0, run.swarm[0].open(run.decision, [0.9, 0.1]))
    while not run.done and run.steps < 20000:
        run.step()
    assert run.done
    assert {one.outcome for one in run.certificates.values()} == {0}


def test_an_agent_refuses_what_it_cannot_decide() -> None:
    keys, signers = KeySet.simulated(4, 0)
    agent = Agent(Genesis(keys, 1, None, RULES), signers[0])
    with pytest.raises(InvalidInput, match="agent 0 has no part"):
        agent.open(Decision(b"pad", 0b1110, 0))
    with pytest.raises(InvalidInput, match="it has no labels"):
        agent.open(Decision.of_all(b"pad", 4, labels=()))
    with pytest.raises(InvalidInput, match="agents without keys"):
        agent.open(Decision.of_all(b"pad", 5))
    with pytest.raises(InvalidInput, match="evidence"):
        agent.open(Decision.of_all(b"pad", 4), [0.5])


def test_messages_that_break_a_rule_are_counted_and_change_nothing() -> None:
    run = calm(4).play(40)
    agent, other = run.swarm[0], run.swarm[1]
    before = agent.deliberations[run.decision.id].opinions
    refused = agent.refused
    effects = agent.receive(b"") + agent.receive(b"\xff" * 40) + agent.receive(b"\x80")
    assert agent.refused == refused + 3
    assert effects == []
    false = Exposure(1, _false_proof(run))
    assert agent.receive(false.encoded) == []
    assert agent.refused == refused + 4
    assert agent.deliberations[run.decision.id].opinions == before
    assert not agent.excluded
    assert not other.excluded


def _false_proof(run: Run) -> Proof:
    some = sorted((one for one in run.statements.values() if not one.round), key=lambda s: s.id)
    return Proof(Kind.EQUIVOCATION, run.decision, tuple(some[:2]))


def test_an_author_opens_a_bounded_number_of_decisions() -> None:
    """The limit holds after a restart, too."""
    run, records = calm(4), list[bytes]()
    effects = []
    for number in range(160):
        decision = Decision.of_all(b"flood", 4, number=number)
        effects += [
            one for one in run.swarm[1].open(decision) if isinstance(one, Send) and one.to == 0
        ]
    for _ in range(2):
        agent = Agent(run.genesis, run.signers[0], records=records)
        for place, effect in enumerate(effects):
            message = decode(effect.message)
            assert isinstance(message, Bundle)
            # The sender is not signed.
            some = agent.receive(dataclasses.replace(message, sender=place % 4).encoded)
            records += [one.record for one in some if isinstance(one, Persist)]
        assert len(agent.deliberations) == 64
        assert agent.refused > 0


def test_the_last_statement_of_a_settled_author_counts_for_later_rounds() -> None:
    run, standing = calm(4).play(1), 0
    while not standing:
        run.step()
        for agent in run.swarm:
            stage = agent.deliberations[run.decision.id].stage
            for author in range(4) if stage is not None else ():
                history = stage.history
                last, height = history.last(author), history.height(author)
                stands = last is not None and last.stands
                assert history.at(author, height + 5) is (last if stands else None)
                standing += stands


def test_a_full_memo_forgets_everything(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tmesh_legacy.rounds.agent.context.REMEMBERED", 1)
    entry = cast(Entry, None)  # a memo does not look at it
    memo = Memo(audits={b"one": True}, entries={b"one": entry})
    memo.trim()
    assert memo.audits
    memo.entries[b"two"] = entry
    memo.trim()
    assert not memo.audits
    assert not memo.entries


def invitation(run: Run, decision: Decision, author: int = 1) -> bytes:
    """A message by which an agent opens a decision for others."""
    place, z = Place(decision.id, 1, 0), (0,) * (len(decision.labels) - 1)
    opening = Statement(place, author, 0, 0, b"", Opinions.opening(z))
    signed = opening.signed(run.signers[author].within(run.genesis.id))
    return Bundle(author, decision.id, decision, (signed,)).encoded


def test_a_decision_that_no_agent_can_keep_leaves_nothing_behind() -> None:
    run = calm(4)
    agent = run.swarm[0]
    long = tuple(f"{n:064}" for n in range(1024))  # a proof in it is longer than a record
    assert agent.receive(invitation(run, Decision.of_all(b"long", 4, labels=long))) == []
    assert (agent.refused, agent.deliberations) == (1, {})
    assert agent.receive(invitation(run, run.decision))
    assert set(agent.deliberations) == {run.decision.id}


def test_no_agent_joins_a_decision_that_is_weaker_than_its_swarm_or_unsigned() -> None:
    run = calm(7)
    agent = run.swarm[0]
    assert run.genesis.faults == 2
    weak = Decision.of_all(b"weak", 7, faults=1)
    assert agent.receive(invitation(run, weak)) == []
    assert agent.receive(Bundle(1, run.decision.id, run.decision).encoded) == []
    assert (agent.refused, agent.deliberations) == (2, {})
    pair = Decision(b"pair", 0b11, faults=0)  # two agents tolerate none
    assert agent.receive(invitation(run, pair))


def test_a_vote_alone_invites_to_a_decision() -> None:
    run, vote = calm(4), Vote(Act.ENTER, 1, 0)
    agent, decision = run.swarm[0], run.decision
    signature = decision.sign(run.signers[2].within(run.genesis.id), vote)
    for author in (1, 2):  # the signature is that of agent 2
        assert agent.deliberations == {}
        agent.receive(Bundle(1, decision.id, decision, votes={vote: {author: signature}}).encoded)
    assert set(agent.deliberations) == {decision.id}


def test_a_message_from_no_agent_is_refused() -> None:
    run = calm(4).play(60)
    signer = run.signers[2].within(run.genesis.id)
    one = next(one for one in run.statements.values() if (one.author, one.round) == (2, 0))
    other = dataclasses.replace(one, opinions=Opinions.opening((7,))).signed(signer)
    first, second = sorted([one, other], key=lambda some: some.id)
    proof = Proof(Kind.EQUIVOCATION, run.decision, (first, second))
    agent = run.swarm[0]
    refused = agent.refused
    assert agent.receive(Exposure(4, proof).encoded) == []
    assert (agent.refused, agent.excluded) == (refused + 1, 0)
    agent.receive(Exposure(3, proof).encoded)
    assert agent.excluded == 1 << 2


def test_proofs_against_outsiders_are_no_answer_in_a_subset() -> None:
    run = calm(5, faulty=1, adversary="stubborn", seed=2).play(30_000)
    (liar,) = run.exposed
    agent, *others = run.honest
    subset = Decision(b"subset", sum(1 << one for one in run.honest), faults=1)
    run.swarm[agent].open(subset)
    request = Request(others[0], subset.id, 1, 0, (0,) * 5, (), Summary(()))
    effects = run.swarm[agent].receive(request.encoded)
    sent = [decode(one.message) for one in effects if isinstance(one, Send)]
    assert sent
    assert not any(isinstance(one, Exposure) for one in sent)
    assert run.swarm[agent].excluded == 1 << liar


def test_a_restarted_agent_keeps_its_evidence_whatever_comes_first() -> None:
    """Two different openings would be a fraud proof against it."""
    run = calm(4)
    run.act(0, run.swarm[0].open(run.decision, [0.9, 0.1]))
    opened = run.swarm[0].deliberations[run.decision.id].opinions
    for first in (
        lambda agent: agent.open(run.decision, [0.2, 0.8]),
        lambda agent: agent.receive(invitation(run, run.decision)),
    ):
        again = Agent(run.genesis, run.signers[0], records=run.journals[0])
        first(again)
        assert again.deliberations[run.decision.id].opinions == opened


def test_a_swarm_decides_with_one_statement_a_message(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tmesh_legacy.rounds.agent.outbox.MESSAGE_BYTES", 1)
    run = calm(5).play(20_000)
    assert run.done
    assert not run.faults()
