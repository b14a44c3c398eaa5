"""Adversarial schedules break no promise of streams, and their oracle notices planted faults."""

from collections import Counter

import pytest

from tmesh.consensus.streams import StreamAgent, tracker
from tmesh.consensus.streams.pool import TickPool

from .schedules import play


@pytest.mark.parametrize("seeds", [range(20), pytest.param(range(20, 170), marks=pytest.mark.slow)])
def test_schedules_keep_all_promises(seeds):
    happened = Counter()
    for seed in seeds:
        breaches, events = play(seed)
        assert not breaches, f"seed {seed}"
        happened += events
    assert {"restart", "late start", "trickster", "relayed", "repeat"} <= happened.keys()


@pytest.mark.parametrize(
    ("owner", "name", "fault", "breach"),
    [
        (StreamAgent, "_reserve", lambda *_: None, "signed two items"),
        (tracker.statistics, "median_low", max, "median of no proposal"),
        (TickPool, "list_wanted", lambda *_: b"", "of an honest proposer is not certified"),
    ],
)
def test_a_planted_fault_breaks_a_promise(owner, name, fault, breach, monkeypatch):
    monkeypatch.setattr(owner, name, fault)
    assert any(breach in text for seed in range(100) for text in play(seed)[0])
