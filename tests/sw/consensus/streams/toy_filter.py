"""A cheap stand-in for the tracking of trails, so that many schedules can have checkpoints.

Its evidence is a point (agent, time). Its value is `T` and the CBOR array [the checkpoint that it
started from, the one that it carries, the value of the points].
"""

import contextlib
import dataclasses
import hashlib
from typing import NamedTuple
from unittest import mock

import cbor2

from tmesh.consensus.streams import certificate, pool, tracker
from tmesh.fusion import Value
from tmesh.support.errors import InvalidInput

from .harness import Swarm

#: A doubtful track fails at this checkpoint. An acquisition then challenges it.
FAILURE = 3


class State(NamedTuple):
    """A checkpoint. `history` hashes all values that led to it, and `track` those to its start."""

    advances: int
    time: float
    tracked: bool
    history: bytes
    track: bytes


def read_state(checkpoint):
    return State(*cbor2.loads(checkpoint))


@dataclasses.dataclass(frozen=True)
class ToyValue(Value):
    start: bytes = b""
    checkpoint: bytes = b""
    result: object = dataclasses.field(default=None, compare=False)

    @property
    def track(self):
        state = self.checkpoint or self.start
        return read_state(state).track if state else None

    @classmethod
    def decode(cls, encoded):
        try:
            start, checkpoint, points = cbor2.loads(encoded[1:])
            state, point = checkpoint and read_state(checkpoint), Value.decode(points)
        except cbor2.CBORError, TypeError, ValueError:
            raise InvalidInput("no value of the toy filter") from None
        return cls(encoded, "toy", point.backed, False, state, start, checkpoint, point.result)


class ToyKind:
    """Its private checkpoints are like any other."""

    mark_private = fork_track = staticmethod(lambda checkpoint, *_: checkpoint)


@contextlib.contextmanager
def treat_points_as_trails():
    with (
        mock.patch.object(certificate, "Value", ToyValue),
        mock.patch.object(pool, "is_tracked", bool),
        mock.patch.object(tracker, "get_tracking", return_value=ToyKind),
    ):
        yield


class TrackingSwarm(Swarm):
    """Runs the toy filter, within `treat_points_as_trails`."""

    #: The seconds of evidence between two checkpoints; None fuses plain points.
    interval = 0.45
    #: Whether the first track is doubtful, and whether the acquisition then replaces it.
    is_doubtful, challenge_wins = False, True
    #: The time before which acquisitions fail, and by agent the seconds of one.
    observable_from, search_seconds = 0, 7 * (0,)

    def is_search(self, job):
        """Tell whether a job runs an acquisition, for a first map or as a challenge."""
        if not job.checkpoint:
            return True
        is_failing = self.is_doubtful and read_state(job.checkpoint).advances == FAILURE
        section = frozenset(job.reports.items()), job.faults, job.checkpoint
        return is_failing and bool(self._fuse(*section).checkpoint)

    def _time_collapse(self, computer, job):
        seconds = self.search_seconds[computer.signer.author]
        return computer.collapse_seconds + (seconds and seconds * self.is_search(job))

    def _collapse(self, reports, faults, start):
        point = super()._collapse(reports, faults, None)
        if self.interval is None:
            return point
        state, history = None, hashlib.sha256(start + point.encoded).digest()[:8]
        time = float(point.result[1]) if point.kind else 0
        if not start and point.backed and time >= self.observable_from:
            state = State(1, time, False, history, history)
        elif start and abs(time - (old := read_state(start)).time) >= self.interval:
            is_replaced = self.is_doubtful and self.challenge_wins and old.advances == FAILURE
            track = history if is_replaced else old.track
            state = State(old.advances + 1, time, not is_replaced, history, track)
        checkpoint = cbor2.dumps(state) if state else b""
        return ToyValue.decode(b"T" + cbor2.dumps([start, checkpoint, point.encoded]))
