"""Decisions at the edge of stalling, and decisions that are closed."""

import heapq
import itertools
from collections.abc import Callable, Sequence
from functools import partial

import pytest

from tmesh.consensus.finality import Certificate
from tmesh.consensus.finality.rules import Act, Vote
from tmesh_legacy.rounds.agent import Agent, Effect, Send, SetTimer
from tmesh_legacy.rounds.agent.message import Bundle
from tmesh_legacy.rounds.rules import SwarmRules

from .schedules import Run

#: The rules of nodes, with fewer rounds of averaging to keep the tests short.
RULES = SwarmRules(k=64, averaging=8, kappa=8, beta=1, early=True, beat=0.05)


class DelayedRun(Run):
    """Agents in simulated time. A message takes the longer of its two ends' `delays`."""

    def __init__(self, beliefs: Sequence[list[float]], delays: Sequence[float]) -> None:
        super().__init__(len(beliefs), 0, rules=RULES, labels=tuple("abc"[: len(beliefs[0])]))
        self.beliefs, self.delays, self.now = beliefs, delays, 0.0
        self.events: list[tuple[float, int, int, Callable[[], list[Effect]]]] = []
        self.order = itertools.count()

    def schedule_call(self, delay: float, agent: int, call: Callable[[], list[Effect]]) -> None:
        heapq.heappush(self.events, (self.now + delay, next(self.order), agent, call))

    def act(self, agent: int, effects: list[Effect]) -> None:
        for effect in effects:
            match effect:
                case Send(to, message) if to in self.honest:
                    delay = max(self.delays[agent], self.delays[to])
                    self.schedule_call(delay, to, partial(self.swarm[to].receive, message))
                case Send():
                    pass
                case SetTimer(seconds, timer):
                    self.schedule_call(seconds, agent, partial(self.swarm[agent].expire, timer))
                case _:
                    super().act(agent, [effect])
        while self.pool:
            _, owner, results = self.pool.pop()
            self.schedule_call(0, owner, partial(self.swarm[owner].computed, *results))

    def reach_certificate(self, seconds: float) -> Certificate:
        for agent in self.honest:
            self.act(agent, self.swarm[agent].open(self.decision, self.beliefs[agent]))
        while self.events and self.now < seconds:
            self.now, _, agent, call = heapq.heappop(self.events)
            self.act(agent, call())
        assert self.done, f"open in epoch {self.swarm[0].deliberations[self.decision.id].epoch}"
        assert not self.exposed
        assert len({certificate.label for certificate in self.certificates.values()}) == 1
        return self.certificates[0]


class ContraryRun(DelayedRun):
    """Agent 3 keeps the rules of rounds, but attests outcome 1 in every epoch and never commits."""

    def act(self, agent: int, effects: list[Effect]) -> None:
        super().act(agent, [self.replace_votes(e) for e in effects] if agent == 3 else effects)

    def replace_votes(self, effect: Effect) -> Effect:
        if not isinstance(effect, Send):
            return effect
        bundle = self.memo.decode(effect.message)
        if not isinstance(bundle, Bundle):
            return effect
        vote = Vote(Act.ATTEST, self.swarm[3].deliberations[self.decision.id].epoch, 1)
        votes = {vote: {3: self.decision.sign(self.signers[3].within(self.genesis.id), vote)}}
        lie = Bundle(3, self.decision.id, self.decision, bundle.statements, votes)
        return Send(effect.to, lie.encoded)


def test_a_contrary_vote_does_not_end_epochs_before_a_far_agent_is_heard() -> None:
    run = ContraryRun([[0.9, 0.1]] * 4, delays=[0.005, 0.005, 0.8, 0.005])
    certificate = run.reach_certificate(60)
    assert certificate.label == "a"
    assert certificate.vote.epoch <= 3


@pytest.mark.parametrize(
    ("beliefs", "delay", "winners"),
    [
        pytest.param([[0.55, 0.45]] * 3 + [[0.35, 0.65]], 0.005, "a", id="three against one"),
        pytest.param([[0.45, 0.55]] * 3 + [[0.65, 0.35]], 0.005, "b", id="mirrored"),
        pytest.param([[0.55, 0.45]] * 3 + [[0.35, 0.65]], 0.15, "a", id="slow links"),
        pytest.param([[0.55, 0.45]] * 2 + [[0.5, 0.5], [0.4, 0.6]], 0.005, "a", id="undecided"),
        pytest.param([[0.45, 0.55, 0]] * 3 + [[0.65, 0.35, 0]], 0.005, "b", id="lower branching"),
        pytest.param(
            [[0.35, 0.35, 0.3]] * 3 + [[0.85 / 3, 0.85 / 3, 1.3 / 3]], 0.005, "ab", id="coin below"
        ),
    ],
)
def test_evidence_that_cancels_goes_to_the_side_with_more_than_f_agents(
    beliefs: list[list[float]], delay: float, winners: str
) -> None:
    run = DelayedRun(beliefs, [delay] * 4)
    assert run.reach_certificate(400 * delay).label in winners


def test_opening_a_closed_decision_signs_nothing() -> None:
    run, archive = DelayedRun([[0.9, 0.1]] * 4, [0.005] * 4), dict[bytes, Certificate]()
    agent = run.swarm[0] = Agent(run.genesis, run.signers[0], archive=archive)
    archive[run.decision.id] = run.reach_certificate(5)
    assert agent.close(run.decision.id)
    restarted = Agent(run.genesis, run.signers[0], archive=archive)
    for life in (agent, restarted):
        assert life.open(run.decision, [0.1, 0.9]) == []
        assert not life.deliberations


def test_a_decision_stays_closed_without_an_archive() -> None:
    run = DelayedRun([[0.9, 0.1]] * 4, [0.005] * 4)
    run.reach_certificate(5)
    assert run.swarm[0].close(run.decision.id)
    assert run.swarm[0].open(run.decision, [0.1, 0.9]) == []
