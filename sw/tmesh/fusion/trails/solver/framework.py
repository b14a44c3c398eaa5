"""Rounds rows between bodies to the operands of RELAX, and gives the bodies their masses."""

import dataclasses
import math
from typing import Any

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS
from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, HEADING, OCTAVE, OFF, Framework
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.measurements import Rows
from tmesh.fusion.trails.graph.poses import HypothesisPoses, turn_points
from tmesh.fusion.trails.recipe import Phase
from tmesh.support.compiled import compiled

#: A link of the median deviation has this gain. It leaves the momenta room at both ends.
GAIN = 4

#: The least deviation of a row, in units.
MIN_UNITS = 2

#: The integer that stands for a pull of one width, and the greatest lever.
_FULL_PULL, _MAX_LEVER = 4096, 127

_FRACTION = 1 << relax.FRACTION_BITS
_MAX_PLACE = (1 << (relax.PLACE_BITS - 1)) - 1
_HEADING_SHIFT = relax.HEADING_BITS - ANGLE_BITS

#: 2^(−1 + (k + ½)/32), by square roots alone, since those have the same bits on every machine.
_HALF_STEP = math.sqrt(math.sqrt(math.sqrt(math.sqrt(math.sqrt(math.sqrt(2))))))
_MIDPOINTS = np.cumprod(np.full(2 * OCTAVE, _HALF_STEP))[::2] / 2

#: How many of them lie below each 1024th.
_STEPS = np.searchsorted(_MIDPOINTS, (np.arange(1024) + 0.5) / 1024)


@dataclasses.dataclass(frozen=True)
class Rounded:
    """A framework, and what is needed to read its results."""

    framework: Framework
    centres: FloatArray  #: (bodies, 3): each body's origin in its node's frame, in metres
    levers: FloatArray  #: each body's root mean square lever about z, in deviations of its rows
    #: The survey's link behind each run of the framework's links. `renew` marks a run's first.
    links: IntArray
    unit: float  #: of the coordinates, in metres

    def to_coordinates(self, poses: HypothesisPoses) -> IntArray:
        """Round the `poses` of all bodies to the operand of RELAX."""
        centres = poses.places + turn_points(self.centres[..., None], poses.angles)
        coordinates = np.empty((len(centres), relax.COORDINATES, relax.HYPOTHESES), np.int64)
        coordinates[:, :HEADING] = np.rint(centres / self.unit).clip(-_MAX_PLACE, _MAX_PLACE)
        # The core truncates a heading, so it starts in the middle of its step.
        coordinates[:, HEADING] = (2 * poses.angles + 1) << (_HEADING_SHIFT - 1)
        coordinates[:, BIAS] = np.rint(poses.biases / self.unit).clip(-_MAX_PLACE, _MAX_PLACE)
        return coordinates

    def to_poses(self, coordinates: IntArray, bodies: IntArray) -> HypothesisPoses:
        """Read the `coordinates` of some `bodies`."""
        angles = coordinates[:, HEADING] >> _HEADING_SHIFT
        arms = turn_points(self.centres[bodies, :, None], angles)
        places = coordinates[:, :HEADING] * self.unit - arms
        return HypothesisPoses(places, angles, np.asarray(coordinates[:, BIAS] * self.unit))

    def average_losses(self, sums: IntArray, count: int, phase: Phase) -> FloatArray:
        """Turn the `sums` of a phase's last sweep into the mean losses of `count` edges."""
        parts, losses = self.framework.links, np.zeros((count, sums.shape[1]))
        firsts, rows = np.flatnonzero(parts["renew"]), parts["rows"]
        if len(firsts) < len(parts):
            sums, rows = np.add.reduceat(sums, firsts), np.add.reduceat(rows, firsts)
        is_edge = self.links < count  # the others are joints or priors
        losses[self.links[is_edge]] = (sums / rows[:, None])[is_edge]
        return losses * (phase.full_loss / relax.FULL_LOSS)


