"""The statements of a place, and the frontier test on them."""

import dataclasses

import pytest

from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.agent.history import History
from tmesh_legacy.rounds.agent.opinion import Opinions
from tmesh_legacy.rounds.agent.sight import Frontier
from tmesh_legacy.rounds.agent.statement import Place, Statement
from tmesh_legacy.rounds.agent.step import PlaceRules

from .schedules import RULES, Run, at, frontier, sign


@pytest.mark.long
def test_the_frontier_test_is_that_of_its_definition() -> None:
    """Of each statement of whole runs, in which agents drop each other and settle."""
    settled = 0
    for seed in range(6):
        run = Run(6, seed, loss=0.1, copies=0.1, haste=0.1).play(4000)
        some = {
            (one.author, one.round): one for one in run.statements.values() if one.place.epoch == 1
        }
        rules = PlaceRules(run.genesis, run.decision, some[0, 0].place)
        history, beta = History(rules, 0), run.rules.beta
        for key in sorted(some, key=lambda key: key[1]):
            settled += history.admit(some[key]).stands
        for one in some.values():
            if one.round:
                reached, present = frontier(one, some, rules.draw, beta)
                signs = {sign(at(some, author, reached, beta), 0) for author in present}
                found = history.frontier(one.author, one.round, one.heard(rules.draw))
                assert found.present == bitmap(present)
                assert found.signs == (signs.pop() if len(signs) == 1 else 0,)
    assert settled > 10


@pytest.mark.parametrize(
    ("openings", "tied"),
    [
        ((5, 5, 5, -5, -5, -5, 0, 0), 1),
        ((5, 5, 5, 0, 0, 0, 0, -5), 0),
        ((0, 0, 0, -5, -5, -5, 0, 5), 0),
        ((0, 0, 0, 0, 0, 0, 0, 0), 1),
        ((5, 5, 0, 0, 0, 0, 0, -5), 1),
    ],
)
def test_an_undecided_agent_is_on_neither_side_of_a_tie(
    openings: tuple[int, ...], tied: int
) -> None:
    run = Run(8, 0)
    place = Place(run.decision.id, 1, 0)
    history = History(PlaceRules(run.genesis, run.decision, place), 0)
    for author, z in enumerate(openings):
        history.admit(Statement(place, author, 0, 0, b"", Opinions.opening((z,))))
    assert history.tied(0xFF, 2) == tied


@pytest.mark.parametrize("level", ["off", "sampled", "closure"])
def test_an_opinion_beyond_1_is_refused_where_nobody_proves_it(level: str) -> None:
    run = Run(4, 0, rules=RULES.model_copy(update={"level": level})).play(1)
    one = next(iter(run.statements.values()))
    wrong = dataclasses.replace(one, opinions=one.opinions._replace(z=(run.rules.one + 1,)))
    history = History(PlaceRules(run.genesis, run.decision, one.place), 0)
    if level == "off":
        with pytest.raises(InvalidInput, match="beyond ±1"):
            history.offer(wrong)
    else:
        assert history.offer(wrong) is None
        assert history.waiting(one.author, one.round) is wrong


def test_a_settled_author_counts_in_each_later_round() -> None:
    """Agent 0 settles in round 1. A neighbour has another sign until round 2."""
    run = Run(4, 0)
    rules = PlaceRules(run.genesis, run.decision, Place(run.decision.id, 1, 0))
    history, lists = History(rules, 0), rules.draw.lists
    other = lists[0][0]

    def state(author: int, count: int, z: int, *, settled: bool = False) -> None:
        """The author cites the other one, except in round 0."""
        cited = lists[author].index(0 if author else other)
        opinions = Opinions((z,), (run.rules.beta * settled,), int(settled))
        list_, cites = (1 << cited, bytes(32)) if count else (0, b"")
        history.admit(Statement(rules.place, author, count, list_, cites, opinions))

    state(0, 0, 1)
    state(other, 0, -1)
    state(0, 1, run.rules.one, settled=True)
    state(other, 1, -1)
    state(other, 2, 1)
    present = 1 | 1 << other
    assert history.frontier(other, 2, (0,)) == Frontier(present, (0,))
    assert history.frontier(other, 3, (0,)) == Frontier(present, (1,))


@pytest.mark.parametrize("seed", [64, 76])
def test_an_opening_that_cites_a_lock_waits_no_longer_than_the_lock(seed: int) -> None:
    """Short epochs and many losses, so that agents lock an outcome and start again."""
    rules, waited = RULES.model_copy(update={"epoch_beats": 8}), 0
    run = Run(4, seed, loss=0.3, copies=0.1, haste=0.1, rules=rules).play(1)
    while not run.done:
        run.step()
        for agent in run.swarm:
            here = agent.deliberations[run.decision.id]
            if here.stage is None or here.certificate is not None:
                continue
            history, locks = here.stage.history, here.voter.state.locks
            certain = [history.rules.tree.certain(outcome, rules) for outcome in range(2)]
            for author in range(4):
                one = history.waiting(author, 0)
                if one is not None:
                    waited += 1
                    outcome = certain.index(one.opinions.z)
                    assert not any(
                        lock.outcome == outcome and lock.epoch >= one.lock for lock in locks
                    )
    assert waited > 0
