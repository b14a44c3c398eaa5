"""Cuts trails into rigid bodies, and relaxes hypotheses of their poses on the core."""

import dataclasses
import math
from collections.abc import Sequence

import numpy as np

from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES, OCTAVE, OFF, Framework, RelaxReply, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import MAX_POINT_UNITS, TrailSurvey
from tmesh.fusion.trails.graph.measurements import Rows
from tmesh.fusion.trails.graph.poses import HypothesisPoses
from tmesh.fusion.trails.graph.window import Paths, find_median
from tmesh.fusion.trails.messages.report import MAX_INSTANTS
from tmesh.fusion.trails.recipe import Phase, TrailRecipe
from tmesh.fusion.trails.solver.framework import build_framework, sample_rows, to_logarithm
from tmesh.fusion.trails.solver.schedule import count_sweeps, plan_rounds, plan_sweeps
from tmesh.support.compiled import compiled


@dataclasses.dataclass(frozen=True)
class Relaxed:
    """The outcome of some phases."""

    poses: HypothesisPoses  #: of the nodes' newest bodies
    losses: FloatArray  #: (links, judged hypotheses): the mean of each of the survey's links


class Bodies:
    """The `kept` links of a survey, between trails that are each cut into `pieces` bodies.

    Odometry joins the bodies of a trail. Every other node is one body, and a known one is frozen.
    """

    def __init__(
        self, survey: TrailSurvey, kept: BoolArray, pieces: int, recipe: TrailRecipe
    ) -> None:
        paths, is_kept = survey.paths, kept[survey.link_of_row]
        rows, links = survey.rows.select(is_kept), survey.link_of_row[is_kept]
        self._survey, self._sweeps = survey, count_sweeps(survey, recipe)
        self._recipe, known = recipe, survey.known
        counts = np.where(known.nodes, 1, np.minimum(paths.lengths, pieces)) * (
            survey.count_links(kept) > 0
        )
        #: Each body's node. A node's newest body is its last.
        self.node_of_body = nodes = np.repeat(np.arange(paths.nodes), counts)
        firsts, bodies = np.cumsum(counts) - counts, np.arange(len(nodes))
        newest = (firsts + counts - 1)[nodes]
        self._newest, older = bodies[newest == bodies], bodies[newest != bodies]
        # A body has the pose of the odometry at its last instant.
        anchors = ((bodies - firsts[nodes] + 1) * paths.lengths[nodes] - 1) // counts[nodes]
        body_at = firsts[:, None] + np.outer(counts, range(MAX_INSTANTS)) // paths.lengths[:, None]
        ends = body_at.take(rows.ends * MAX_INSTANTS + rows.instants)
        rows = add_drift(paths, rows, anchors[ends])
        if paths.noise.scale.any():
            rows = allow_for_scales(survey, rows, anchors[ends], recipe)
        if len(older):
            joints = _join_bodies(survey, nodes[older], anchors[older], anchors[older + 1], recipe)
            rows, older = Rows.join(rows, joints), np.resize(older, len(joints.lengths))
            ends, links = np.hstack([ends, [older, older + 1]]), np.append(links, len(kept) + older)

        # A pair's offset is the sum of two biases. A fixed radio is as good as the best robot's.
        offsets = np.full(paths.nodes, paths.noise.bias.min())
        offsets[: paths.robots] = paths.noise.bias
        biases = offsets[nodes] / math.sqrt(2 * recipe.bias_prior)
        self._rounded = build_framework(survey, rows, ends, links, newest, biases)
        self._rows, self._ends = rows, ends
        mobility = self._rounded.framework.bodies["mobility"]
        mobility[known.nodes[nodes], :BIAS] = mobility[(known.nodes & ~known.anchors)[nodes]] = OFF
        mobility[known.mark_pinned(paths)[nodes], Z] = OFF
        #: Each body's root mean square lever about z, in deviations of its rows.
        self.levers = self._rounded.levers

    def relax(
        self,
        poses: HypothesisPoses,
        phases: Sequence[Phase],
        core: CountingCore,
        silenced: BoolArray | None = None,
        *,
        share: float = 1.0,
    ) -> Relaxed:
        """Run `phases`, or the first `share` of each. `silenced` marks nodes (nodes, h)."""
        coordinates = self._to_coordinates(poses)
        for phase in phases:
            schedule = plan_sweeps(phase, self._sweeps, self._survey.paths.flat)
            schedule = schedule[: math.ceil(share * len(schedule))]
            framework = (
                self._balance_masses(coordinates) if phase.balanced else self._rounded.framework
            )
            framework = sample_rows(framework, phase.rows) if phase.rows else framework
            marked = self._mark_bodies(silenced) & phase.silencing
            coordinates = core.relax(framework, coordinates, marked, schedule, judged=0).coordinates
        # One more sweep judges the edges by all their residuals.
        reply = core.relax(self._rounded.framework, coordinates, marked, schedule[-1:])
        return self._read_reply(poses, reply, phase)

    def converge(
        self,
        poses: HypothesisPoses,
        phase: Phase,
        core: CountingCore,
        silenced: BoolArray | None = None,
        *,
        noisy: bool = False,
        spent: int = 0,
    ) -> Relaxed:
        """Repeat `phase` with ever more sweeps, until the hypotheses that fit well have settled.

        If the residuals are `noisy`, all hypotheses count, and only the first gets losses. Each
        retry that the search has `spent` costs a round, so that liars cannot cause both.
        """
        survey, recipe, coordinates = self._survey, self._recipe, self._to_coordinates(poses)
        free = self._newest[~survey.known.nodes[self.node_of_body[self._newest]]]
        tolerance = recipe.tolerance * survey.deviation / self._rounded.unit
        rounds = plan_rounds(survey, poses.places, recipe)
        for sweeps in rounds[: max(len(rounds) - spent, 1)]:
            schedule = plan_sweeps(phase, sweeps, survey.paths.flat)
            operands = self._balance_masses(coordinates), coordinates, self._mark_bodies(silenced)
            reply = core.relax(*operands, schedule, noisy=noisy, judged=1 if noisy else HYPOTHESES)
            relaxed = self._read_reply(poses, reply, phase)
            costs = sum_all(np.minimum(relaxed.losses, recipe.max_loss).T * survey.shares)
            squares = np.square(reply.coordinates - coordinates)[free, :HEADING].sum(axis=1)
            fitting = squares if noisy else squares[:, costs <= costs.min() + recipe.margin]
            if 2 * np.count_nonzero(fitting > tolerance * tolerance) <= fitting.size:
                break
            coordinates = reply.coordinates
        return relaxed

    def measure_losses(
        self, poses: HypothesisPoses, judged: int, phase: Phase, core: CountingCore
    ) -> FloatArray:
        """Return each edge's mean loss (edges, `judged`) in `poses`, with a phase's last width."""
        nobody = np.zeros((len(self.node_of_body), HYPOTHESES), np.bool_)
        operands = self._to_coordinates(poses), nobody, plan_sweeps(phase, self._sweeps, False)[-1:]
        reply = core.relax(self._rounded.framework, *operands, judged=judged)
        return self._rounded.average_losses(reply.losses, len(self._survey.ends), phase)

    def mirror_places(self, places: FloatArray) -> FloatArray:
        """Return the places (nodes, 3) that put each rigid body's centre at its negated height."""
        mirrored, nodes = places.copy(), self.node_of_body
        mirrored[nodes, Z] = -places[nodes, Z] - 2 * self._rounded.centres[:, Z]
        return np.where(self._survey.known.nodes[:, None], places, mirrored)

    def _balance_masses(self, coordinates: IntArray) -> Framework:
        """Return the framework with masses along z that suit the `coordinates`.

        A nearly level range hardly resists a vertical shift, so heights would settle very slowly.
        """
        rounded, rows, ends = self._rounded, self._rows, self._ends
        if self._survey.paths.flat:
            return rounded.framework
        # All hypotheses share the masses. A sample gives the typical slope, with room to climb.
        heights = coordinates[:, Z, ::3] * rounded.unit - rounded.centres[:, Z, None]
        a, b = rows.points[Z, ..., None] + heights[ends]
        rises = find_median(np.square(a - b).T) + np.square(self._recipe.scatter_metres)
        slopes = self._recipe.vertical_mass * rises / (np.square(rows.lengths) + rows.variances)
        shares = np.where(rows.planar, np.abs(rows.normals[Z]), slopes)
        masses, vertical = (
            np.bincount(ends.ravel(), np.tile(x / rows.variances, 2)) for x in (1, shares)
        )
        bodies = rounded.framework.bodies.copy()
        mobility = bodies["mobility"]
        gains = to_logarithm(masses / np.clip(vertical, masses / relax.UNIT_NORMAL**2, masses))
        mobility[:, Z] += gains * (mobility[:, Z] > OFF)
        # A range moves z and the bias at once. If both were light, they would overshoot.
        mobility[:, BIAS] = np.maximum(mobility[:, BIAS] - np.minimum(gains, OCTAVE), OFF)
        return dataclasses.replace(rounded.framework, bodies=bodies)

    def _mark_bodies(self, nodes: BoolArray | None) -> BoolArray:
        shape = len(self.node_of_body), HYPOTHESES
        return np.zeros(shape, np.bool_) if nodes is None else nodes[self.node_of_body]

    def _read_reply(self, start: HypothesisPoses, reply: RelaxReply, phase: Phase) -> Relaxed:
        losses = self._rounded.average_losses(reply.losses, len(self._survey.ends), phase)
        # Noise alone often gives a lone residual a high loss, so typical ones fill up its edge.
        missing = np.maximum(1 - np.bincount(self._survey.link_of_row) / self._recipe.edge_rows, 0)
        losses += missing[:, None] * (1 - losses)
        states, newest = start.to_states(), self._newest  # a node without a body stays where it was
        moved = self._rounded.to_poses(reply.coordinates[newest], newest)
        states[self.node_of_body[newest]] = moved.to_states()
        return Relaxed(HypothesisPoses.from_states(states), losses)

    def _to_coordinates(self, poses: HypothesisPoses) -> IntArray:
        poses = self._survey.known.put_on_ground(self._survey.paths, poses)
        of_bodies = (array[self.node_of_body] for array in vars(poses).values())
        return self._rounded.to_coordinates(HypothesisPoses(*of_bodies))


