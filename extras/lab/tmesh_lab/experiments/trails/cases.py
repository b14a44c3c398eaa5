"""The swarms of the tables, simulated or recorded, and the figures of their runs."""

import dataclasses
import functools
import itertools
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Drift, Sensor, Trail, fuse
from tmesh.support import checks
from tmesh_lab.experiments.trails import recordings
from tmesh_lab.experiments.trails.smoother import MeasurementGraph
from tmesh_robots.simulation.false_ranges import falsify
from tmesh_robots.simulation.flights import Flight, draw_flight
from tmesh_robots.simulation.geometry import compute_distances, turn_about_z
from tmesh_robots.simulation.scores import OFF_METRES, Score, score_map

#: Swarms of so many drones or more get a third of the seeds.
LARGE = 64

#: The lie of one drone that climbs and sinks among level ones, and reports the opposite.
CLIMBING = "climbing upside down"

#: Lies that only ablations need. The colluders fold the swarm by their own ranges alone, fake
#: ranges of a kilometre at both ends, or bend the swarm and claim to have no noise.
ONE_SIDED, DISTANT, BOASTING = "one-sided", "distant", "boasting"

#: The colluders keep their ranges true, and sight two of the honest drones 2 m too high.
SIGHTING = "sighting"


@dataclasses.dataclass(frozen=True)
class Plan:
    """The user's choices for a table."""

    seeds: range = range(30)
    only: str = ""  #: a regular expression that selects rows by their names
    data: Path | None = None  #: holds `turku-tracks`, `turku-ranges` and `uwb-robots`
    mrclam: Path | None = None  #: holds run 6 of MRCLAM
    picture: Path | None = None  #: for the Stanford diagram of the table `tracking`

    def select(self, names: Iterable[str]) -> list[str]:
        """Return the `names` that the user wants. Raises `InvalidInput` if there is none."""
        return checks.matching("--only", self.only, names)

    def list_recordings(self) -> dict[str, Callable[[], Iterator["Case"]]]:
        """Return the recordings whose folders are known, by name."""
        cuts = {
            "Turku, 30 s": (recordings.read_tracks, self.data, 30, 4),
            "Turku, 5 s": (recordings.read_tracks, self.data, 5, 4),
            "Turku, raw errors": (recordings.read_raw_tracks, self.data, 30, 4),
            "Turku, seven robots": (recordings.read_seven, self.data, 30, 3),
            "MRCLAM, 60 s": (recordings.read_mrclam, self.mrclam, 60, 16),
        }
        return {
            name: functools.partial(_cut_cases, read, folder, seconds, stride)
            for name, (read, folder, seconds, stride) in cuts.items()
            if folder
        }


@dataclasses.dataclass(frozen=True)
class Case:
    """One fusion's evidence, with the truth (n, 4) at each robot's newest odometry."""

    trails: Sequence[Trail]
    truth: FloatArray
    faults: int
    colluders: tuple[int, ...] = ()

    @property
    def honest(self) -> list[int]:
        """The robots that count in the figures."""
        return [robot for robot in range(len(self.trails)) if robot not in self.colluders]

    def run(self) -> "CaseRun":
        """Fuse the trails as a user does."""
        fused = fuse(self.trails, self.faults)
        run = CaseRun.judge(self, fused.value, fused.reasons, fused.spoofed)
        return dataclasses.replace(run, backed=fused.backed)


@dataclasses.dataclass(frozen=True)
class SwarmSetup:
    """A row of a table: flights with the `options` of `draw_flight`, in which some drones lie."""

    drones: int
    faults: int
    options: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    liars: int = 0
    lie: str = ""
    alter: Callable[[Flight], Flight] | None = None  #: changes each flight before any lie

    def __str__(self) -> str:
        return f"{self.drones} drones, f = {self.faults}"

    def draw_flights(self, seeds: range) -> Iterator[tuple[Flight, Case]]:
        """Yield each seed's flight as it is reported, and its case."""
        for seed in seeds[: math.ceil(len(seeds) / 3)] if self.drones >= LARGE else seeds:
            flight = draw_flight(self.drones, seed, **self.options)
            flight = self.alter(flight) if self.alter else flight
            has_gps = np.isfinite(flight.positions[:, 0, 0])
            candidates = np.flatnonzero(has_gps | (self.lie != "spoof"))
            liars = np.random.default_rng(seed).permutation(candidates)[: self.liars].tolist()
            flight = _tell_lie(flight, liars, self.lie, seed) if liars else flight
            trails = flight.to_trails()
            if self.lie == BOASTING:
                exact = dataclasses.replace(flight, sensor=Sensor(0, 0), drift=Drift(0, 0, 0))
                trails = [exact.to_trail(i) if i in liars else own for i, own in enumerate(trails)]
                for liar, peer in np.argwhere(flight.links & ~flight.links.T).tolist():
                    trails[peer].add_peer(liar)
            if self.lie == SIGHTING:
                _add_false_sightings(flight, liars, trails)
            yield flight, Case(trails, flight.truth[:, -1], self.faults, tuple(liars))

    def draw_cases(self, seeds: range) -> Iterator[Case]:
        """Yield each seed's case."""
        return (case for _, case in self.draw_flights(seeds))

    def run(self, seeds: range) -> "CaseRuns":
        """Fuse each seed's case."""
        return CaseRuns(map(Case.run, self.draw_cases(seeds)))


@dataclasses.dataclass(frozen=True)
class CaseRun:
    """The result of one case, and its score."""

    case: Case
    value: Any  #: a `TrailMap`, or None
    score: Score
    reasons: Mapping[int, str]
    spoofed: Sequence[int]
    backed: bool = False

    @classmethod
    def judge(
        cls, case: Case, value: Any, reasons: Mapping[int, str], spoofed: Sequence[int] = ()
    ) -> Self:
        """Compare the map `value` with the truth."""
        return cls(case, value, score_map(value, case.truth, case.honest), reasons, spoofed)


