"""Rounds residuals to the operands of RELAX, and gives the bodies their masses.

RELAX calls a rigid part of a trail a *body*, and a residual a *row*. A *link* holds the rows of one
sort between two bodies, so one edge may have several links.
"""

import dataclasses
import math
from typing import Any

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS
from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, COORDINATES, HEADING, OCTAVE, OFF, Framework
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.poses import XYZ, rotate_points, round_angles
from tmesh.fusion.trails.graph.residuals import Residuals
from tmesh.fusion.trails.solver.parameters import Phase
from tmesh.support.compiled import compiled

#: A link of the median σ has this gain. It leaves the momenta room at both ends.
GAIN = 4

#: The least σ of a row, in units.
MIN_UNITS = 2

#: The integer that stands for a pull of one width, and the greatest lever.
_FULL_PULL, _MAX_LEVER = 4096, 127

_FRACTION = 1 << relax.FRACTION_BITS
_MAX_COORDINATE = (1 << (relax.PLACE_BITS - 1)) - 1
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
    levers: FloatArray  #: each body's root mean square lever about z, in σ of its rows
    edges: IntArray  #: the edge behind each run of links. `renew` marks a run's first link.
    unit: float  #: of the coordinates, in metres

    def to_coordinates(self, poses: FloatArray) -> IntArray:
        """Round the `poses` of all bodies to the operand of RELAX."""
        centred, angles = poses[:, :COORDINATES].copy(), round_angles(poses)
        centred[:, XYZ] += rotate_points(self.centres[..., None], angles)
        units = np.rint(centred / self.unit).clip(-_MAX_COORDINATE, _MAX_COORDINATE)
        coordinates = units.astype(np.int64)
        # The core truncates a heading, so it starts in the middle of its step.
        coordinates[:, HEADING] = (2 * angles + 1) << (_HEADING_SHIFT - 1)
        return coordinates

    def to_poses(self, coordinates: IntArray, bodies: IntArray) -> FloatArray:
        """Read the `coordinates` of some `bodies`."""
        poses: FloatArray = np.multiply(coordinates, self.unit)
        angles = coordinates[:, HEADING] >> _HEADING_SHIFT
        poses[:, XYZ] -= rotate_points(self.centres[bodies, :, None], angles)
        poses[:, HEADING] = angles
        return poses

    def average_losses(self, sums: IntArray, count: int, phase: Phase) -> FloatArray:
        """Turn the `sums` of a phase's last sweep into the mean losses of `count` edges."""
        links, losses = self.framework.links, np.zeros((count, sums.shape[1]))
        firsts, rows = np.flatnonzero(links["renew"]), links["rows"]
        if len(firsts) < len(links):
            sums, rows = np.add.reduceat(sums, firsts), np.add.reduceat(rows, firsts)
        is_edge = self.edges < count  # the others are joints or priors
        losses[self.edges[is_edge]] = (sums / rows[:, None])[is_edge]
        return losses * (phase.full_loss / relax.FULL_LOSS)


def build_framework(
    graph: FactorGraph,
    residuals: Residuals,
    ends: IntArray,
    edges: IntArray,
    radios: IntArray,
    biases: FloatArray,
) -> Rounded:
    """Round `residuals` that join the bodies `ends` (2, m), and belong to the given `edges`.

    For each body, `radios` has the body that holds its bias, and `biases` the σ of that bias.
    """
    count, unit, planar = len(radios), graph.unit, residuals.planar
    variances = np.maximum(residuals.variances / (unit * unit), MIN_UNITS**2)
    keys = ((edges * count + ends[0]) * count + ends[1]) * 2 + planar  # one for each link
    order = np.lexsort((keys, _colour_edges(graph, residuals, edges)))
    starts = np.flatnonzero(np.diff(keys[order], prepend=-1))
    firsts, gain = order[starts], GAIN * max(graph.sigma / unit, MIN_UNITS)

    rows = np.empty(len(order), relax.ROW)
    centres, sums = np.zeros((count, 3)), np.zeros((count, 5))
    measured = to_plain(residuals.points), to_plain(residuals.normals), to_plain(residuals.lengths)
    _round_rows(measured, to_plain(ends), planar, variances, unit, order, rows, centres, sums)
    rows["deviation"] = np.minimum(to_logarithm(np.sqrt(variances[order])), 15 * OCTAVE - 1)

    links = np.empty(len(starts), relax.LINK)
    links["ends"], links["planar"] = ends[:, firsts].T, planar[firsts]
    links["radios"] = np.where(planar[firsts, None], links["ends"], radios[links["ends"]])
    links["rows"] = np.diff(starts, append=len(rows))
    links["renew"] = is_new = np.diff(edges[firsts], prepend=-1) != 0
    links["deviation"] = np.minimum.reduceat(rows["deviation"], starts)
    links["gain"] = to_logarithm(gain) - links["deviation"]

    bodies, levers = _weigh_bodies(sums, radios, biases / unit, _FULL_PULL * gain)
    framework = Framework(bodies, links, rows)
    return Rounded(framework, centres * unit, levers, edges[firsts[is_new]], unit / _FRACTION)


def _colour_edges(graph: FactorGraph, residuals: Residuals, edges: IntArray) -> IntArray:
    """Colour the `edges` so that those of one colour share no body. Joints and priors come last.

    A short link stalls the engine if it shares a body with the link before. Edges whose ends have
    one sum share none, and neither do alternate joints.
    """
    nodes = graph.window.nodes
    return np.where(edges < len(graph.ends), sum(residuals.ends) % nodes, nodes + edges % 2)


def _weigh_bodies(
    sums: FloatArray, radios: IntArray, biases: FloatArray, force: float
) -> tuple[relax.Table, FloatArray]:
    """Return the bodies and their levers, from the `sums` of `_round_rows`. Lengths are in units.

    A momentum gains `force` from a pull of one width, by a row whose σ is one unit.
    """
    masses, inertias, longest, ranging, rows = sums.T
    stiffness = np.bincount(radios, ranging, len(sums))
    priors = 1 / np.square(np.maximum(biases, 1))
    shifts = np.maximum(np.frexp(np.sqrt(longest) / _MAX_LEVER)[1], 0)
    radian = np.ldexp((_MAX_LEVER + 1) / math.tau, shifts + relax.HEADING_BITS)
    bodies = np.empty(len(sums), relax.BODY)
    bodies["lever_shift"], bodies["spring"] = shifts, to_logarithm(force * priors / _FRACTION)
    mobility = bodies["mobility"]
    mobility[:, XYZ] = to_logarithm(_FRACTION / (force * masses))[:, None]
    mobility[:, HEADING] = to_logarithm(radian / (force * (inertias + masses)))
    mobility[:, BIAS] = to_logarithm(_FRACTION / (force * (stiffness + priors)))
    mobility[biases < 1, BIAS] = OFF
    return bodies, np.sqrt(inertias / rows)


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

    About that weighted centre, a body's rotation hardly couples with its shift. A body's `sums` are
    its mass, its inertia, its longest squared lever, the mass of its range rows, and its rows.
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
