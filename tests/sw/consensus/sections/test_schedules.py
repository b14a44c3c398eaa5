"""A sample of `make sections`, and the planted bugs that its oracle must catch."""

from collections.abc import Callable
from typing import Any

import pytest

from tmesh.consensus.finality.rules import Rules
from tmesh.consensus.sections import instance
from tmesh.consensus.sections.ballot import Ballot
from tmesh.consensus.sections.relay import Relay
from tmesh.consensus.sections.scope import AgentScope
from tmesh.consensus.sections.section import Section

from . import harness
from .oracle import Violation
from .schedules import RadioSchedule, TransactionSchedule, run_schedules

compute_value = harness.compute_value


def return_always(result: object) -> Callable[..., Any]:
    return lambda *_: result


def trust_lowest_report(reports: Any, agents: int, faults: int) -> Any:
    return compute_value((min(reports, key=lambda report: report[1]),), agents, faults)


def close_at_once(section: Section) -> bool:
    was_open, section.closed_with = not section.closed_with, section.covered
    return was_open


#: Each bug: the replaced attribute, its replacement, and the oracle's complaint.
BUGS: dict[str, tuple[object, str, object, str]] = {
    "no journal": (AgentScope, "persist", AgentScope.remember_entry, "sent before stored"),
    "restart forgets votes": (Ballot, "resume", return_always(None), "twice|abandoned"),
    "abstains after opening": (Section, "has_opened", False, "signed twice: form 3"),
    "small quorum": (Rules, "quorum", 2, "without a lock|two values"),
    "commits do not bind": (Rules, "_is_free_for", return_always(True), "abandoned"),
    "any proposal covers": (instance.Listing, "covers", return_always(True), "left out"),
    "closes at once": (Section, "try_closing", close_at_once, "left out|unfit"),
    "no proposals": (instance.Instance, "_propose", return_always(None), "no end"),
    "no repair of losses": (Relay, "_beat", return_always(None), "no end"),
    "minimum for median": (harness, "compute_value", trust_lowest_report, "unfit"),
}


def test_adversarial_schedules_keep_every_promise() -> None:
    counts = run_schedules(40)
    assert counts["commits in several epochs"] >= 5
    assert counts["restart between two effects"] >= 5


@pytest.mark.slow
def test_adversarial_schedules_keep_every_promise_on_a_radio() -> None:
    counts = run_schedules(6, 0, None, RadioSchedule)
    counts += run_schedules(4, 6, harness.STAND_IN, RadioSchedule)
    assert counts["commit after epoch 1"] >= 3
    assert counts["restart"] >= 3
    assert all(counts[f"quick turn: {reason}"] for reason in ("forward", "order", "answer"))


@pytest.mark.slow
def test_no_slot_commits_two_transactions() -> None:
    counts = run_schedules(40, 0, None, TransactionSchedule)
    features = "transaction: commit", "transaction across a partition", "restart", "fraud proof"
    assert all(counts[feature] for feature in features)


@pytest.mark.slow_cases(bug=["any proposal covers"])
@pytest.mark.parametrize("bug", BUGS)
def test_the_oracle_catches_a_planted_bug(bug: str, monkeypatch: pytest.MonkeyPatch) -> None:
    owner, name, replacement, complaint = BUGS[bug]
    monkeypatch.setattr(owner, name, replacement)
    with pytest.raises(Violation, match=complaint):
        run_schedules(1000)
