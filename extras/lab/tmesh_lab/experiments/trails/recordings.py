"""Public recordings of real robots, with their truth. The robots' measured.md has the credits."""

import dataclasses
import functools
import itertools
from collections import defaultdict
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import RigidTransform

from tmesh.core.numeric import FloatArray
from tmesh.formats.text import read_text
from tmesh.fusion import Drift, Sensor, Trail
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.assembly import build_log
from tmesh_robots.poses.logs.entries import Entry
from tmesh_robots.poses.logs.files import read_trails
from tmesh_robots.poses.logs.log import TrailLog

CLEAN_RADIO = Sensor(0.06, range_share=0)
RAW_RADIO = Sensor(0.15, range_share=0, bias_metres=0.5)
TURKU_DRIFT = Drift(0.04, 3)

MRCLAM_CAMERA = Sensor(0.05, range_share=0.03, bearing_degrees=1.1)
MRCLAM_DRIFT = Drift(0.06, 6, idle_metres=0.01)
MRCLAM_ROBOTS = 5

#: Seconds between two samples of odometry that is simulated, or thinned out.
SAMPLE_SECONDS = 0.1


class RecordedWindow(NamedTuple):
    """Each robot's trail, and its true x, y, z and heading at its newest odometry, (robots, 4)."""

    trails: list[Trail]
    truth: FloatArray


@dataclasses.dataclass(frozen=True, eq=False)
class Dataset:
    """A log, and the truth about its robots and landmarks by their names."""

    log: TrailLog
    truth: Mapping[str, FloatArray]  #: rows of time, x, y, z and a heading that does not wrap
    landmarks: Mapping[str, FloatArray]

    @functools.cached_property
    def odometry(self) -> list[tuple[FloatArray, RigidTransform]]:
        """The times and poses of each robot's odometry."""
        return self.log.collect_odometry()

    def find_span(self) -> tuple[float, float]:
        """Return the first and the last time at which all robots have odometry and truth."""
        clocks = [times for times, _ in self.odometry] + [t[:, 0] for t in self.truth.values()]
        return max(times[0] for times in clocks), min(times[-1] for times in clocks)

    def find_truth(self, times: FloatArray) -> FloatArray:
        """Return the true poses (times, robots, 4) at each robot's newest odometry."""
        poses = [
            interpolate(self.truth[name], clock[np.searchsorted(clock, times, "right") - 1])[:, 1:]
            for name, (clock, _) in zip(self.log.names, self.odometry, strict=True)
        ]
        return np.stack(poses, axis=1)

    def cut(self, seconds: float, stride: float) -> Iterator[RecordedWindow]:
        """Yield a window of `seconds` every `stride` seconds. Each starts from nothing."""
        first, last = self.find_span()
        ends = np.arange(first + seconds, last, stride)
        for end, truth in zip(ends.tolist(), self.find_truth(ends), strict=True):
            trails = next(self.log.replay([end], start=end - seconds))
            yield RecordedWindow([trail for trail in trails if trail is not None], truth)


def read_tracks(data: Path) -> Dataset:
    """Read `turku-tracks`: four robots and a fixed radio, with cleaned ranges.

    The file's vertices are the truth, and their first letter names the robot.
    """
    path, rows = data / "turku-tracks/tiers.pyfg.gz", defaultdict[str, list[list[str]]](list)
    log, radios = dataclasses.replace(read_trails(path), sensor=CLEAN_RADIO, drift=TURKU_DRIFT), {}
    for words in map(str.split, read_text(path).splitlines()):
        if words[:1] == ["VERTEX_SE2"]:
            rows[words[2][0]].append([words[1], *words[3:]])
        elif words[:1] == ["VERTEX_XY"]:
            radios[words[1]] = np.array([*words[2:], 0], float)
    return Dataset(log, _lift({name: np.array(rows[name], float) for name in rows}), radios)


