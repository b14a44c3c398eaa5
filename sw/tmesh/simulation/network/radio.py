"""A simulated radio channel that all radios share, with airtime, back-off and collisions.

A radio can receive a frame only if the channel was quiet when that frame started. A second frame
that overlaps it is lost, and may corrupt the first. All frames in range are equally strong, and
those out of range do not interfere. Broadcast frames have no acknowledgement, so a radio never
repeats one.
"""

import dataclasses
import heapq
import itertools
import math
import random
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from tmesh.simulation.network.radio_profiles import RadioProfile
from tmesh.support.errors import InvalidInput

_MICROSECONDS = 1e6


class Transmission(NamedTuple):
    """A frame that a radio has finished sending, or has given up on, at `time` in seconds."""

    time: float
    source: int
    frame: Any
    #: The stations that got it whole. None did if it was dropped for a busy channel.
    receivers: list[int]


@dataclasses.dataclass(slots=True, eq=False)
class _Station:
    """The state of one radio. Times are in microseconds."""

    number: int
    #: The frames to send, with their sizes. The first stays until its transmission ends.
    queue: deque[tuple[Any, int]] = dataclasses.field(default_factory=deque)
    #: The number of its one valid event in the agenda. Changing this number cancels the event.
    event: int = -1
    attempt: int = 0
    #: The slots of a back-off that can be paused, counted from `backoff_start`; otherwise None.
    backoff: int | None = None
    backoff_start: int = 0
    rested_at: int = 0
    is_sending: bool = False
    #: The stations in range when its present frame started.
    audience: Mapping[int, float] = dataclasses.field(default_factory=dict)
    #: The number of frames that it senses, and the end of the last of them.
    sensed: int = 0
    busy_until: int = 0
    #: The sender that it has locked onto, the end of that frame, and the frame's chance to survive.
    locked_on: int | None = None
    locked_until: int = 0
    survival: float = 0.0


