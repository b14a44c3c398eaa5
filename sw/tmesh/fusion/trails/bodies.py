"""Cuts trails into rigid bodies, and relaxes hypotheses of their poses on the core."""

import dataclasses
import math
from collections.abc import Sequence
from typing import Any

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS, SINE_BITS, cosine, sine
from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES, OCTAVE, OFF, Framework, Table, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.paths import Paths
from tmesh.fusion.trails.recipe import Phase, Recipe
from tmesh.fusion.trails.survey import MAX_POINT_UNITS, Rows, Survey

#: A link of the median deviation has this gain. It leaves the momenta room at both ends.
GAIN = 4

#: The least deviation of a row, in units.
MIN_DEVIATION = 2

LN_2 = 0.693

_FRACTION = 1 << relax.FRACTION_BITS
_HEADING_SHIFT = relax.HEADING_BITS - ANGLE_BITS
_COSINES, _SINES = (wave(np.arange(1 << ANGLE_BITS)) / 2**SINE_BITS for wave in (cosine, sine))

#: 2^(−1 + (k + ½)/32), by square roots alone, since those have the same bits on every machine.
_HALF_STEP = math.sqrt(math.sqrt(math.sqrt(math.sqrt(math.sqrt(math.sqrt(2))))))
_MIDPOINTS = np.cumprod(np.full(2 * OCTAVE, _HALF_STEP))[::2] / 2


@dataclasses.dataclass(frozen=True)
class Poses:
    """Where each node's frame lies in each hypothesis, which is the last axis of each array."""

    places: FloatArray  #: (nodes, 3, h), in metres
    angles: IntArray  #: (nodes, h): the turn about z, in 2⁻¹⁴ of a whole turn
    biases: FloatArray  #: (nodes, h), in metres

    def select(self, hypotheses: IntArray) -> "Poses":
        """Return the given `hypotheses`, in their order."""
        return Poses(*(array[..., hypotheses] for array in vars(self).values()))


