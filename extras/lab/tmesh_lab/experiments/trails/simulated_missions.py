"""The simulated missions of the table `tracking`, by the names of their rows."""

import dataclasses
import itertools
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion import Drift, Trail
from tmesh_lab.experiments.trails.cases import CLIMBING, LARGE, let_climb
from tmesh_lab.experiments.trails.missions import Mission
from tmesh_lab.experiments.trails.searching_liars import SearchingLiars
from tmesh_robots.poses.trails.messages.encoded_map import MAX_PROTECTED
from tmesh_robots.simulation.false_ranges import TRAIL_LIES, falsify, shift_drones
from tmesh_robots.simulation.flights import ECHO_METRES, ECHO_SHARE, Flight, draw_flight
from tmesh_robots.simulation.kalman import filter_flight
from tmesh_robots.simulation.mishaps import cut_radio, reboot, reset_odometry
from tmesh_robots.simulation.missions import FIRST_KEYFRAME, FREE_SECONDS

#: Lies and events start at this second of the flight, or up to 29 s later, by the seed. They thus
#: meet all phases of the checkpoints.
ONSET = 60

#: The colluders' ranges put only the newcomer, drone 0, 6 m to the side.
MISPLACING = "misplacing"

#: The lies of `SearchingLiars`.
SEARCHING, ECHOING = "searching", "echoing"

#: Six surveyed anchors stand round the swarm, low and high in turn.
ANCHORS = {
    f"A{k}": np.array([5 + 14 * math.cos(k * math.tau / 6), 5 + 14 * math.sin(k * math.tau / 6), z])
    for k, z in enumerate(3 * [0.0, 10.0])
}

#: A moved anchor is shifted by 0.3 to 3 m, by the seed.
ANCHOR_SHIFTS = 0.3, 3.0


@dataclasses.dataclass(frozen=True)
class Event:
    """A mishap. `befall` takes a flight, and the keywords `start` and `stop`."""

    befall: Callable[..., Flight]
    seconds: int = 0
    hits_all: bool = False  #: else it hits drone 0


@dataclasses.dataclass(frozen=True)
class MissionSetup:
    """One row: after their free flight, the drones fly `pattern` for `seconds`."""

    drones: int
    faults: int
    pattern: str
    seconds: int = 300
    speed: float = 2.0
    lie: str = ""  #: the last f drones tell it
    event: Event | None = None
    every: int = 5  #: the seconds between two ticks
    spacing: float = 5.0
    blocked: float = 0.0  #: the share of the edges that are NLOS throughout
    gps: float = 0.0  #: the share of the drones with a receiver
    anchors: bool = False  #: whether all drones range to `ANCHORS`
    anchor_speed: float = 0.0  #: at which one of those moves after the onset, in m/s
    onset: int | None = None  #: the second at which the lie or the event starts, if not the seed's
    motion: str = "wander"  #: of the free flight

    @property
    def is_covered(self) -> bool:
        """Whether the levels' conditions hold: at most four liars."""
        return not (self.lie and self.faults > MAX_PROTECTED)

    def select_seeds(self, seeds: range) -> range:
        """Return the seeds that the row runs: a quarter for a large swarm."""
        return seeds[: math.ceil(len(seeds) / 4)] if self.drones >= LARGE else seeds

    def find_onset(self, seed: int) -> int:
        """Return the second at which the lie or the event starts."""
        return ONSET + 7 * seed % 30 if self.onset is None else self.onset

    def draw_flight(self, seed: int) -> Flight:
        """Return the flight as the drones report it."""
        flight = draw_flight(
            self.drones,
            seed,
            seconds=FREE_SECONDS + self.seconds,
            motion=self.motion,
            mission=self.pattern,
            speed=self.speed,
            spacing=self.spacing,
            blocked=self.blocked,
            gps=self.gps,
            heights=self.pattern != "level" and (self.pattern != "wander" or self.drones >= LARGE),
        )
        onset, liars = self.find_onset(seed), self._list_liars()
        if self.lie == MISPLACING:
            lying = np.isin(range(self.drones), liars)
            flight = shift_drones(flight, lying, np.random.default_rng(seed), victims=[0])
        elif self.lie == CLIMBING:
            flight = falsify(let_climb(flight, liars), liars, "upside-down", seed, onset)
        elif self.lie not in ("", SEARCHING, ECHOING):
            flight = falsify(flight, liars, self.lie, seed, onset)
        if self.event:
            flight = self.event.befall(flight, start=onset, stop=onset + self.event.seconds)
        return flight

    def draw(self, seed: int, *, filtered: bool = True) -> Mission:
        """Return a seed's mission. If it is `filtered` and has no event, it has the EKF's poses."""
        flight, liars = self.draw_flight(seed), self._list_liars()
        ticks = range(FIRST_KEYFRAME, len(flight.times), self.every)
        heard = np.asarray(np.isfinite(flight.ranges).any(axis=1) | self.anchors)
        counts = heard & np.isfinite(flight.odometry[..., 0])
        counts[liars] = False
        searching = partial(
            SearchingLiars, flight, liars, ANCHORS, seed, echoing=self.lie == ECHOING
        )
        return Mission(
            flight.times[ticks],
            partial(_replay, flight, ticks, heard, self._range_anchors(flight, seed)),
            self.faults,
            np.where(counts[..., None], flight.truth, np.nan).swapaxes(0, 1)[ticks],
            flight.links,
            filter_flight(flight)[ticks] if filtered and not self.event else None,
            anchored=self.anchors or self.gps > 0,
            open_liars=searching if self.lie in (SEARCHING, ECHOING) else None,
        )

    def _range_anchors(self, flight: Flight, seed: int) -> dict[str, FloatArray]:
        """Return the ranges (drones, seconds) to each anchor, with the noise of the others."""
        rng, ranges = np.random.default_rng([seed, len(ANCHORS)]), {}
        moved, step = rng.choice(list(ANCHORS)), rng.normal(size=3)
        seconds = np.maximum(flight.times - self.find_onset(seed), 0)[:, None]
        metres = np.minimum(
            self.anchor_speed * seconds, np.exp(rng.uniform(*np.log(ANCHOR_SHIFTS)))
        )
        for name, point in ANCHORS.items() if self.anchors else ():
            path = point + (name == moved) * metres * step / np.linalg.norm(step)
            distances = np.linalg.norm(flight.truth[..., :3] - path, axis=2)
            echoes = rng.exponential(ECHO_METRES, distances.shape)
            echoes *= rng.random(distances.shape) < ECHO_SHARE
            ranges[name] = rng.normal(distances + echoes, flight.sensor.metres)
        return ranges

    def _list_liars(self) -> list[int]:
        return list(range(self.drones - self.faults, self.drones)) if self.lie else []