def read_raw_tracks(data: Path) -> Dataset:
    """Read `turku-tracks`, and add the errors of raw radios to its ranges.

    Each link gets the errors of one pair of radios in their order, and so keeps that pair's offset.
    The four links to the fixed radio use four of the six pairs again, from their end.
    """
    clean = read_tracks(data)
    log, table = clean.log, _read_table(data / "turku-ranges/errors.csv.gz", ",")
    pairs = np.unique(table[:, 1:3], axis=0)
    series = [table[(table[:, 1:3] == pair).all(axis=1), -1].tolist() for pair in pairs]
    series += [errors[::-1] for errors in series]
    links = [*itertools.combinations(log.names, 2), *((name, "LC0") for name in log.names)]
    errors = dict(zip(map(frozenset, links), map(itertools.cycle, series), strict=False))

    def roughen(entry: Entry) -> Entry:
        error = next(errors[frozenset((entry.robot, entry.target))])
        return entry._replace(numbers=(entry.numbers[0] + error,))

    entries = [roughen(entry) if entry.sort == "range" else entry for entry in log.entries]
    raw = dataclasses.replace(log, entries=entries, sensor=RAW_RADIO)
    return dataclasses.replace(clean, log=raw)


def read_seven(data: Path) -> Dataset:
    """Read `turku-ranges/seven`: raw ranges, with odometry simulated from the truth.

    Robots 0 and 1 are parked. The recording has no headings, so each robot keeps a random one.
    """
    path, rng = data / "turku-ranges/seven.csv.gz", np.random.default_rng(0)
    table = _read_table(path, ",")
    times, truth = np.arange(0, table[-1, 0], SAMPLE_SECONDS), {}
    entries = [
        Entry(time, f"{first:.0f}", "range", f"{second:.0f}", (metres,), path, line)
        for line, (time, first, second, metres) in enumerate(table[:, :4].tolist(), 2)
    ]
    for number in np.unique(table[:, 1:3]):
        name, (rows, ends) = f"{number:.0f}", np.nonzero(table[:, 1:3] == number)
        places = table[:, 4:].reshape(-1, 2, 3)[rows, ends, :2]
        heading = np.full(len(rows), rng.uniform(-np.pi, np.pi))
        truth[name] = interpolate(np.column_stack([table[rows, 0], places, heading]), times)
        entries += _list_odometry(path, name, _simulate_odometry(truth[name], Drift(), rng))
    log = dataclasses.replace(build_log(path, entries, []), sensor=RAW_RADIO, drift=Drift())
    return Dataset(log, _lift(truth), {})


def read_mrclam(folder: Path) -> Dataset:
    """Read a run of MRCLAM: five robots whose cameras see each other and landmarks."""
    subjects = {code: f"{subject:.0f}" for subject, code in _read_table(folder / "Barcodes.dat")}
    entries, truth = list[Entry](), {}
    for name in map(str, range(1, MRCLAM_ROBOTS + 1)):
        speeds, truth[name], seen = (
            _read_table(folder / f"Robot{name}_{sort}.dat")
            for sort in ("Odometry", "Groundtruth", "Measurement")
        )
        moves = np.diff(speeds[:, :1], axis=0) * np.insert(speeds[:-1, 1:], 1, 0, axis=1)
        times = np.arange(speeds[0, 0], speeds[-1, 0], SAMPLE_SECONDS)
        odometry = interpolate(_integrate(speeds[:, 0], moves), times)
        entries += _list_odometry(folder, name, odometry)
        for time, code, metres, bearing in seen.tolist():
            if (target := subjects.get(code, name)) != name:  # a few codes are misread
                point = metres * np.cos(bearing), metres * np.sin(bearing), 0.0
                entries.append(Entry(time, name, "sighting", target, point, folder, 0))
    log = build_log(folder, entries, [])
    log = dataclasses.replace(log, sensor=MRCLAM_CAMERA, drift=MRCLAM_DRIFT, step=2)
    marks = _read_table(folder / "Landmark_Groundtruth.dat")
    return Dataset(log, _lift(truth), {f"{row[0]:.0f}": np.append(row[1:3], 0) for row in marks})


