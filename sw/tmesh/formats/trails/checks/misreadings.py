"""Searches for other units, axes or ids under which a log's windows fit far better."""

import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from scipy.optimize import linear_sum_assignment

from tmesh.core.numeric import FloatArray
from tmesh.formats.messages import list_names
from tmesh.formats.tables.ids import sort_ids
from tmesh.formats.tables.units import METRES
from tmesh.formats.trails.checks.fitting import fit_motions
from tmesh.formats.trails.checks.windows import Windows

#: A reading refutes another if it misses so many times less.
MARGIN = 3.0

#: It casts doubt from this gain on, and from more if few windows leave its logarithm to chance.
_LEAST_GAIN, _SCATTER = 1.15, 0.6

#: Each misfit counts as so many metres more, so that exact data give no endless gains.
_BLUR = 0.01

#: A log that misses by fewer metres needs no other reading.
_GOOD = 0.08

#: A reading must also fit so many times better than with robots that stand still.
_MOTION_GAIN = 1.5

#: The matchings of radios and anchors that are tried for each window.
_MATCHINGS = 3

_SMALL_SURVEY = 8

_SAME = np.eye(3)
_UNITS = {unit: METRES[unit] for unit in ("mm", "cm", "in", "ft")}

#: Converts between north-east-down and east-north-up.
NED = np.array([[0.0, 1, 0], [1, 0, 0], [0, 0, -1]])

#: The axes that may be mixed up, with the matrix that would correct them.
_AXES = {
    "are mirrored, as by swapping x and y": _SAME[[1, 0, 2]],
    "are mirrored, as between north-east-down and east-north-up": NED,
    "have y and z swapped": _SAME[[0, 2, 1]],
    "have x and z swapped": _SAME[[2, 1, 0]],
    "have y upwards in place of z": np.array([[1.0, 0, 0], [0, 0, -1], [0, 1, 0]]),
    "have y downwards and z ahead, as a camera's": np.array([[0.0, 0, 1], [-1, 0, 0], [0, -1, 0]]),
}


class Reading(NamedTuple):
    """Another way to read a window: a matrix for each of its vectors, and other ids of anchors."""

    cause: str = ""
    odometry: FloatArray = _SAME
    peers: FloatArray = _SAME
    levers: FloatArray = _SAME
    shared: FloatArray = _SAME  #: for anchors and positions
    #: The true position of each anchor whose id is wrong.
    moved: Mapping[str, Sequence[float]] = {}


class Misreading(NamedTuple):
    """The `readings` that fit a log about equally well, and `gain` times better than as read."""

    readings: Sequence[Reading]
    gain: float

    @property
    def is_sure(self) -> bool:
        """Whether the log refutes its present reading."""
        return self.gain > MARGIN

    @property
    def likeliest(self) -> list[Reading]:
        """The first unit or axes that fit, if any, and the fewest changes of ids."""
        renamings = [each for each in self.readings if each.moved]
        renamings.sort(key=lambda each: (len(each.moved), each.cause))
        return [each for each in self.readings if not each.moved][:1] + renamings[:1]

    def describe(self) -> str:
        """Name the likeliest causes."""
        causes = ", or if ".join(reading.cause for reading in self.likeliest)
        return f"the log fits {self.gain:,.1f} times better if {causes}"


def measure_misfits(windows: Windows, reading: Reading | None = None, axes: int = 3) -> FloatArray:
    """Return the metres by which each window misses: the mean of its targets' median residuals."""
    _, odometry, peers, levers, shared, moved = reading or Reading()
    points = windows.points @ odometry.T
    points += (windows.rotations @ (windows.levers @ levers.T)[..., None])[..., 0]
    others = windows.others @ np.where(windows.is_peer[:, None, None], peers.T, shared.T)
    for name, point in moved.items():
        others[windows.targets == name] = point
    residuals = abs(fit_motions(points[..., :axes], others[..., :axes], windows.metres)[0])
    return _BLUR + np.array(
        [
            np.mean([np.median(own[targets == target]) for target in np.unique(targets)])
            for own, targets in zip(residuals, windows.targets, strict=True)
        ]
    )


def average_misfit(windows: Windows, reading: Reading | None = None, axes: int = 3) -> float:
    """Return the geometric mean of the windows' misfits, which a few bad windows hardly move."""
    return float(np.exp(np.log(measure_misfits(windows, reading, axes)).mean()))


def find_misreading(windows: Windows, readings: Iterable[Reading]) -> Misreading | None:
    """Return the best of the `readings`, if it fits clearly better than the log as read."""
    misfit, better = average_misfit(windows), []
    limit = misfit / (_LEAST_GAIN * np.exp(_SCATTER / np.sqrt(len(windows.robots))))
    for reading in readings if misfit > _GOOD else ():
        # A wrong unit can shrink all motion until anything fits.
        parked = reading._replace(odometry=0 * _SAME, peers=0 * _SAME)
        own = average_misfit(windows, reading)
        if own < limit and _MOTION_GAIN * own < average_misfit(windows, parked):
            better.append((own, reading))
    if not better:
        return None
    least = min(own for own, _ in better)
    return Misreading([reading for own, reading in better if own < 1.1 * least], misfit / least)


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


def list_mixups(subject: str, *fields: str) -> Iterator[Reading]:
    """Yield other units and axes for the `fields` of a reading, which hold the `subject`."""
    corrections = {f"are in {unit}": metres * _SAME for unit, metres in _UNITS.items()} | _AXES
    for cause, matrix in corrections.items():
        yield Reading(f"{subject} {cause}")._replace(**dict.fromkeys(fields, matrix))  # type: ignore[arg-type]


def list_range_units() -> Iterator[Reading]:
    """Yield other units of the ranges. Misfits stay in that unit, so all else grows."""
    for unit, metres in _UNITS.items():
        scale = _SAME / metres
        yield Reading(f"the ranges are in {unit}", odometry=scale, peers=scale, levers=scale)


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
        yield Reading(cause, moved={radio: anchors[anchor] for radio, anchor in order})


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
        laid = (found - (a + b) / 2) * np.exp(1j * (np.angle(q - p) - np.angle(b - a))) + (
            p + q
        ) / 2
        distances = abs(laid[:, None] - surveyed)
        rows, columns = linear_sum_assignment(distances)
        order = [(ids[i], names[j]) for i, j in zip(rows, columns, strict=True)]
        matchings.append((distances[rows, columns].sum(), tuple(e for e in order if e[0] != e[1])))
    return [order for _, order in sorted(matchings)[:_MATCHINGS]]
