"""Searches for other units, axes, ids or clocks under which a log's windows fit far better."""

import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from scipy.optimize import linear_sum_assignment

from tmesh.formats.messages import list_names
from tmesh.formats.tables.ids import sort_ids
from tmesh.formats.tables.units import METRES
from tmesh_robots.poses.logs.checks.fitting import average_misfit, fit_motions, measure_misfits
from tmesh_robots.poses.logs.checks.windows import IDENTITY, Reading, Windows
from tmesh_robots.poses.logs.log import Track
from tmesh_robots.poses.topics import axes

#: A reading refutes another if it misses so many times less.
MARGIN = 3.0

#: It casts doubt from this gain on, and from more if few windows leave its logarithm to chance.
LEAST_GAIN, _SCATTER = 1.15, 0.6

#: A log that misses by fewer metres needs no other reading.
GOOD_METRES = 0.08

#: A reading must also fit so many times better than with robots that stand still.
_MOTION_GAIN = 1.5

#: The matchings of radios and anchors that are tried for each window.
_MATCHINGS = 3

#: A survey of so many anchors is small.
_SMALL_SURVEY = 8

#: A better reading may fit this share of the windows clearly worse. A liar's fits no honest pair.
_MAX_WORSE = 0.15

#: Uncalibrated radios may miss by so many metres.
OFFSET_METRES = 0.3

#: The seconds by which the measurements' clock may differ from the odometry's, either way.
_DELAYS = (0.5, 1, 2, 3, 5, 10)

_UNITS = {"mm": "mm", "cm": "cm", "in": "inches", "ft": "ft"}

#: The axes that may be mixed up, with the matrix that would correct them.
_AXES = {
    "are mirrored, as by swapping x and y": IDENTITY[[1, 0, 2]],
    "are mirrored, as between north-east-down and east-north-up": axes.NED[:3, :3],
    "are mirrored, with z downwards": np.diag([1.0, 1, -1]),
    "have y and z swapped": IDENTITY[[0, 2, 1]],
    "have x and z swapped": IDENTITY[[2, 1, 0]],
    "have y upwards in place of z": np.array([[1.0, 0, 0], [0, 0, -1], [0, 1, 0]]),
    "have y downwards and z ahead, as a camera's": np.array([[0.0, 0, 1], [-1, 0, 0], [0, -1, 0]]),
}

_FIX_AXES = "in every table, z must point up and y to the left of x, as east, north and up do"


class Misreading(NamedTuple):
    """The `readings` that fit a log about equally well, and `gain` times better than as read."""

    readings: Sequence[Reading]
    gain: float

    @property
    def is_sure(self) -> bool:
        """Whether the log refutes its present reading. Delayed data are still of some use."""
        return self.gain > MARGIN and all(each.delays is None for each in self.readings)

    @property
    def likeliest(self) -> list[Reading]:
        """The first unit, axes or delay that fit, if any, and the fewest changes of ids."""
        renamings = [each for each in self.readings if each.moved]
        renamings.sort(key=lambda each: (len(each.moved), each.cause))
        return [each for each in self.readings if not each.moved][:1] + renamings[:1]

    def describe(self) -> str:
        """Name the likeliest causes, and their cures."""
        causes = ", or if ".join(reading.cause for reading in self.likeliest)
        fixes = ", or ".join(reading.fix for reading in self.likeliest)
        return f"the log fits {self.gain:,.1f} times better if {causes}; {fixes}"


def find_misreading(windows: Windows, readings: Iterable[Reading]) -> Misreading | None:
    """Return the best of the `readings`, if it fits clearly better than the log as read."""
    logs, better = np.log(measure_misfits(windows)), []
    needed = np.log(LEAST_GAIN) + _SCATTER / np.sqrt(len(logs))
    for reading in readings if logs.mean() > np.log(GOOD_METRES) else ():
        gains = logs - np.log(measure_misfits(windows, reading))
        if gains.mean() > needed and np.mean(gains < -np.log(2)) <= _MAX_WORSE:
            # A wrong unit can shrink all motion until anything fits.
            parked = average_misfit(windows, park_robots(reading))
            if _MOTION_GAIN * np.exp(np.mean(logs - gains)) < parked:
                better.append((float(np.exp(gains.mean())), reading))
    if not better:
        return None
    best = max(gain for gain, _ in better)
    return Misreading([reading for gain, reading in better if 1.1 * gain > best], best)


def park_robots(reading: Reading) -> Reading:
    """Return the same reading for robots that stand still."""
    return reading._replace(odometry=0 * IDENTITY, peers=0 * IDENTITY)