class Bodies:
    """The core's framework for some `rows` of a survey, with each trail cut into `pieces` bodies.

    Odometry joins the bodies of a trail. Every other node is one body.
    """

    def __init__(self, survey: Survey, kept: BoolArray, pieces: int, recipe: Recipe) -> None:
        paths, rows = survey.paths, survey.rows.select(kept[survey.link_of_row])
        self._unit, self._flat = survey.unit, paths.flat
        self._nodes, self._links = paths.nodes, len(kept)
        counts = np.minimum(paths.lengths, pieces) * (survey.count_links(kept) > 0)
        #: Each body's node. A node's newest body is its last.
        self.node_of_body = nodes = np.repeat(np.arange(paths.nodes), counts)
        firsts = np.cumsum(counts) - counts
        self._newest = (firsts + counts - 1)[nodes]
        self._scale = _count_sweeps(survey, recipe)
        # A body follows the odometry from its last instant.
        pieces_so_far = np.arange(len(nodes)) - firsts[nodes] + 1
        anchors = (pieces_so_far * paths.lengths[nodes] - 1) // counts[nodes]
        ends = firsts[rows.ends] + rows.instants * counts[rows.ends] // paths.lengths[rows.ends]
        variances = rows.variances + _estimate_drift(paths, rows, anchors[ends])
        links = survey.link_of_row[kept[survey.link_of_row]]

        older = np.flatnonzero(self._newest != np.arange(len(nodes)))
        joints = _join_bodies(survey, nodes[older], anchors[older], anchors[older + 1], recipe)
        older = np.resize(older, len(joints.variances))
        ends = np.concatenate([ends, np.stack([older, older + 1], axis=1)])
        links = np.append(links, self._links + older)
        rows = Rows.join(dataclasses.replace(rows, variances=variances), joints)

        # The core's links have one motion, and one sort of row.
        keys = ((links * len(nodes) + ends[:, 0]) * len(nodes) + ends[:, 1]) * 2 + rows.planar
        order = np.argsort(keys, kind="stable")
        starts = np.flatnonzero(np.diff(keys[order], prepend=-1))
        self._link_of_part = links[order[starts]]
        self.framework = self._build_framework(
            survey, rows.select(order), ends[order], starts, recipe
        )

    def relax(
        self,
        poses: Poses,
        phase: Phase,
        core: CountingCore,
        silenced: BoolArray | None = None,
        *,
        noisy: bool = False,
        share: float = 1.0,
    ) -> tuple[Poses, FloatArray]:
        """Run `phase`, or its first `share`, from `poses`. `silenced` marks nodes (nodes, h).

        Returns the poses of the nodes' newest bodies, and the mean loss (links, h) of each link.
        """
        nodes, unit = self.node_of_body, self._unit / _FRACTION
        coordinates = np.empty((len(nodes), relax.COORDINATES, HYPOTHESES), np.int64)
        centres = poses.places[nodes] + turn_points(self._centres[..., None], poses.angles[nodes])
        bound = (1 << relax.PLACE_BITS - 1) - 1
        coordinates[:, :3] = np.rint(centres / unit).clip(-bound, bound)
        coordinates[:, HEADING] = poses.angles[nodes] << _HEADING_SHIFT
        coordinates[:, BIAS] = np.rint(poses.biases[nodes] / unit)
        mute = np.zeros((len(nodes), HYPOTHESES), np.bool_) if silenced is None else silenced[nodes]
        parts, schedule = self.framework.bodies.copy(), self._plan_sweeps(phase)
        slowing = to_logarithm(phase.bias_step) if phase.bias_step else 2 * OFF
        parts["mobility"][:, BIAS] = np.maximum(parts["mobility"][:, BIAS] + slowing, OFF)
        framework = dataclasses.replace(self.framework, bodies=parts)
        schedule = schedule[: math.ceil(share * len(schedule))]
        reply = core.relax(framework, coordinates, mute, schedule, noisy=noisy)

        newest = np.unique(self._newest)
        moved, nodes = reply.coordinates[newest], nodes[newest]
        places, angles, biases = (array.copy() for array in vars(poses).values())
        angles[nodes], biases[nodes] = moved[:, HEADING] >> _HEADING_SHIFT, moved[:, BIAS] * unit
        arms = turn_points(self._centres[newest, :, None], angles[nodes])
        places[nodes] = moved[:, :3] * unit - arms
        width = phase.row_widths[1]
        losses = self._average_losses(reply.losses) * (width * width / relax.FULL_LOSS)
        return Poses(places, angles, biases), losses

    def mirror_places(self, places: FloatArray) -> FloatArray:
        """Return the `places` (nodes, 3) that put each rigid body's centre at its negated height."""
        mirrored, nodes = places.copy(), self.node_of_body
        mirrored[nodes, Z] = -places[nodes, Z] - 2 * self._centres[:, Z]
        return mirrored

    def _average_losses(self, sums: IntArray) -> FloatArray:
        parts = np.flatnonzero(np.diff(self._link_of_part, prepend=-1))
        links, counts = self._link_of_part[parts], self.framework.links["rows"]
        means = np.add.reduceat(sums, parts) / np.add.reduceat(counts, parts)[:, None]
        losses = np.zeros((self._links, HYPOTHESES))
        losses[links[links < self._links]] = means[links < self._links]
        return losses

    def _build_framework(
        self, survey: Survey, rows: Rows, ends: IntArray, starts: IntArray, recipe: Recipe
    ) -> Framework:
        """Round sorted `rows` between the bodies `ends`; `starts` has each link's first row."""
        count, unit, planar = len(self.node_of_body), survey.unit, rows.planar
        variances = np.maximum(rows.variances / (unit * unit), MIN_DEVIATION**2)
        bodies, weights = ends.ravel(), np.repeat(1 / variances, 2)
        masses = np.bincount(bodies, weights, count)
        points = rows.points.reshape(-1, 3).T / unit
        centres = np.rint([np.bincount(bodies, weights * x, count) / masses for x in points])
        self._centres: FloatArray = centres.T * unit
        points = np.rint(points - centres.take(bodies, axis=1))
        squares, longest = points[0] * points[0] + points[1] * points[1], np.zeros(count)
        np.maximum.at(longest, bodies, squares)
        inertias = np.bincount(bodies, weights * squares, count)
        #: Each body's root mean square lever about z, in deviations of its rows.
        self.levers: FloatArray = np.sqrt(inertias / np.bincount(bodies, minlength=count))

        table = np.zeros(len(variances), relax.ROW)
        table["a"], table["b"] = points.T[0::2], points.T[1::2]
        table["range"] = np.rint(rows.lengths / unit) * ~planar
        table["normal"] = np.rint(rows.normals * (relax.UNIT_NORMAL - 1))
        table["deviation"] = np.minimum(to_logarithm(np.sqrt(variances)), 15 * OCTAVE - 1)
        links = np.zeros(len(starts), relax.LINK)
        links["ends"], links["planar"] = ends[starts], planar[starts]
        links["radios"] = np.where(planar[starts, None], ends[starts], self._newest[ends[starts]])
        links["rows"] = np.diff(starts, append=len(table))
        links["renew"] = np.diff(self._link_of_part, prepend=-1) != 0
        links["deviation"] = np.minimum.reduceat(table["deviation"], starts)
        # A momentum counts this many for a pull of one width, by a row whose deviation is a unit.
        force = 4096 * GAIN * max(survey.deviation / unit, MIN_DEVIATION)
        links["gain"] = to_logarithm(force / 4096) - links["deviation"]

        # A pair's offset is the sum of two biases. A fixed radio is as good as the best robot's.
        offsets = np.full(self._nodes, survey.paths.noise.bias.min())
        offsets[: survey.paths.robots] = survey.paths.noise.bias
        priors = 2 * recipe.bias_prior / np.square(np.maximum(offsets[self.node_of_body] / unit, 1))
        stiffness = np.bincount(self._newest[bodies], weights * np.repeat(~planar, 2), count)
        shifts = np.maximum(np.frexp(np.sqrt(longest) / 127)[1], 0)
        parts = np.zeros(count, relax.BODY)
        parts["lever_shift"] = shifts
        parts["spring"] = to_logarithm(force * priors / _FRACTION)
        mobility = parts["mobility"]
        mobility[:, : Z + 1] = to_logarithm(_FRACTION / (force * masses))[:, None]
        radian = np.ldexp(128 / math.tau, shifts + relax.HEADING_BITS)
        mobility[:, HEADING] = to_logarithm(radian / (force * (inertias + masses)))
        mobility[:, BIAS] = to_logarithm(_FRACTION / (force * (stiffness + priors)))
        mobility[offsets[self.node_of_body] < unit, BIAS] = OFF
        return Framework(parts, links, table)

    def _plan_sweeps(self, phase: Phase) -> Table:
        sweeps = np.zeros(max(round(phase.length * self._scale), 2), relax.SWEEP)
        last = len(sweeps) - 1

        def ramp(factors: Sequence[float]) -> IntArray:
            start, end = to_logarithm(np.array(factors))
            return start + (end - start) * np.arange(last + 1) // last

        sweeps["row_width"], sweeps["link_width"] = ramp(phase.row_widths), ramp(phase.link_widths)
        sweeps["step"] = sweeps["row_width"]  # a pull counts widths
        # Momenta count widths, so a narrower width has a friction of its own.
        narrowing = int(sweeps["row_width"][0] - sweeps["row_width"][-1]) * LN_2 / OCTAVE / last
        damping = np.array(phase.frictions) / self._scale - narrowing
        sweeps["damping"] = ramp(damping.clip(2**-10, 1).tolist())
        sweeps["flattening"] = ramp(phase.flattening) if self._flat else OFF
        return sweeps


