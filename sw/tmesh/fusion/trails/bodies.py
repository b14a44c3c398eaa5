"""Cuts trails into rigid bodies, and relaxes hypotheses of their poses on the core."""

import dataclasses
import math
from collections.abc import Sequence

import numpy as np

from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, HYPOTHESES, OFF, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.framework import build_framework
from tmesh.fusion.trails.paths import Paths
from tmesh.fusion.trails.poses import HypothesisPoses
from tmesh.fusion.trails.recipe import Phase, TrailRecipe
from tmesh.fusion.trails.report import MAX_INSTANTS
from tmesh.fusion.trails.rows import Rows
from tmesh.fusion.trails.schedule import count_sweeps, plan_sweeps
from tmesh.fusion.trails.survey import MAX_POINT_UNITS, TrailSurvey
from tmesh.support.compiled import compiled


@dataclasses.dataclass(frozen=True)
class Relaxed:
    """The outcome of some phases."""

    poses: HypothesisPoses  #: of the nodes' newest bodies
    losses: FloatArray  #: (links, judged hypotheses): the mean of each of the survey's links
    parts: FloatArray  #: the first hypothesis' mean loss in each of the framework's links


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
        known = survey.known
        counts = np.where(known.nodes, 1, np.minimum(paths.lengths, pieces)) * (
            survey.count_links(kept) > 0
        )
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
        rows = add_drift(paths, rows, anchors[ends])
        if len(older):
            joints = _join_bodies(survey, nodes[older], anchors[older], anchors[older + 1], recipe)
            rows, older = Rows.join(rows, joints), np.resize(older, len(joints.lengths))
            ends, links = np.hstack([ends, [older, older + 1]]), np.append(links, len(kept) + older)

        # A pair's offset is the sum of two biases. A fixed radio is as good as the best robot's.
        offsets = np.full(paths.nodes, paths.noise.bias.min())
        offsets[: paths.robots] = paths.noise.bias
        biases = offsets[nodes] / math.sqrt(2 * recipe.bias_prior)
        self._rounded = build_framework(survey, rows, ends, links, newest, biases)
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
        noisy: bool = False,
        judged: int = HYPOTHESES,
        share: float = 1.0,
    ) -> Relaxed:
        """Run `phases`, or the first `share` of each. `silenced` marks nodes (nodes, h).

        Only the first `judged` hypotheses get losses.
        """
        nodes, coordinates = self.node_of_body, self._to_coordinates(poses)
        marked = (
            np.zeros((len(nodes), HYPOTHESES), np.bool_) if silenced is None else silenced[nodes]
        )
        for count, phase in enumerate(phases, 1):
            schedule = plan_sweeps(phase, self._sweeps, self._survey.paths.flat)
            schedule = schedule[: math.ceil(share * len(schedule))]
            operands = self._rounded.framework, coordinates, marked & phase.silencing, schedule
            if count < len(phases):
                reply = core.relax(*operands, noisy=noisy, judged=0)
            else:
                reply = core.relax(*operands, noisy=noisy, judged=judged, bodies=self._newest)
            coordinates = reply.coordinates
        full = phase.full_loss / relax.FULL_LOSS
        parts = reply.losses[:, 0] * full / self._rounded.framework.links["rows"]
        losses = self._rounded.average_losses(reply.losses, len(self._survey.ends), phase)
        # A node without a body stays where it was.
        states = poses.to_states()
        states[nodes[self._newest]] = self._rounded.to_poses(coordinates, self._newest).to_states()
        return Relaxed(HypothesisPoses.from_states(states), losses, parts)

    def measure_losses(
        self, poses: HypothesisPoses, judged: int, phase: Phase, core: CountingCore
    ) -> FloatArray:
        """Return each edge's mean loss (edges, `judged`) in `poses`, with a phase's last width."""
        nobody = np.zeros((len(self.node_of_body), HYPOTHESES), np.bool_)
        operands = self._to_coordinates(poses), nobody, plan_sweeps(phase, self._sweeps, False)[-1:]
        reply = core.relax(self._rounded.framework, *operands, judged=judged)
        return self._rounded.average_losses(reply.losses, len(self._survey.ends), phase)

    def count_newest_links(self, chosen: BoolArray, others: BoolArray) -> IntArray:
        """Count for each node the `others` that a `chosen` part links with its newest body."""
        ends, nodes = self._rounded.framework.links["ends"][chosen], self._survey.paths.nodes
        own = self.node_of_body[ends]
        counted = self._is_newest[ends] & (own != own[:, ::-1]) & others[own[:, ::-1]]
        pairs = (own * nodes + own[:, ::-1])[counted]
        return np.bincount(np.array([*{*pairs.tolist()}], np.int64) // nodes, minlength=nodes)

    def mirror_places(self, places: FloatArray) -> FloatArray:
        """Return the places (nodes, 3) that put each rigid body's centre at its negated height."""
        mirrored, nodes = places.copy(), self.node_of_body
        mirrored[nodes, Z] = -places[nodes, Z] - 2 * self._rounded.centres[:, Z]
        return np.where(self._survey.known.nodes[:, None], places, mirrored)

    def _to_coordinates(self, poses: HypothesisPoses) -> IntArray:
        poses = self._survey.known.put_on_ground(self._survey.paths, poses)
        of_bodies = (array[self.node_of_body] for array in vars(poses).values())
        return self._rounded.to_coordinates(HypothesisPoses(*of_bodies))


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
    slip = np.maximum(slip, np.square(recipe.min_joint * survey.deviation))
    middles = paths.points[:, nodes, (older + newer + 1) // 2]
    return tie_bodies(survey, np.array([nodes, nodes]), middles, slip, slip, swerve)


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