def _replay(
    flight: Flight, ticks: Sequence[int], heard: BoolArray, anchors: Mapping[str, FloatArray]
) -> Iterator[list[Trail | None]]:
    """Yield the trails at `ticks`. A drone without any range has no radio, and cannot report."""
    for now, trails in enumerate(flight.replay()):
        for name, ranges in anchors.items():
            for trail, metres in zip(trails, ranges[:, now], strict=True):
                if trail:
                    trail.add_anchor(name, ANCHORS[name])
                    trail.add_range(flight.times[now], name, metres)
        if now in ticks:
            yield [trail if heard[drone, now] else None for drone, trail in enumerate(trails)]


def _join_late(flight: Flight, start: int, stop: int) -> Flight:
    return reboot(flight, 0, 0, stop)


def _cut_all_radios(flight: Flight, start: int, stop: int) -> Flight:
    for drone in range(len(flight.truth)):
        flight = cut_radio(flight, [drone], start, stop)
    return flight


def _mirror_first_map(flight: Flight, start: int, stop: int) -> Flight:
    """Negate all vertical odometry until `stop`. The ranges then fit the swarm upside down."""
    drones = range(len(flight.truth))
    return falsify(falsify(flight, drones, "upside-down", 0), drones, "upside-down", 0, stop)


def _build_wall(flight: Flight, start: int, stop: int) -> Flight:
    """Lengthen the ranges between the three drones with the least x and the others by 1.5 m."""
    sides, ranges = flight.truth[:, 0, 0].argsort().argsort() < 3, flight.ranges.copy()
    ranges[sides != sides[:, None], start:stop] += 1.5
    return dataclasses.replace(flight, ranges=ranges)


def _slow_gps_errors(flight: Flight, start: int, stop: int) -> Flight:
    """Let the errors of all positions last for two minutes. The receivers share half of each."""
    errors, kept = flight.positions - flight.truth[..., :3], math.exp(-1 / 120)
    errors = (errors + errors[0, ::-1]) / math.sqrt(2)
    for earlier, later in itertools.pairwise(errors.swapaxes(0, 1)):
        later[:] = kept * earlier + math.sqrt(1 - kept**2) * later
    return dataclasses.replace(flight, positions=flight.truth[..., :3] + errors)


def _understate_drift(flight: Flight, start: int, stop: int) -> Flight:
    drift = Drift(flight.drift.metres / 2.5, flight.drift.degrees / 2.5)
    return dataclasses.replace(flight, drift=drift)


HONEST = {
    "4 wander": MissionSetup(4, 1, "wander"),
    **{
        f"{drones} {pattern}": MissionSetup(drones, faults, pattern, seconds)
        for drones, faults, seconds in ((8, 2, 300), (16, 3, 300), (64, 9, 100))
        for pattern in ("wander", "level", "formation")
    },
    "8 level, 50 m apart": MissionSetup(8, 2, "level", 100, spacing=50),
    "8 formation at 10 m/s": MissionSetup(8, 2, "formation", speed=10),
    "8 formation, a tick each second": MissionSetup(8, 2, "formation", 100, every=1),
}

FOUR_LIES = "sudden-shift", "slow-shift", "slow-shrink", "fast-shrink"

