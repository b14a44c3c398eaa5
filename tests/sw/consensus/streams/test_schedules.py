"""Adversarial schedules break no promise of streams, and their oracle notices planted faults."""

from collections import Counter

import pytest

from tmesh.consensus.streams import StreamAgent, TickCertificate, agent, tracker
from tmesh.consensus.streams.claims import Claims
from tmesh.consensus.streams.fetcher import Fetcher
from tmesh.consensus.streams.message import MAX_BYTES
from tmesh.consensus.streams.pool import TickPool
from tmesh.consensus.streams.receipts import Receipts

from .schedules import play


@pytest.mark.parametrize("seeds", [range(20), pytest.param(range(20, 170), marks=pytest.mark.long)])
def test_schedules_keep_all_promises(seeds):
    happened = Counter()
    for seed in seeds:
        breaches, events = play(seed, tracks=bool(seed % 2))
        assert not breaches, f"seed {seed}"
        happened += events
    assert {"restart", "late start", "trickster", "relayed", "repeat"} <= happened.keys()
    assert {"replayer", "long message", "many streams", "starts alone"} <= happened.keys()
    assert {"checkpoint", "fetch", "new track"} <= happened.keys()


def trust_one_receipt(self, tick, opened):
    return any(
        reference in item.body and author != self._me
        for pool, _, reference in self._opened
        for author, item in pool.proposals.items()
        if pool.tick == tick
    )


def keep_the_latest_eight(self, author, stream, signed, now):
    claims = self._claims[author]
    claims[stream] = signed
    if len(claims) <= 8:
        return None
    del claims[loser := min(claims, key=claims.get)]
    return loser


def open_after_the_bound(self, repeat=tracker.Tracker._repeat):
    self._open(self._first) if self.tick < self._first else repeat(self)


def reserve_a_second(self, stream, tick):
    if tick > self._bounds.get(stream.id, 0):
        self._store(stream, tick + round(1 / stream.period) - 1)


#: By name: the patches, and the breach that they cause.
FAULTS = {
    "no bound": ([(StreamAgent, "_reserve", lambda *_: None)], "signed two items"),
    "no median": ([(tracker.statistics, "median_low", max)], "median of no proposal"),
    "no fetch": ([(TickPool, "list_wanted", lambda *_: b"")], "is not certified"),
    "no receipts": ([(Receipts, "proves", lambda *_: True)], "takes the old tick"),
    "one receipt": ([(Receipts, "proves", trust_one_receipt)], "takes the old tick"),
    "any length": ([(agent, "find_max_bytes", lambda _: MAX_BYTES)], "decodes a message"),
    "claims by time": ([(Claims, "renew", keep_the_latest_eight)], "no certificates"),
    "endless claims": ([(StreamAgent, "_drop_if_unclaimed", lambda *_: None)], "memory grows"),
    "starts add up": (
        [
            (tracker.Tracker, "_repeat", open_after_the_bound),
            (StreamAgent, "_reserve", reserve_a_second),
        ],
        "no certificates",
    ),
}
TRACKING_FAULTS = {
    "any start": ([(TickPool, "_rolls_back", lambda *_: False)], "rolls the track back"),
    "any checkpoint": ([(TickCertificate, "_verify_under", lambda *_: None)], "no certified"),
    "no checkpoint served": ([(Fetcher, "serve", lambda *_: None)], "no certificates"),
}


@pytest.mark.slow_cases(name=["claims by time", "one receipt", "no receipts", "starts add up"])
@pytest.mark.slow_cases(name=["any start", "any checkpoint"])
@pytest.mark.parametrize("name", FAULTS | TRACKING_FAULTS)
def test_a_planted_fault_breaks_a_promise(name, monkeypatch):
    patches, breach = (FAULTS | TRACKING_FAULTS)[name]
    for patch in patches:
        monkeypatch.setattr(*patch)
    assert any(
        breach in text for seed in range(100) for text in play(seed, name in TRACKING_FAULTS)[0]
    )
