"""What the streams of `Node` and `Client` share: their options, and their ticks."""

import asyncio
import dataclasses
import threading

from tmesh.consensus.streams import Estimate, StreamName, TickCertificate
from tmesh.node.streams.recording import Recorder
from tmesh.support import checks

#: The periods after which evidence is too old, unless the caller says otherwise.
MAX_AGE_PERIODS = 10

#: The most ticks that wait for their end. More can wait only if a socket's reader missed some.
_UNSETTLED = 32


def check_max_age(stream: StreamName, max_age: float | None) -> float:
    """Return the seconds after which a stream's evidence is too old."""
    if max_age is None:
        return MAX_AGE_PERIODS * stream.period
    return checks.positive("max_age", max_age)


@dataclasses.dataclass(eq=False)
class BaseTick[FlagT: (asyncio.Event, threading.Event)]:
    """One tick of a stream at this node. Ticks rise by (`generation`, `number`, `count`)."""

    #: The number of changes of members so far. Each starts the tick numbers again.
    generation: int
    estimate: Estimate
    _ended: FlagT = dataclasses.field(repr=False)
    _certificate: TickCertificate | None = dataclasses.field(default=None, repr=False)
    _handle: object = dataclasses.field(default=None, repr=False)

    @property
    def number(self) -> int:
        """The tick's number, which is the same at all nodes."""
        return self.estimate.number

    @property
    def count(self) -> int:
        """The periods for which the tick has stood still without a quorum; usually 0."""
        return self.estimate.count

    def settle(self, certificate: TickCertificate | None) -> None:
        """End the tick, and wake the callers that wait for its certificate."""
        self._certificate = certificate
        self._ended.set()
        self._handle = None

    def keep_alive(self, handle: object) -> None:
        """Keep the stream's handle until this tick ends, so that its certificate can still come."""
        self._handle = handle
        if self._ended.is_set():
            self._handle = None


class Unsettled:
    """The ticks that wait for their certificates, which also go to `recorder` if there is one."""

    def __init__(self, recorder: Recorder | None) -> None:
        self._recorder = recorder
        self._ticks: dict[tuple[int, int], BaseTick[asyncio.Event] | BaseTick[threading.Event]] = {}

    def add(self, tick: BaseTick[asyncio.Event] | BaseTick[threading.Event]) -> None:
        """Keep a tick until it ends."""
        self._ticks[tick.number, tick.count] = tick
        if len(self._ticks) > _UNSETTLED:
            self._ticks.pop(next(iter(self._ticks))).settle(None)

    def settle(self, number: int, count: int, certificate: TickCertificate | None) -> None:
        """End a tick. Raises `TMeshError` if its certificate cannot be recorded."""
        try:
            if self._recorder is not None and certificate is not None:
                self._recorder.add(certificate)
        finally:
            if tick := self._ticks.pop((number, count), None):
                tick.settle(certificate)

    def drop_all(self) -> None:
        """End all ticks without a certificate."""
        while self._ticks:
            self._ticks.popitem()[1].settle(None)