def build_framework(
    survey: TrailSurvey,
    rows: Rows,
    ends: IntArray,
    links: IntArray,
    radios: IntArray,
    biases: FloatArray,
) -> Rounded:
    """Round `rows` that join the bodies `ends` (2, m), and belong to the given `links`.

    For each body, `radios` has the body that holds its bias, and `biases` that bias' deviation.
    """
    count, nodes, unit, planar = len(radios), survey.paths.nodes, survey.unit, rows.planar
    variances = np.maximum(rows.variances / (unit * unit), MIN_UNITS**2)
    # A link of the core has one motion, and one sort of row.
    keys = ((links * count + ends[0]) * count + ends[1]) * 2 + planar
    # A short link stalls the engine if it shares a body with the one before. Edges whose ends have
    # one sum share none, and alternate joints share none. Joints and priors come last.
    colours = np.where(links < len(survey.ends), sum(rows.ends) % nodes, nodes + links % 2)
    order = np.lexsort((keys, colours))
    starts = np.flatnonzero(np.diff(keys[order], prepend=-1))
    table, centres, sums = (
        np.empty(len(order), relax.ROW),
        np.zeros((count, 3)),
        np.zeros((count, 5)),
    )
    measured = to_plain(rows.points), to_plain(rows.normals), to_plain(rows.lengths)
    _round_rows(measured, to_plain(ends), planar, variances, unit, order, table, centres, sums)
    table["deviation"] = np.minimum(to_logarithm(np.sqrt(variances[order])), 15 * OCTAVE - 1)
    masses, inertias, longest, ranging, rows_of_body = sums.T
    firsts, stiffness = order[starts], np.bincount(radios, ranging, count)

    gain = GAIN * max(survey.deviation / unit, MIN_UNITS)
    parts = np.empty(len(starts), relax.LINK)
    parts["ends"], parts["planar"] = ends[:, firsts].T, planar[firsts]
    parts["radios"] = np.where(planar[firsts, None], parts["ends"], radios[parts["ends"]])
    parts["rows"] = np.diff(starts, append=len(table))
    parts["renew"] = is_new = np.diff(links[firsts], prepend=-1) != 0
    parts["deviation"] = np.minimum.reduceat(table["deviation"], starts)
    parts["gain"] = to_logarithm(gain) - parts["deviation"]

    # A momentum gains `force` from a pull of one width, by a row whose deviation is one unit.
    force, priors = _FULL_PULL * gain, 1 / np.square(np.maximum(biases / unit, 1))
    shifts = np.maximum(np.frexp(np.sqrt(longest) / _MAX_LEVER)[1], 0)
    radian = np.ldexp((_MAX_LEVER + 1) / math.tau, shifts + relax.HEADING_BITS)
    table_of_bodies = np.empty(count, relax.BODY)
    table_of_bodies["lever_shift"] = shifts
    table_of_bodies["spring"] = to_logarithm(force * priors / _FRACTION)
    mobility = table_of_bodies["mobility"]
    mobility[:, :HEADING] = to_logarithm(_FRACTION / (force * masses))[:, None]
    mobility[:, HEADING] = to_logarithm(radian / (force * (inertias + masses)))
    mobility[:, BIAS] = to_logarithm(_FRACTION / (force * (stiffness + priors)))
    mobility[biases < unit, BIAS] = OFF
    levers = np.sqrt(inertias / rows_of_body)
    framework = Framework(table_of_bodies, parts, table)
    return Rounded(framework, centres * unit, levers, links[firsts[is_new]], unit / _FRACTION)


def sample_rows(framework: Framework, least: int) -> Framework:
    """Keep evenly spaced rows, `least` or more of a sort for each body. They pull as all do."""
    links, sizes = framework.links.copy(), framework.links["rows"].astype(np.int64)
    sorts = 2 * links["ends"] + links["planar"][:, None]
    totals = np.bincount(sorts.ravel(), sizes.repeat(2))
    shares = least / np.maximum(totals[sorts].min(axis=1), least)
    axes = np.minimum(sizes, 3 * links["planar"])  # a sighting needs a row for each
    kept = np.maximum(np.ceil(sizes * shares), axes).astype(np.int64)
    owners = np.repeat(np.arange(len(links)), kept)
    ranks = np.arange(len(owners)) - (np.cumsum(kept) - kept)[owners]
    # Each link starts at another row, so that a body's links cover all its keyframes.
    offsets = (ranks * sizes[owners] + owners * kept[owners] % sizes[owners]) // kept[owners]
    links["rows"], links["gain"] = kept, links["gain"] + to_logarithm(sizes / kept)
    rows = framework.rows[(np.cumsum(sizes) - sizes)[owners] + offsets]
    return Framework(framework.bodies, links, rows)


@compiled
def _round_rows(
    measured: tuple[FloatArray, FloatArray, FloatArray],
    ends: IntArray,
    planar: BoolArray,
    variances: FloatArray,
    unit: float,
    order: IntArray,
    table: Any,
    centres: FloatArray,
    sums: FloatArray,
) -> None:
    """Write the rows to `table` in their `order`, with each point taken from its body's centre.

    About that weighted centre, a body's turn hardly couples with its shift. A body's `sums` are its
    mass, its inertia, its longest squared lever, the mass of its range rows, and its rows.
    """
    points, normals, lengths = measured
    for k in range(len(order)):
        for side in range(2):
            sums[ends[side, k], 0] += 1 / variances[k]
            for axis in range(3):
                centres[ends[side, k], axis] += points[axis, side, k] / variances[k]
    for body in range(len(centres)):
        for axis in range(3):
            centres[body, axis] = np.rint(centres[body, axis] / (sums[body, 0] * unit))
    for n, k in enumerate(order):
        row = table[n]
        row.range = 0 if planar[k] else np.rint(lengths[k] / unit)
        for axis in range(3):
            row.a[axis] = np.rint(points[axis, 0, k] / unit - centres[ends[0, k], axis])
            row.b[axis] = np.rint(points[axis, 1, k] / unit - centres[ends[1, k], axis])
            row.normal[axis] = np.rint(normals[axis, k] * (relax.UNIT_NORMAL - 1))
        for body, x, y in ((ends[0, k], row.a[0], row.a[1]), (ends[1, k], row.b[0], row.b[1])):
            square = x * x + y * y
            sums[body, 1] += square / variances[k]
            sums[body, 2] = max(sums[body, 2], square)
            sums[body, 3] += (not planar[k]) / variances[k]
            sums[body, 4] += 1


def to_logarithm(factors: Any) -> IntArray:
    """Return the core's logarithms of positive `factors`, within its range."""
    fractions, exponents = np.frexp(factors)
    steps = OCTAVE * (exponents - 1) + _STEPS[(fractions * len(_STEPS)).astype(np.int64)]
    return np.minimum(np.maximum(steps, OFF), -OFF - 1)
