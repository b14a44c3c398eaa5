"""The rule `early`: agents that have everybody's opening attest before the rounds."""

import pytest

from .schedules import RULES, Run

RULES = RULES.model_copy(update={"k": 6})
EARLY = RULES.model_copy(update={"early": True})


def run(seed: int, **fields: object) -> Run:
    """Seven agents. Timers expire only if nothing is on the way."""
    options = {"loss": 0.0, "copies": 0.0, "haste": 0.0, "rules": EARLY, **fields}
    return Run(7, seed, **options)  # type: ignore[arg-type]


def test_openings_are_enough_for_a_certificate() -> None:
    ended = run(0).play()
    assert ended.done
    assert {one.round for one in ended.statements.values()} == {0}


@pytest.mark.long
@pytest.mark.parametrize("labels", [("no", "yes"), ("a", "b", "c", "d", "e")])
def test_it_gives_the_outcome_of_the_rounds(labels: tuple[str, ...]) -> None:
    """With evidence that is drawn, so that many outcomes are close."""
    found = set()
    for seed in range(12):
        ends = []
        for rules in (EARLY, RULES):
            made = run(seed, rules=rules, labels=labels)
            weights = [[made.rng.random() for _ in labels] for _ in range(7)]
            made.evidence = lambda agent, some=weights: [
                one / sum(some[agent]) for one in some[agent]
            ]  # type: ignore[method-assign,misc]
            assert made.play(20_000).done
            ends.append({one.outcome for one in made.certificates.values()})
        assert ends[0] == ends[1]
        found |= ends[0]
    assert len(found) > 1


@pytest.mark.long
def test_a_lost_opening_delays_nobody_for_long() -> None:
    """An agent without one asks for it, and the others continue with rounds."""
    for seed in range(20):
        ended = run(seed, loss=0.3, haste=0.1).play(20_000)
        assert ended.done
        assert not ended.faults()


@pytest.mark.long
def test_two_openings_of_one_agent_divide_an_epoch_and_not_the_swarm() -> None:
    """Without the second epoch, some of these runs would have no outcome."""
    divided = 0
    for seed in range(40):
        ended = run(seed, faulty=2, adversary="equivocate")
        near = [0.52, 0.48]  # so the liars' openings decide
        ended.evidence = lambda agent, one=near: one if agent % 2 else one[::-1]  # type: ignore[method-assign,misc]
        ended.play(40_000)
        assert ended.done
        assert not ended.faults()
        divided += min(one.vote.epoch for one in ended.certificates.values()) > 1
    assert divided > 0