class RadioMedium:
    """Simulates radios (*stations*) that share one channel; deterministic for a given `rng`.

    Parameters
    ----------
    links
        For each station, a mapping from each station in its range to the probability that a frame
        arrives there, without collisions. Assign to this attribute when the mesh changes.

    Attributes
    ----------
    frames, bytes, airtime
        The totals that each station put on air: bytes with headers, and airtime in seconds.
    delivered, collided, faded
        How often a frame reached a station in range, was lost there in a collision, or was lost
        there on a weak link.
    dropped
        The number of frames that were never sent, because the channel stayed busy.
    received
        The bytes that reached all stations, with headers.
    """

    def __init__(
        self, profile: RadioProfile, links: Sequence[Mapping[int, float]], rng: np.random.Generator
    ) -> None:
        self.profile, self.links = profile, links
        self.frames, self.bytes = [0] * len(links), [0] * len(links)
        self.airtime = [0.0] * len(links)
        self.delivered = self.collided = self.faded = self.dropped = self.received = 0
        self._stations = [_Station(number) for number in range(len(links))]
        # Python's generator draws single numbers much faster than NumPy's.
        self._draw = random.Random(rng.bytes(16)).random
        self._agenda: list[
            tuple[int, int, _Station, Callable[[_Station], Transmission | None]]
        ] = []
        self._events = itertools.count()
        self._now = 0

    @property
    def next_time(self) -> float:
        """The time of the next event, in seconds; infinity on a silent channel."""
        return self._agenda[0][0] / _MICROSECONDS if self._agenda else math.inf

    def queue_frame(self, time: float, source: int, frame: Any, size: int) -> None:
        """Give a station a frame with `size` bytes of payload, at a time in seconds.

        The caller must have advanced the medium to that time. Raises `InvalidInput` for a frame
        that is too large for the radio.
        """
        if size > self.profile.payload_bytes:
            limit = self.profile.payload_bytes
            raise InvalidInput(f"frame: it has {size} bytes, and the radio carries {limit}")
        station = self._stations[source]
        station.queue.append((frame, size))
        if len(station.queue) == 1:
            start = max(round(time * _MICROSECONDS), self._now, station.rested_at)
            self._schedule(start, station, self._start_backoff)

    def advance(self, until: float) -> Iterator[Transmission]:
        """Simulate the channel up to `until` seconds, and yield each transmission as it ends.

        The caller may queue more frames while it iterates.
        """
        while self._agenda and self._agenda[0][0] / _MICROSECONDS <= until:
            self._now, event, station, handle = heapq.heappop(self._agenda)
            if event == station.event and (transmission := handle(station)):
                yield transmission

    def _schedule(
        self, time: int, station: _Station, handle: Callable[[_Station], Transmission | None]
    ) -> None:
        station.event = next(self._events)
        heapq.heappush(self._agenda, (time, station.event, station, handle))

    # Access to the channel

    def _start_backoff(self, station: _Station) -> None:
        profile = self.profile
        slots = int(self._draw() * profile.windows[station.attempt])
        if profile.pauses_backoff:
            station.backoff = slots
            if not station.sensed:
                self._resume_backoff(station, slots)
        else:
            end = self._now + slots * profile.slot + profile.sensing
            self._schedule(end, station, self._sense_channel)

    def _resume_backoff(self, station: _Station, slots: int) -> None:
        station.backoff_start = self._now + self.profile.sensing
        self._schedule(station.backoff_start + slots * self.profile.slot, station, self._turn_round)

    def _pause_backoff(self, station: _Station, slots: int) -> None:
        elapsed = max(self._now - station.backoff_start, 0) // self.profile.slot
        station.backoff, station.event = slots - elapsed, -1

    def _sense_channel(self, station: _Station) -> Transmission | None:
        station.attempt += 1
        if station.busy_until <= self._now - self.profile.sensing:
            self._turn_round(station)
        elif station.attempt < len(self.profile.windows):
            self._start_backoff(station)
        else:
            self.dropped += 1
            return self._dequeue_frame(station, [])
        return None

    def _turn_round(self, station: _Station) -> None:
        """Switch a radio from listening to sending, and start its frame after the turnaround time.

        Until then, other radios still sense an idle channel, which can cause a collision.
        """
        station.is_sending, station.backoff, station.locked_on = True, None, None
        self._schedule(self._now + self.profile.turnaround, station, self._start_frame)

    def _dequeue_frame(self, station: _Station, receivers: list[int]) -> Transmission:
        frame, _ = station.queue.popleft()
        station.attempt = 0
        if station.queue:
            self._schedule(max(self._now, station.rested_at), station, self._start_backoff)
        return Transmission(self._now / _MICROSECONDS, station.number, frame, receivers)

    # Frames on air

    def _start_frame(self, sender: _Station) -> None:
        profile, source, size = self.profile, sender.number, sender.queue[0][1]
        airtime = profile.compute_airtime(size)
        self.frames[source] += 1
        self.bytes[source] += profile.header_bytes + size
        self.airtime[source] += airtime / _MICROSECONDS
        end, sender.audience = self._now + airtime, self.links[source]
        for number in sender.audience:
            station = self._stations[number]
            station.sensed += 1
            station.busy_until = max(station.busy_until, end)
            if station.sensed > 2:
                station.locked_on = None
            elif station.locked_on is not None:
                overlap = min(end, station.locked_until) - self._now
                bits = overlap * profile.symbol_bits / profile.symbol
                station.survival *= (1 - profile.overlap_error) ** bits
            elif station.sensed == 1 and not station.is_sending:
                station.locked_on, station.locked_until, station.survival = source, end, 1.0
                if station.backoff is not None:
                    self._pause_backoff(station, station.backoff)
        self._schedule(end, sender, self._end_frame)

    def _end_frame(self, sender: _Station) -> Transmission:
        receivers = []
        for number, quality in sender.audience.items():
            station, survival = self._stations[number], 0.0
            if station.locked_on == sender.number:
                station.locked_on, survival = None, station.survival
            draw = self._draw()
            if draw < survival * quality:
                receivers.append(number)
            elif draw < survival:
                self.faded += 1
            else:
                self.collided += 1
            station.sensed -= 1
            if not station.sensed and station.backoff is not None:
                self._resume_backoff(station, station.backoff)
        self.delivered += len(receivers)
        self.received += len(receivers) * (self.profile.header_bytes + sender.queue[0][1])
        sender.is_sending, sender.rested_at = False, self._now + self.profile.spacing
        return self._dequeue_frame(sender, receivers)
