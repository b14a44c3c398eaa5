"""One agent's part in streams, as a state machine: docs/protocol.md specifies it.

`StreamAgent` has a `StreamRelay` for each stream that it hears of, and a `Tracker` for each that
its user started. The relay keeps each recent tick's items in a `TickPool`. `Claims` bounds the
relays, and `Receipts` tells a current tick from a replayed one.

A stream of trails tracks from its relay's `Checkpoints`. The `Fetcher` gets the missing ones.
"""

from tmesh.consensus.streams.agent import StreamAgent
from tmesh.consensus.streams.certificate import TickCertificate
from tmesh.consensus.streams.effects import (
    Acquired,
    Estimate,
    OtherRate,
    Settled,
    StoreBound,
    StreamEffect,
)
from tmesh.consensus.streams.items import StreamName

__all__ = [
    "Acquired",
    "Estimate",
    "OtherRate",
    "Settled",
    "StoreBound",
    "StreamAgent",
    "StreamEffect",
    "StreamName",
    "TickCertificate",
]