def _get_scales(survey: TrailSurvey, recipe: TrailRecipe) -> FloatArray:
    """Return the deviation of each node's scale. The filter has corrected those of known nodes."""
    scales = np.zeros(survey.paths.nodes)
    scales[: survey.paths.robots] = np.minimum(survey.paths.noise.scale, recipe.max_scale_error)
    return scales * ~survey.known.nodes


def estimate_stretches(
    survey: TrailSurvey, rows: Rows, anchors: IntArray, recipe: TrailRecipe
) -> FloatArray:
    """Return the mean square by which unknown scales move each row's ends from their `anchors`."""
    points = survey.paths.points
    chords = points[:, rows.ends, anchors] - points[:, rows.ends, rows.instants]
    return sum_all(sum_all(np.square(_get_scales(survey, recipe)[rows.ends] * chords).T))


def allow_for_scales(
    survey: TrailSurvey, rows: Rows, anchors: IntArray, recipe: TrailRecipe
) -> Rows:
    """Raise each row's variance to at least that which both scales cause along one axis."""
    least = estimate_stretches(survey, rows, anchors, recipe) / 3
    return dataclasses.replace(rows, variances=np.maximum(rows.variances, least))


def add_drift(paths: Paths, rows: Rows, anchors: IntArray) -> Rows:
    """Add to each row's variance the drift of both odometries, until their `anchors` (2, m)."""
    variances = rows.variances.copy()
    spans = to_plain(rows.ends), to_plain(rows.instants), to_plain(anchors)
    tracks = paths.points, paths.slip, paths.swerve
    _sum_drift(spans, tracks, to_plain(rows.points), to_plain(rows.normals), variances)
    return dataclasses.replace(rows, variances=variances)


