"""Waiting for silent agents: the charged agent, and the time for which another one excuses it."""

from tmesh_legacy.rounds.agent.patience import Patience, Wait
from tmesh_legacy.rounds.rules import SwarmRules


def patience_of(me: int, patience: int, silent: set[int] | None = None) -> Patience:
    rules = SwarmRules(grace=3, patience=patience)
    return Patience(me, rules, set() if silent is None else silent)


def beats(patience: Patience, count: int, *waits: Wait) -> None:
    for _ in range(count):
        patience.beat(waits)


def test_a_silent_neighbour_is_charged_beyond_the_grace_of_each_round() -> None:
    patience = patience_of(0, 5)
    beats(patience, 3 + 5, Wait(0, 1, 4))
    assert not patience.exhausted(0, 1)
    beats(patience, 3, Wait(0, 1, 5))
    assert not patience.exhausted(0, 1)
    beats(patience, 1, Wait(0, 1, 5))
    assert patience.exhausted(0, 1)
    assert not patience.exhausted(0, 2)


def test_an_agent_that_was_silent_before_has_the_grace_alone_until_it_speaks() -> None:
    silent = set[int]()
    beats(patience_of(0, 5, silent), 3 + 6, Wait(0, 1, 4))
    assert silent == {1}
    next_decision = patience_of(0, 5, silent)
    beats(next_decision, 3, Wait(0, 1, 0))
    assert not next_decision.exhausted(0, 1)
    beats(next_decision, 1, Wait(0, 1, 0))
    assert next_decision.exhausted(0, 1)
    silent.clear()
    assert not next_decision.exhausted(0, 1)


def test_the_grace_of_a_neighbour_begins_when_it_has_all_it_needs() -> None:
    """However long another one was waited for in the same round."""
    patience = patience_of(0, 1)
    beats(patience, 50, Wait(0, 1, 4))
    beats(patience, 4, Wait(0, 2, 4))
    assert patience.exhausted(0, 1)
    assert not patience.exhausted(0, 2)


def test_a_listener_has_more_time_in_the_view_of_others_than_in_its_own() -> None:
    near, far = patience_of(1, 5), patience_of(0, 5)
    wait = Wait(1, 7, 2)
    while not near.exhausted(1, 7):
        beats(near, 1, wait)
        beats(far, 1, wait)
    beats(far, 2 * Patience.SLACK - 1, wait)
    assert not far.exhausted(1, 7)
    beats(far, 1, wait)
    assert far.exhausted(1, 7)