_COLLUSIONS = (2, 7, "formation"), (3, 16, "formation"), (4, 16, "wander"), (5, 16, "wander")

LYING = {
    **{
        f"{liars} of {drones}, {pattern}, {lie}": MissionSetup(drones, liars, pattern, lie=lie)
        for liars, drones, pattern in _COLLUSIONS
        for lie in FOUR_LIES
    },
    "2 of 7, formation, spin": MissionSetup(7, 2, "formation", lie="spin"),
    "2 of 7, wander, mirror": MissionSetup(7, 2, "wander", 150, lie="mirror"),
    "2 of 7, level, upside down": MissionSetup(7, 2, "level", 150, lie=CLIMBING),
    "9 of 64, wander, slow-shift": MissionSetup(64, 9, "wander", 100, lie="slow-shift"),
}


def _in_formation(event: Event, lie: str = "") -> MissionSetup:
    return MissionSetup(8, 2, "formation", 90 + event.seconds, lie=lie, event=event, every=1)


EVENTS = {
    "newcomer": _in_formation(Event(_join_late)),
    "newcomer, 2 of 8 misplace it": _in_formation(Event(_join_late), MISPLACING),
    "odometry reset": _in_formation(Event(partial(reset_odometry, drone=0))),
    "odometry reset after a gap of 5 s": _in_formation(Event(partial(reset_odometry, drone=0), 5)),
    "reboot of 5 s": _in_formation(Event(partial(reboot, drone=0), 5)),
    "60 s without radio, one drone": _in_formation(Event(partial(cut_radio, drones=[0]), 60)),
    "60 s without radio, all": _in_formation(Event(_cut_all_radios, 60, hits_all=True)),
    "mirrored first map": MissionSetup(
        8, 2, "wander", 120, event=Event(_mirror_first_map, hits_all=True), onset=FIRST_KEYFRAME
    ),
}

FILES = {
    "single file, straight": MissionSetup(8, 2, "file"),
    "single file, with bends": MissionSetup(8, 2, "winding-file"),
}


def _search(pattern: str, lie: str = SEARCHING, **options: Any) -> MissionSetup:
    return MissionSetup(7, 2, pattern, 120, lie=lie, **options)


#: These rows test only the protection levels and the covariances.
THREATS = {
    "16 wander, f = 2": MissionSetup(16, 2, "wander", 150),
    "2 of 7, formation, searching": _search("formation"),
    "2 of 7, level, searching": _search("level"),
    "2 of 7, formation, echoing": _search("formation", ECHOING),
    "2 of 7, level, echoing": _search("level", ECHOING),
    "2 of 7, single file, echoing": _search("winding-file", ECHOING),
    "2 of 7, GPS, echoing": _search("wander", ECHOING, gps=1, spacing=10),
    "4 of 13, wander, echoing": MissionSetup(13, 4, "wander", 120, lie=ECHOING),
    "2 of 7, newcomer, searching": _search("wander", event=Event(_join_late)),
    "2 of 7, anchors, searching": _search("wander", anchors=True),
    "2 of 7, GPS, searching": _search("wander", gps=1, spacing=10),
    "8 wander, NLOS": MissionSetup(8, 2, "wander", 150, blocked=0.1),
    "16 formation, NLOS": MissionSetup(16, 3, "formation", 150, blocked=0.1),
    "2 of 7, wander, slow-shift, NLOS": MissionSetup(
        7, 2, "wander", 200, lie="slow-shift", blocked=0.1
    ),
    "2 of 16, wander, slow-shrink, NLOS": MissionSetup(
        16, 2, "wander", 200, lie="slow-shrink", blocked=0.1
    ),
    "8 wander, a wall": MissionSetup(8, 2, "wander", 180, spacing=10, event=Event(_build_wall, 90)),
    "8 wander, lasting GPS errors": MissionSetup(
        8, 2, "wander", 180, spacing=10, gps=1, event=Event(_slow_gps_errors)
    ),
    "8 wander, 2.5 times the stated drift": MissionSetup(
        8, 2, "wander", 180, event=Event(_understate_drift)
    ),
    "1 drone, an anchor jumps": MissionSetup(1, 0, "wander", anchors=True, anchor_speed=1e3),
    "1 drone, an anchor creeps": MissionSetup(1, 0, "wander", anchors=True, anchor_speed=0.015),
}

#: These liars choose the first map. The table pools the rows of all lies for each mission.
EARLY = {
    f"from the start, {liars} of {drones}, {pattern}, {lie}": MissionSetup(
        drones, liars, pattern, 60, lie=lie, onset=0
    )
    for liars, drones in ((2, 7), (4, 16))
    for pattern in ("wander", "formation", "level")
    for lie in TRAIL_LIES
} | {
    "from the start, 2 of 7, never climbing, upside down": MissionSetup(
        7, 2, "level", 60, lie=CLIMBING, onset=0, motion="level"
    )
}

SETUPS = HONEST | LYING | EVENTS | FILES | THREATS | EARLY
