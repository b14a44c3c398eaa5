"""Cuts trails into rigid bodies, and relaxes hypotheses of their poses on the core."""

import dataclasses
import math

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS, SINE_BITS, cosine, sine
from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES, OCTAVE, OFF, Table, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.framework import build_framework, to_logarithm
from tmesh.fusion.trails.paths import Paths
from tmesh.fusion.trails.recipe import Phase, Recipe
from tmesh.fusion.trails.report import MAX_INSTANTS
from tmesh.fusion.trails.rows import Rows
from tmesh.fusion.trails.survey import MAX_POINT_UNITS, Survey

_LN_2 = 0.693
_HEADING_SHIFT = relax.HEADING_BITS - ANGLE_BITS
_COSINES, _SINES = (wave(np.arange(1 << ANGLE_BITS)) / 2**SINE_BITS for wave in (cosine, sine))


@dataclasses.dataclass(frozen=True)
class Poses:
    """Where each node's frame lies in each hypothesis, which is the last axis of each array."""

    places: FloatArray  #: (nodes, 3, h), in metres
    angles: IntArray  #: (nodes, h): the turn about z, in 2⁻¹⁴ of a whole turn
    biases: FloatArray  #: (nodes, h), in metres

    def select(self, hypotheses: IntArray) -> "Poses":
        """Return the given `hypotheses`, in their order."""
        return Poses(*(array[..., hypotheses] for array in vars(self).values()))


@dataclasses.dataclass(frozen=True)
class Relaxed:
    """The outcome of a phase."""

    poses: Poses  #: of the nodes' newest bodies
    losses: FloatArray  #: (links, h): the mean of each of the survey's links
    parts: FloatArray  #: the first hypothesis' mean loss in each of the framework's links


