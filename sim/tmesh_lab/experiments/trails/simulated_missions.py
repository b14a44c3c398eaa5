"""The simulated missions of the table `tracking`, by the names of their rows."""

import dataclasses
import math
from collections.abc import Callable, Iterator, Sequence
from functools import partial

import numpy as np

from tmesh.fusion import Trail
from tmesh.simulation.adversaries.false_ranges import falsify, shift_drones
from tmesh.simulation.swarm.flights import Flight, draw_flight
from tmesh.simulation.swarm.kalman import filter_flight
from tmesh.simulation.swarm.mishaps import cut_radio, reboot, reset_odometry
from tmesh.simulation.swarm.missions import FIRST_KEYFRAME, FREE_SECONDS
from tmesh_lab.experiments.trails.cases import CLIMBING, LARGE, let_climb
from tmesh_lab.experiments.trails.missions import Mission

#: Lies and events start at this second of the flight, or up to 29 s later, by the seed. They thus
#: meet all phases of the checkpoints and the audits.
ONSET = 60

#: The colluders' ranges put only the newcomer, drone 0, 6 m to the side.
MISPLACING = "misplacing"


@dataclasses.dataclass(frozen=True)
class Event:
    """A mishap. `befall` takes a flight, and the keywords `start` and `stop`."""

    befall: Callable[..., Flight]
    seconds: int = 0
    hits_all: bool = False  #: else it hits drone 0
    onset: int | None = None  #: in place of the seed's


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

    def select_seeds(self, seeds: range) -> range:
        """Return the seeds that the row runs: a quarter for a large swarm."""
        return seeds[: math.ceil(len(seeds) / 4)] if self.drones >= LARGE else seeds

    def find_onset(self, seed: int) -> int:
        """Return the second at which the lie or the event starts."""
        return (self.event and self.event.onset) or ONSET + 7 * seed % 30

    def draw_flight(self, seed: int) -> Flight:
        """Return the flight as the drones report it."""
        flight = draw_flight(
            self.drones,
            seed,
            seconds=FREE_SECONDS + self.seconds,
            mission=self.pattern,
            speed=self.speed,
            spacing=self.spacing,
            heights=self.pattern != "level" and (self.pattern != "wander" or self.drones >= LARGE),
        )
        onset, liars = self.find_onset(seed), self._list_liars()
        if self.lie == MISPLACING:
            lying = np.isin(range(self.drones), liars)
            flight = shift_drones(flight, lying, np.random.default_rng(seed), victims=[0])
        elif self.lie == CLIMBING:
            flight = falsify(let_climb(flight, liars), liars, "upside-down", seed, onset)
        elif self.lie:
            flight = falsify(flight, liars, self.lie, seed, onset)
        if self.event:
            flight = self.event.befall(flight, start=onset, stop=onset + self.event.seconds)
        return flight

    def draw(self, seed: int) -> Mission:
        """Return a seed's mission. Only those without an event get the EKF's poses."""
        flight = self.draw_flight(seed)
        ticks = range(FIRST_KEYFRAME, len(flight.times), self.every)
        counts = np.isfinite(flight.ranges).any(axis=1) & np.isfinite(flight.odometry[..., 0])
        counts[self._list_liars()] = False
        return Mission(
            flight.times[ticks],
            partial(_replay, flight, ticks),
            self.faults,
            np.where(counts[..., None], flight.truth, np.nan).swapaxes(0, 1)[ticks],
            flight.links,
            None if self.event else filter_flight(flight)[ticks],
        )

    def _list_liars(self) -> list[int]:
        return list(range(self.drones - self.faults, self.drones)) if self.lie else []


def _replay(flight: Flight, ticks: Sequence[int]) -> Iterator[list[Trail | None]]:
    """Yield the trails at `ticks`. A drone without any range has no radio, and cannot report."""
    for now, trails in enumerate(flight.replay()):
        if now in ticks:
            heard = np.isfinite(flight.ranges[:, :, now]).sum(axis=1)
            yield [trail if heard[drone] else None for drone, trail in enumerate(trails)]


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


HONEST = {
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

LYING = {
    **{
        f"{liars} of {drones}, {pattern}, {lie}": MissionSetup(drones, liars, pattern, lie=lie)
        for liars, drones, pattern in ((2, 7, "formation"), (3, 16, "formation"), (5, 16, "wander"))
        for lie in FOUR_LIES
    },
    "2 of 7, formation, spin": MissionSetup(7, 2, "formation", lie="spin"),
    "2 of 7, wander, mirror against audits": MissionSetup(7, 2, "wander", 150, lie="mirror"),
    "2 of 7, level, upside down against audits": MissionSetup(7, 2, "level", 150, lie=CLIMBING),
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
        8, 2, "wander", 120, event=Event(_mirror_first_map, hits_all=True, onset=FIRST_KEYFRAME)
    ),
}

FILES = {
    "single file, straight": MissionSetup(8, 2, "file"),
    "single file, with bends": MissionSetup(8, 2, "winding-file"),
}

SETUPS = HONEST | LYING | EVENTS | FILES