@compiled
def _sum_drift(
    spans: tuple[IntArray, IntArray, IntArray],
    tracks: tuple[FloatArray, FloatArray, FloatArray],
    points: FloatArray,
    normals: FloatArray,
    variances: FloatArray,
) -> None:
    (ends, instants, anchors), (track, slip, swerve) = spans, tracks
    for k in range(len(variances)):
        for side in range(2):
            node, now, then = ends[side, k], instants[side, k], anchors[side, k]
            # The heading's error arises along the way, and so turns a point about the way's middle.
            x = points[0, side, k] - (track[0, node, now] + track[0, node, then]) / 2
            y = points[1, side, k] - (track[1, node, now] + track[1, node, then]) / 2
            square = (x * x + y * y) / 2
            if side == 0 and (normals[0, k] or normals[1, k] or normals[2, k]):
                across = normals[0, k] * y - normals[1, k] * x
                square = across * across
            turned = (swerve[node, then] - swerve[node, now]) * square
            variances[k] += slip[node, then] - slip[node, now] + turned


def _join_bodies(
    survey: TrailSurvey, nodes: IntArray, older: IntArray, newer: IntArray, recipe: TrailRecipe
) -> Rows:
    """Return the residuals that tie each of `nodes`' poses at the keyframe `older` to `newer`."""
    paths = survey.paths
    slip, swerve = (sums[nodes, newer] - sums[nodes, older] for sums in (paths.slip, paths.swerve))
    chords = paths.points[:, nodes, newer] - paths.points[:, nodes, older]
    x, y, z = np.square(_get_scales(survey, recipe)[nodes] * chords)
    slip = np.maximum(slip, np.square(recipe.min_joint * survey.deviation))
    middles = paths.points[:, nodes, (older + newer + 1) // 2]
    return tie_bodies(survey, np.array([nodes, nodes]), middles, slip + x + y, slip + z, swerve)


def tie_bodies(
    survey: TrailSurvey,
    ends: IntArray,
    pivots: FloatArray,
    level: FloatArray,
    vertical: FloatArray,
    swerve: FloatArray,
) -> Rows:
    """Return the residuals that make both `ends` (2, m) agree on a pose, axis after axis.

    The pose has the variance `level` along x and y, and `vertical` along z. Its heading turns about
    `pivots` (3, m) with the variance `swerve`. Two residuals hold y at the ends of a lever, which
    also holds the heading. The others hold x and z.
    """
    bound, count, axes = MAX_POINT_UNITS * survey.unit, len(level), 4 - survey.paths.flat
    longest = min(max(survey.length, survey.deviation), bound / 2)
    levers = np.sqrt(level / np.maximum(swerve, level / (longest * longest)))
    points, ends = np.tile(pivots[:, None], (2, axes)), np.tile(ends, axes)
    points[0, :, count : 3 * count] += np.append(levers, -levers)
    normals = np.eye(3)[:, [0, 1, 1, 2][:axes]].repeat(count, axis=1)
    variances = np.concatenate([level, 2 * level, 2 * level, vertical][:axes])
    return Rows(
        ends, 0 * ends, points.clip(-bound, bound), normals, 0 * variances, variances, 0 * ends[0]
    )