class Bodies:
    """The `kept` links of a survey, between trails that are each cut into `pieces` bodies.

    Odometry joins the bodies of a trail. Every other node is one body.
    """

    def __init__(self, survey: Survey, kept: BoolArray, pieces: int, recipe: Recipe) -> None:
        paths, is_kept = survey.paths, kept[survey.link_of_row]
        rows, links = survey.rows.select(is_kept), survey.link_of_row[is_kept]
        self._survey, self._sweeps = survey, _count_sweeps(survey, recipe)
        counts = np.minimum(paths.lengths, pieces) * (survey.count_links(kept) > 0)
        #: Each body's node. A node's newest body is its last.
        self.node_of_body = nodes = np.repeat(np.arange(paths.nodes), counts)
        firsts, bodies = np.cumsum(counts) - counts, np.arange(len(nodes))
        newest = (firsts + counts - 1)[nodes]
        self._is_newest = newest == bodies
        self._newest, older = bodies[self._is_newest], bodies[~self._is_newest]
        # A body has the pose of the odometry at its last instant.
        anchors = ((bodies - firsts[nodes] + 1) * paths.lengths[nodes] - 1) // counts[nodes]
        body_at = firsts[:, None] + np.outer(counts, range(MAX_INSTANTS)) // paths.lengths[:, None]
        ends = body_at.take(rows.ends * MAX_INSTANTS + rows.instants)
        variances = rows.variances + _estimate_drift(paths, rows, anchors[ends])
        rows = dataclasses.replace(rows, variances=variances)
        if len(older):
            joints = _join_bodies(survey, nodes[older], anchors[older], anchors[older + 1], recipe)
            rows, older = Rows.join(rows, *joints), np.tile(older, len(joints))
            ends, links = np.hstack([ends, [older, older + 1]]), np.append(links, len(kept) + older)

        # A pair's offset is the sum of two biases. A fixed radio is as good as the best robot's.
        offsets = np.full(paths.nodes, paths.noise.bias.min())
        offsets[: paths.robots] = paths.noise.bias
        biases = offsets[nodes] / math.sqrt(2 * recipe.bias_prior)
        self._rounded = build_framework(survey, rows, ends, links, newest, biases)
        #: Each body's root mean square lever about z, in deviations of its rows.
        self.levers = self._rounded.levers

    def relax(
        self,
        poses: Poses,
        phase: Phase,
        core: CountingCore,
        silenced: BoolArray | None = None,
        *,
        noisy: bool = False,
        share: float = 1.0,
    ) -> Relaxed:
        """Run `phase`, or its first `share`, from `poses`. `silenced` marks nodes (nodes, h)."""
        nodes, schedule = self.node_of_body, self._plan_sweeps(phase)
        mute = np.zeros((len(nodes), HYPOTHESES), np.bool_) if silenced is None else silenced[nodes]
        start, schedule = self._to_coordinates(poses), schedule[: math.ceil(share * len(schedule))]
        reply = core.relax(self._rounded.framework, start, mute, schedule, noisy=noisy)
        full = phase.row_widths[1] * phase.row_widths[1] / relax.FULL_LOSS
        parts = reply.losses[:, 0] * full / self._rounded.framework.links["rows"]
        losses = self._average_losses(reply.losses) * full
        return Relaxed(self._to_poses(reply.coordinates, poses), losses, parts)

    def count_newest_links(self, chosen: BoolArray) -> IntArray:
        """Count for each node the others to which its newest body has a `chosen` part of a link."""
        ends, nodes = self._rounded.framework.links["ends"][chosen], self._survey.paths.nodes
        own = self.node_of_body[ends]
        pairs = (own * nodes + own[:, ::-1])[self._is_newest[ends] & (own != own[:, ::-1])]
        return np.bincount(np.array([*{*pairs.tolist()}], np.int64) // nodes, minlength=nodes)

    def mirror_places(self, places: FloatArray) -> FloatArray:
        """Return the places (nodes, 3) that put each rigid body's centre at its negated height."""
        mirrored, nodes = places.copy(), self.node_of_body
        mirrored[nodes, Z] = -places[nodes, Z] - 2 * self._rounded.centres[:, Z]
        return mirrored

    def _to_coordinates(self, poses: Poses) -> IntArray:
        places, angles, biases = (array[self.node_of_body] for array in vars(poses).values())
        unit, bound = self._survey.unit / 2**relax.FRACTION_BITS, (1 << relax.PLACE_BITS - 1) - 1
        centres = places + turn_points(self._rounded.centres[..., None], angles)
        coordinates = np.empty((len(places), relax.COORDINATES, HYPOTHESES), np.int64)
        coordinates[:, :HEADING] = np.rint(centres / unit).clip(-bound, bound)
        coordinates[:, HEADING] = angles << _HEADING_SHIFT
        coordinates[:, BIAS] = np.rint(biases / unit)
        return coordinates

    def _to_poses(self, coordinates: IntArray, before: Poses) -> Poses:
        """Read the nodes' newest bodies. A node without a body stays as `before`."""
        moved, nodes = coordinates[self._newest], self.node_of_body[self._newest]
        unit = self._survey.unit / 2**relax.FRACTION_BITS
        places, angles, biases = (array.copy() for array in vars(before).values())
        angles[nodes], biases[nodes] = moved[:, HEADING] >> _HEADING_SHIFT, moved[:, BIAS] * unit
        arms = turn_points(self._rounded.centres[self._newest, :, None], angles[nodes])
        places[nodes] = moved[:, :HEADING] * unit - arms
        return Poses(places, angles, biases)

    def _average_losses(self, sums: IntArray) -> FloatArray:
        parts, losses = (
            self._rounded.framework.links,
            np.zeros((len(self._survey.ends), HYPOTHESES)),
        )
        firsts, links = np.flatnonzero(parts["renew"]), self._rounded.links
        rows = parts["rows"]
        if len(firsts) < len(parts):
            sums, rows = np.add.reduceat(sums, firsts), np.add.reduceat(rows, firsts)
        means = sums / rows[:, None]
        losses[links[links < len(losses)]] = means[links < len(losses)]  # the others are joints
        return losses

    def _plan_sweeps(self, phase: Phase) -> Table:
        sweeps = np.zeros(max(round(phase.length * self._sweeps), 2), relax.SWEEP)
        last, widths = len(sweeps) - 1, to_logarithm(phase.row_widths)
        # Momenta count widths, so a narrower width has a friction of its own.
        narrowing = int(widths[0] - widths[1]) * _LN_2 / OCTAVE / last
        damping = [min(max(f / self._sweeps - narrowing, 2**-10), 1) for f in phase.frictions]
        start, end = to_logarithm(
            [phase.row_widths, phase.link_widths, damping, phase.flattening]
        ).T
        ramps = (start + np.outer(range(last + 1), end - start) // last).T
        sweeps["row_width"], sweeps["link_width"], sweeps["damping"], _ = ramps
        sweeps["step"] = ramps[0]  # a pull counts widths too
        sweeps["flattening"] = ramps[3] if self._survey.paths.flat else OFF
        return sweeps


def turn_points(points: FloatArray, angles: IntArray) -> FloatArray:
    """Turn `points` (m, 3, h) about z by `angles` (m, h), as the core does."""
    cos, sin = to_headings(angles)
    x, y, turned = points[:, 0], points[:, 1], np.empty((len(angles), 3, angles.shape[1]))
    turned[:, 0], turned[:, 1], turned[:, 2] = cos * x - sin * y, sin * x + cos * y, points[:, 2]
    return turned


def to_headings(angles: IntArray) -> tuple[FloatArray, FloatArray]:
    """Return the core's cosines and sines of `angles`."""
    angles = angles & len(_SINES) - 1
    return _COSINES[angles], _SINES[angles]


def _count_sweeps(survey: Survey, recipe: Recipe) -> float:
    """Return S. News must cross the swarm, and long links hold their ends only weakly sideways."""
    nodes = int(np.count_nonzero(survey.count_links(survey.votes)))
    stretch = math.sqrt(max(survey.length / survey.deviation / recipe.short_link, 1))
    return recipe.sweeps * min(stretch, recipe.max_stretch) * (1 + math.sqrt(max(nodes, 2)))


def _estimate_drift(paths: Paths, rows: Rows, anchors: IntArray) -> FloatArray:
    """Return the variance that both odometries add to each row, until their `anchors` (2, m)."""
    now, then = rows.ends * MAX_INSTANTS + rows.instants, rows.ends * MAX_INSTANTS + anchors
    slip, swerve = (total.take(then) - total.take(now) for total in (paths.slip, paths.swerve))
    # The heading's error arises along the way, and thus turns a point about the way's middle.
    x, y = (
        points - (track.take(now) + track.take(then)) / 2
        for points, track in zip(rows.points[:2], paths.points, strict=False)
    )
    levers, across = (x * x + y * y) / 2, rows.normals[0] * y[0] - rows.normals[1] * x[0]
    levers[0] = np.where(rows.planar, across * across, levers[0])
    first, second = slip + swerve * levers
    return np.asarray(first + second)


def _join_bodies(
    survey: Survey, nodes: IntArray, older: IntArray, newer: IntArray, recipe: Recipe
) -> list[Rows]:
    """Return the plane rows that tie each of `nodes`' poses at the instant `older` to `newer`.

    Two rows hold y at the ends of a lever, which also holds the heading. The others hold x and z.
    """
    paths, bound = survey.paths, MAX_POINT_UNITS * survey.unit
    slip, swerve = (sums[nodes, newer] - sums[nodes, older] for sums in (paths.slip, paths.swerve))
    slip = np.maximum(slip, np.square(recipe.min_joint * survey.deviation))
    longest = min(max(survey.length, survey.deviation), bound / 2)
    levers = np.sqrt(slip / np.maximum(swerve, slip / (longest * longest)))
    middles = paths.points[:, nodes, (older + newer + 1) // 2]
    ends, instants, joints = np.array([nodes, nodes]), np.array([older, newer]), []
    for axis, side in [(0, 0), (1, 1), (1, -1), (2, 0)][: 4 - paths.flat]:
        points, normals = np.stack([middles, middles], axis=1), np.zeros_like(middles)
        points[0], normals[axis] = points[0] + side * levers, 1
        points = points.clip(-bound, bound)
        joints.append(Rows(ends, instants, points, normals, 0 * slip, slip * (1 + abs(side))))
    return joints