class CaseRuns(list[CaseRun]):
    """The runs of one row. All figures count honest robots only."""

    @property
    def placed(self) -> float:
        """The share of the robots with a pose."""
        return sum(len(run.score.placed) for run in self) / self._count_honest()

    @property
    def located(self) -> float:
        """The share of the robots with a position."""
        return sum(len(run.score.located) for run in self) / self._count_honest()

    @property
    def error(self) -> float:
        """The median error of the poses in metres, over the runs with several.

        A single pose has no error, since the fit lays it onto its truth.
        """
        return compute_median(run.score.error for run in self if run.score.placed[1:])

    @property
    def located_error(self) -> float:
        """The median error of all positions, with or without a pose."""
        return compute_median(run.score.located_error for run in self if run.score.located[1:])

    @property
    def robots_off(self) -> int:
        """The number of poses that are off."""
        return sum(len(run.score.off) for run in self)

    @property
    def off(self) -> int:
        """The number of runs in which a pose is off."""
        return sum(bool(run.score.off) for run in self)

    @property
    def located_off(self) -> int:
        """The number of runs in which a pose or a mere position is off."""
        return sum(bool(run.score.off) or run.score.located_worst > OFF_METRES for run in self)

    def compute_ratios(self) -> FloatArray:
        """Return each pose's error in x, y, z and heading, in its stated deviations: (poses, 4)."""
        ratios = [
            abs(residual) / np.sqrt(np.diag(run.value.covariances[robot])).clip(1e-12)
            for run in self
            if run.score.placed[1:]
            for robot, residual in run.score.residuals.items()
        ]
        return np.reshape(ratios, (-1, 4))

    def _count_honest(self) -> int:
        return sum(len(run.case.honest) for run in self)


def compute_median(numbers: Iterable[float]) -> float:
    """Return the median of the `numbers` that are not NaN; NaN if there is none."""
    known = [number for number in numbers if not math.isnan(number)]
    return float(np.median(known)) if known else math.nan


def format_figure(number: float, digits: int = 3) -> str:
    """Return a table's cell. A dash stands for NaN."""
    return "–" if math.isnan(number) else f"{number:,.{digits}f}"


def format_share(share: float) -> str:
    """Return a table's cell in percent."""
    return format_figure(100 * share, 1)


def to_graph(flight: Flight) -> MeasurementGraph:
    """Return an honest flight's measurements, with the noise that the simulator gave them."""
    steps, drift = np.diff(flight.truth, axis=1), flight.drift
    ways = np.linalg.norm(steps[..., :3], axis=-1)
    slips = np.sqrt(drift.metres**2 * ways + drift.idle_metres**2)
    # The floor keeps the weight of a parked drone's heading finite.
    swerves = np.radians(drift.degrees) * np.sqrt(abs(steps[..., 3]) + ways / 10 + 1e-4)
    pairs = np.argwhere(np.triu(flight.links))
    deviations, ranges = np.dstack([slips, slips, slips, swerves]), flight.ranges[tuple(pairs.T)]
    return MeasurementGraph(flight.odometry, deviations, pairs, ranges, flight.sensor.metres)


def _cut_cases(
    read: Callable[[Path], recordings.Dataset], folder: Path, seconds: float, stride: float
) -> Iterator[Case]:
    windows = read(folder).cut(seconds, stride)
    return (Case(trails, truth, (len(trails) - 1) // 3) for trails, truth in windows)


def _tell_lie(flight: Flight, liars: list[int], lie: str, seed: int) -> Flight:
    if lie == SIGHTING:
        return flight
    if lie == CLIMBING:
        return falsify(let_climb(flight, liars), liars, "upside-down", seed)
    lying = np.isin(range(len(flight.truth)), liars)[:, None, None]
    if lie == DISTANT:
        detours = 1000 * (lying | lying.swapaxes(0, 1))
        return dataclasses.replace(flight, ranges=flight.ranges + detours)
    false = falsify(flight, liars, {ONE_SIDED: "fold", BOASTING: "bend"}.get(lie, lie), seed)
    if lie == ONE_SIDED:  # the mean of both ends' ranges is the false one
        ranges = abs(flight.ranges + 2 * lying * (false.ranges - flight.ranges))
        return dataclasses.replace(flight, ranges=ranges)
    if lie == BOASTING:  # the honest ends report no ranges, and so no noise
        return dataclasses.replace(
            false, ranges=np.where(lying < lying.swapaxes(0, 1), np.nan, false.ranges)
        )
    return false


def _add_false_sightings(flight: Flight, liars: list[int], trails: list[Trail]) -> None:
    honest = [drone for drone in range(len(trails)) if drone not in liars]
    for liar, drone in itertools.product(liars, honest):
        offsets = flight.truth[drone, :, :3] - flight.truth[liar, :, :3]
        offsets[:, 2] += 2 * (drone in honest[:2])
        points = turn_about_z(offsets, -flight.truth[liar, :, 3])
        for time, point in zip(flight.times, points, strict=True):
            trails[liar].add_sighting(time, drone, point)


def let_climb(flight: Flight, drones: list[int]) -> Flight:
    """Let `drones` climb and sink by two metres, and keep the errors of all measurements."""
    truth, odometry = flight.truth.copy(), flight.odometry.copy()
    for poses in truth, odometry:
        poses[drones, :, 2] += 2 * np.sin(0.3 * flight.times)
    ranges = abs(flight.ranges + compute_distances(truth) - compute_distances(flight.truth))
    return dataclasses.replace(flight, truth=truth, odometry=odometry, ranges=ranges)