def read_uwb_robots(
    data: Path,
    name: str,
    sensor: Sensor,
    drift: Drift,
    *,
    flat: bool = False,
    anchored: bool = False,
) -> Dataset:
    """Read a recording of `uwb-robots`. Unless it is `anchored`, ranges to anchors are dropped."""
    folder = data / "uwb-robots" / name
    log = read_trails([folder / "odometry.csv", folder / "ranges.csv", *folder.glob("heights.csv")])
    entries = [entry for entry in log.entries if anchored or entry.target in ("", *log.names)]
    truth = _read_groups(folder / "truth.csv", column=1)
    anchors = _read_groups(folder / "anchors.csv", column=0) if anchored else {}
    log = dataclasses.replace(log, entries=entries, sensor=sensor, drift=drift, flat=flat)
    return Dataset(
        dataclasses.replace(
            log, anchors={anchor: tuple(rows[0]) for anchor, rows in anchors.items()}
        ),
        {robot: rows * [1, 1, 1, not flat, 1] for robot, rows in truth.items()},
        {anchor: rows[0] for anchor, rows in anchors.items()},
    )


def _lift(tracks: Mapping[str, FloatArray]) -> dict[str, FloatArray]:
    """Turn rows of time, x, y and heading on a floor into those of `Dataset.truth`."""
    return {
        name: np.column_stack([rows[:, :3], np.zeros(len(rows)), np.unwrap(rows[:, 3])])
        for name, rows in tracks.items()
    }


def _read_groups(path: Path, column: int) -> dict[str, FloatArray]:
    """Read the numbers of a CSV file with a header, grouped by the names in `column`."""
    groups = defaultdict[str, list[list[str]]](list)
    try:
        for cells in (line.split(",") for line in read_text(path).splitlines()[1:]):
            groups[cells.pop(column)].append(cells)
        return {name: np.array(rows, float) for name, rows in groups.items()}
    except (ValueError, IndexError) as error:
        raise InvalidInput(f"{path}: no table of numbers: {error}") from None


def _read_table(path: Path, delimiter: str | None = None) -> FloatArray:
    """Read the numbers of a file whose first line is a header or a comment."""
    lines = read_text(path).splitlines()[1:]
    try:
        return np.loadtxt(lines, delimiter=delimiter, ndmin=2)
    except ValueError as error:
        raise InvalidInput(f"{path}: no table of numbers: {error}") from None


def _list_odometry(path: Path, robot: str, track: FloatArray) -> list[Entry]:
    return [
        Entry(time, robot, "odometry", "", (x, y, 0.0, heading), path, 0)
        for time, x, y, heading in track.tolist()
    ]


def interpolate(table: FloatArray, times: FloatArray) -> FloatArray:
    """Resample a table whose first column is the time."""
    return np.column_stack([np.interp(times, table[:, 0], column) for column in table.T])


def _integrate(times: FloatArray, moves: FloatArray) -> FloatArray:
    """Chain the moves between `times`, each x, y and turn in the body's frame, into odometry."""
    headings = np.cumsum([0, *moves[:, 2]])
    places = np.cumsum([0, *(moves[:, 0] + 1j * moves[:, 1]) * np.exp(1j * headings[:-1])])
    return np.column_stack([times, places.real, places.imag, headings])


def _simulate_odometry(track: FloatArray, drift: Drift, rng: np.random.Generator) -> FloatArray:
    """Return the odometry of a robot that keeps its heading, with errors as `drift` states them."""
    steps = np.diff(track[:, 1] + 1j * track[:, 2]) * np.exp(-1j * track[:-1, 3])
    moves = np.column_stack([steps.real, steps.imag, np.zeros(len(steps))])
    deviations = [drift.metres, drift.metres, np.radians(drift.degrees) / np.sqrt(10)]
    return _integrate(track[:, 0], rng.normal(moves, np.sqrt(abs(steps))[:, None] * deviations))
