"""A cheap stand-in for the tracking of trails, so that many schedules can have checkpoints.

Its evidence is a point (agent, time). Its value is `T` and the CBOR array [the checkpoint that it
started from, the one that it carries, whether it audited, the value of the points].
"""

import contextlib
import dataclasses
import hashlib
from typing import NamedTuple
from unittest import mock

import cbor2

from tmesh.consensus.streams import auditor, certificate, pool
from tmesh.fusion import Value
from tmesh.support.errors import InvalidInput

from .harness import Swarm

#: Each third checkpoint is due for an audit.
AUDIT_INTERVAL = 3


class State(NamedTuple):
    """A checkpoint. `history` hashes all values that led to it."""

    advances: int
    time: float
    tracked: bool
    is_mirrored: bool
    history: bytes


def read_state(checkpoint):
    return State(*cbor2.loads(checkpoint))


@dataclasses.dataclass(frozen=True)
class ToyValue(Value):
    start: bytes = b""
    checkpoint: bytes = b""
    result: object = dataclasses.field(default=None, compare=False)

    @classmethod
    def decode(cls, encoded):
        try:
            start, checkpoint, _, points = cbor2.loads(encoded[1:])
            state, point = checkpoint and read_state(checkpoint), Value.decode(points)
        except (cbor2.CBORError, TypeError, ValueError):
            raise InvalidInput("no value of the toy filter") from None
        return cls(encoded, "toy", point.backed, False, state, start, checkpoint, point.result)


@contextlib.contextmanager
def treat_points_as_trails():
    def is_audit_due(checkpoint):
        return read_state(checkpoint).advances % AUDIT_INTERVAL == 0

    with (
        mock.patch.object(certificate, "Value", ToyValue),
        mock.patch.object(pool, "is_trail", bool),
        mock.patch.object(auditor, "is_audit_due", is_audit_due),
    ):
        yield


class TrackingSwarm(Swarm):
    """Runs the toy filter, within `treat_points_as_trails`."""

    #: The seconds of evidence between two checkpoints; None fuses plain points.
    interval = 0.45
    #: Whether a first map is wrong, so that an audit wins.
    starts_mirrored = False
    #: The time before which acquisitions fail, and by agent the seconds of one, or of an audit.
    observable_from, search_seconds = 0, 7 * (0,)

    def _time_collapse(self, computer, job):
        is_search = job.audit or not job.checkpoint
        return computer.collapse_seconds + is_search * self.search_seconds[computer.signer.author]

    def _collapse(self, reports, faults, start, audit):
        point = super()._collapse(reports, faults, None, False)
        if self.interval is None:
            return point
        state, history = None, hashlib.sha256(start + point.encoded).digest()[:8]
        time = float(point.result[1]) if point.kind else 0
        if not start and point.backed and time >= self.observable_from:
            state = State(1, time, False, self.starts_mirrored, history)
        elif start and (audit or abs(time - read_state(start).time) >= self.interval):
            old = read_state(start)
            wins = audit and old.is_mirrored
            state = State(old.advances + 1, time, not wins, old.is_mirrored and not wins, history)
        checkpoint = cbor2.dumps(state) if state else b""
        return ToyValue.decode(b"T" + cbor2.dumps([start, checkpoint, audit, point.encoded]))