def to_logarithm(factors: Any) -> IntArray:
    """Return the core's nearest logarithms of positive `factors`, within its range."""
    fractions, exponents = np.frexp(factors)
    steps = OCTAVE * (exponents - 1) + np.searchsorted(_MIDPOINTS, fractions)
    return np.asarray(np.clip(steps, OFF, -OFF - 1))


def turn_points(points: FloatArray, angles: IntArray) -> FloatArray:
    """Turn `points` (m, 3, h) about z by `angles` (m, h), as the core does."""
    cos, sin = to_headings(angles)
    x, y, z = points.swapaxes(0, 1)
    return np.stack([cos * x - sin * y, sin * x + cos * y, z + 0 * cos], axis=1)


def to_headings(angles: IntArray) -> tuple[FloatArray, FloatArray]:
    """Return the core's cosines and sines of `angles`."""
    return _COSINES.take(angles, mode="wrap"), _SINES.take(angles, mode="wrap")


def _count_sweeps(survey: Survey, recipe: Recipe) -> float:
    """Return S. News must cross the swarm, and long links hold their ends only weakly sideways."""
    nodes = np.count_nonzero(survey.count_links(survey.votes))
    stretch = math.sqrt(max(survey.length / survey.deviation / recipe.short_link, 1))
    return recipe.sweeps * min(stretch, recipe.max_stretch) * (1 + math.sqrt(max(nodes, 2)))