def find_worst_robot(windows: Windows) -> tuple[str, Windows]:
    """Return the robot whose edges fit worst, and those in which it is the measuring end."""
    logs, peers = np.log(measure_misfits(windows)), windows.targets[:, 0]
    robot = max(
        np.unique([*windows.robots, *peers[windows.is_peer]]).tolist(),
        key=lambda robot: logs[(windows.robots == robot) | (peers == robot)].mean(),
    )
    # A range reads the same from its other end.
    is_turned = (peers == robot) & windows.metres.any(axis=1)
    where, (points, others) = is_turned[:, None, None], (windows.points, windows.others)
    turned = windows._replace(
        points=np.where(where, others, points),
        others=np.where(where, points, others),
        levers=windows.levers * ~where,
    )
    return robot, turned.select((windows.robots == robot) | is_turned)


def list_mixups(subject: str, title: str, *fields: str) -> Iterator[Reading]:
    """Yield other units and axes for the `fields` of a reading. They hold `subject` as `title`."""
    mixups = [
        (f"are in {name}", f"state that in titles like {title}_{unit}", METRES[unit] * IDENTITY)
        for unit, name in _UNITS.items()
    ] + [(cause, _FIX_AXES, matrix) for cause, matrix in _AXES.items()]
    for cause, fix, matrix in mixups:
        matrices: dict[str, Any] = dict.fromkeys(fields, matrix)
        yield Reading(f"{subject} {cause}", fix, **matrices)


def list_range_units(is_table: bool) -> Iterator[Reading]:
    """Yield other units of the ranges. Misfits stay in that unit, so all else grows."""
    for unit, name in _UNITS.items():
        fix = f"a title like range_{unit}" if is_table else f"--range-fields unit={unit}"
        scale = IDENTITY / METRES[unit]
        yield Reading(f"the ranges are in {name}", f"state that with {fix}", scale, scale, scale)


def list_delays(windows: Windows, tracks: Mapping[str, Track]) -> Iterator[Reading]:
    """Yield offsets between the measurements' clock and the odometry's."""
    for seconds in (sign * size for size in _DELAYS for sign in (1, -1)):
        moves = np.zeros((2, *windows.points.shape))
        for k, (robot, targets, times) in enumerate(zip(*windows[:3], strict=True)):
            for end, name in enumerate((robot, targets[0])):
                if track := tracks.get(name):
                    moves[end, k] = track.locate(times - seconds) - track.locate(times)
        lag = f"about {abs(seconds):g} s {'late' if seconds > 0 else 'early'}"
        yield Reading(
            f"the measurements' times are {lag}", "use the odometry's clock", delays=moves
        )


def list_renamings(
    edges: Iterable[Windows], anchors: Mapping[str, Sequence[float]]
) -> Iterator[Reading]:
    """Yield other ids of the `anchors`. The `edges` of one robot and time locate its radios.

    Sparse ranges locate none, so a small survey also has each two ids exchanged.
    """
    pairs = itertools.combinations(sort_ids(anchors) if len(anchors) <= _SMALL_SURVEY else (), 2)
    orders: list[tuple[tuple[str, str], ...]] = [((a, b), (b, a)) for a, b in pairs]
    for own in edges:
        places = fit_motions(own.points, own.others, own.metres)[1]
        radios = dict(zip(own.targets[:, 0].tolist(), places[:, :2] @ [1, 1j], strict=True))
        orders += _match_radios(radios, {name: complex(*p[:2]) for name, p in anchors.items()})
    for order in filter(None, dict.fromkeys(orders)):
        changes = list_names([f"{radio}={anchor}" for radio, anchor in order])
        cause = f"the ids are mixed up, so that log=survey is {changes}"
        moved = {radio: anchors[anchor] for radio, anchor in order}
        yield Reading(cause, "correct the survey's ids", moved=moved)


def _match_radios(
    radios: Mapping[str, complex], anchors: Mapping[str, complex]
) -> list[tuple[tuple[str, str], ...]]:
    """Lay the two farthest radios on pairs of anchors, and match the rest by their distances."""
    ids, names = sort_ids(radios), sort_ids(anchors)
    found, surveyed = np.array([radios[n] for n in ids]), np.array([anchors[n] for n in names])
    a, b = max(itertools.product(found, found), key=lambda pair: abs(pair[0] - pair[1]))
    pairs = itertools.permutations(surveyed, 2)
    matchings = []
    for p, q in sorted(pairs, key=lambda pair: abs(abs(pair[0] - pair[1]) - abs(a - b)))[:100]:
        turn = np.exp(1j * (np.angle(q - p) - np.angle(b - a)))
        distances = abs(((found - (a + b) / 2) * turn + (p + q) / 2)[:, None] - surveyed)
        rows, columns = linear_sum_assignment(distances)
        order = [(ids[i], names[j]) for i, j in zip(rows, columns, strict=True)]
        matchings.append((distances[rows, columns].sum(), tuple(e for e in order if e[0] != e[1])))
    return [order for _, order in sorted(matchings)[:_MATCHINGS]]