def _estimate_drift(paths: Paths, rows: Rows, anchors: IntArray) -> FloatArray:
    """Return the variance that both odometries add to each row, until their `anchors` (m, 2)."""
    instants = paths.slip.shape[1]
    now, then = rows.ends * instants + rows.instants, rows.ends * instants + anchors
    level = paths.points.reshape(-1, 3)
    slip, swerve = (total.take(then) - total.take(now) for total in (paths.slip, paths.swerve))
    # The heading's error arises along the way, and thus turns a point about the way's middle.
    pivots = (level.take(now, axis=0) + level.take(then, axis=0)) / 2
    x, y = rows.points[..., 0] - pivots[..., 0], rows.points[..., 1] - pivots[..., 1]
    levers = (x * x + y * y) / 2
    across = rows.normals[:, 0] * y[:, 0] - rows.normals[:, 1] * x[:, 0]
    levers[:, 0] = np.where(rows.planar, across * across, levers[:, 0])
    first, second = (slip + swerve * levers).T
    return np.asarray(first + second)


def _join_bodies(
    survey: Survey, nodes: IntArray, older: IntArray, newer: IntArray, recipe: Recipe
) -> Rows:
    """Return the plane rows that tie each of `nodes`' poses at the instant `older` to `newer`.

    Two rows hold y at the ends of a lever, which also holds the heading. The others hold x and z.
    """
    paths, least = survey.paths, recipe.min_joint * survey.deviation
    slip, swerve = (
        total[nodes, newer] - total[nodes, older] for total in (paths.slip, paths.swerve)
    )
    slip = np.maximum(slip, least * least)
    longest = min(max(survey.length, survey.deviation), MAX_POINT_UNITS * survey.unit / 2)
    levers = np.sqrt(slip / np.maximum(swerve, slip / (longest * longest)))
    middles = paths.points[nodes, (older + newer + 1) // 2]
    bound, parts = MAX_POINT_UNITS * survey.unit, []
    for axis, side in [(0, 0), (1, 1), (1, -1), (2, 0)][: 4 - paths.flat]:
        points = (middles + np.outer(levers, [side, 0, 0])).clip(-bound, bound)
        pairs = np.stack([nodes, nodes], axis=1), np.stack([older, newer], axis=1)
        normals = np.tile(np.eye(3)[axis], (len(nodes), 1))
        parts.append(
            Rows(*pairs, np.stack([points, points], 1), normals, 0 * slip, slip * (1 + abs(side)))
        )
    return Rows.join(*parts)
