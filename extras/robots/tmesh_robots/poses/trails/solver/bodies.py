"""Cuts trails into rigid bodies, and minimises the robust cost of their poses on the core."""

import dataclasses
import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.odometry_noise import add_odometry_noise, get_scale_sigmas
from tmesh_robots.poses.trails.graph.poses import XYZ, round_poses, subtract_states
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.residuals import Residuals, join_residuals
from tmesh_robots.poses.trails.messages.report import MAX_KEYFRAMES
from tmesh_robots.poses.trails.solver.biases import draw_biases, project_offsets, tie_biases
from tmesh_robots.poses.trails.solver.framework import build_framework, sample_rows
from tmesh_robots.poses.trails.solver.masses import balance_masses
from tmesh_robots.poses.trails.solver.parameters import Phase, SolverParams
from tmesh_robots.poses.trails.solver.rounded import FRACTION
from tmesh_robots.poses.trails.solver.schedule import count_sweeps, plan_rounds, plan_sweeps
from tmesh_robots.poses.trails.solver.ties import tie_bodies
from tmesh_robots.relax import commands as relax
from tmesh_robots.relax.commands import BIAS, HYPOTHESES, Framework, RelaxReply, Table, Z


class Relaxed(NamedTuple):
    """The outcome of some phases."""

    poses: FloatArray  #: of the nodes' newest bodies
    losses: FloatArray  #: (edges, judged hypotheses): each edge's mean Cauchy loss


class Bodies:
    """The `kept` edges of a factor graph, between trails that are each cut into `pieces` bodies.

    Odometry joins the bodies of a trail. Every other node is one body, and a known one is frozen.
    """

    def __init__(
        self, graph: FactorGraph, kept: BoolArray, pieces: int, params: SolverParams
    ) -> None:
        window, known = graph.window, graph.known
        self._graph, self._params, self._sweeps = graph, params, count_sweeps(graph, params)
        counts = np.where(known.nodes, 1, np.minimum(window.lengths, pieces))
        counts *= graph.count_edges(kept) > 0
        nodes, newest, references, body_at = _cut_trails(window.lengths, counts)
        bodies = np.arange(len(nodes))
        self._nodes, self._newest = nodes, bodies[newest == bodies]

        residuals, edges = graph.select(graph.residuals_of(kept))
        ends = body_at[residuals.ends, residuals.keyframes]
        residuals = add_odometry_noise(graph, residuals, references[ends], ends, params)
        if len(older := bodies[newest != bodies]):
            joints = _join_pieces(graph, nodes[older], references[[older, older + 1]], params)
            residuals = join_residuals(residuals, joints)
            older = np.resize(older, len(joints.times))
            ends, edges = np.hstack([ends, [older, older + 1]]), np.append(edges, len(kept) + older)

        # A pair's offset is the sum of two biases. A fixed radio is as good as the best robot's.
        offsets = np.full(window.nodes, window.noise["bias"].min())
        offsets[: window.robots] = window.noise["bias"]
        self._biases = offsets[nodes] / math.sqrt(2)
        biases = self._biases / math.sqrt(params.bias_prior)
        frozen = np.zeros((window.nodes, relax.COORDINATES), np.bool_)
        frozen[known.nodes, :BIAS] = frozen[known.nodes & ~known.anchors] = True
        frozen[known.mark_pinned(window), Z] = True
        self._residuals, self._ends = residuals, to_plain(ends.T)
        self._rounded = build_framework(
            graph, residuals, self._ends, edges, newest, biases, frozen[nodes]
        )
        mobility = self._rounded.framework.bodies["mobility"]
        self._radios = self._newest[mobility[self._newest, BIAS] != relax.OFF]
        self._offsets = draw_biases(graph, offsets)[nodes[self._radios]]
        #: The root mean square lever about z of each node's newest body, in σ; −1 without a body.
        self.levers = np.full(window.nodes, -1.0)
        self.levers[nodes[self._newest]] = self._rounded.levers[self._newest]

    def relax(
        self,
        poses: FloatArray,
        phases: Sequence[Phase],
        core: PoseCore,
        silenced: BoolArray | None = None,
        *,
        share: float = 1.0,
    ) -> Relaxed:
        """Run `phases`, or the first `share` of each. `silenced` marks nodes (nodes, h)."""
        coordinates = self._to_coordinates(poses)
        for phase in phases:
            schedule = plan_sweeps(phase, self._sweeps, self._graph.window.flat)
            schedule = schedule[: math.ceil(share * len(schedule))]
            framework = self._prepare_framework(phase, coordinates)
            marked = self._mark_bodies(silenced) & phase.silencing
            coordinates = core.relax(framework, coordinates, marked, schedule, judged=0).coordinates
        # One more sweep judges the edges by all their residuals.
        reply = core.relax(self._rounded.framework, coordinates, marked, schedule[-1:])
        return self._read_reply(poses, reply, phase)

    def converge(
        self,
        poses: FloatArray,
        phase: Phase,
        core: PoseCore,
        silenced: BoolArray | None = None,
        *,
        noisy: bool = False,
        offset: bool = False,
        spent: int = 0,
    ) -> Relaxed:
        """Repeat `phase` with ever more sweeps, until the hypotheses that fit well have settled.

        If the residuals are `noisy`, all hypotheses count, and only the first gets losses. Each
        retry that the search has `spent` costs a round, so that liars cannot cause both.
        `offset` tells that the noisy hypotheses have the errors of `add_offsets`.
        """
        graph, params, coordinates = self._graph, self._params, self._to_coordinates(poses)
        free = self._newest[~graph.known.nodes[self._nodes[self._newest]]]
        tolerance = params.tolerance * graph.sigma / graph.unit * FRACTION
        rounds = plan_rounds(graph, poses, params)
        for sweeps in rounds[: max(len(rounds) - spent, 1)]:
            schedule = plan_sweeps(phase, sweeps, graph.window.flat)
            framework = self._prepare_framework(phase, coordinates)
            if noisy:
                operands = framework, coordinates, schedule, core, silenced
                reply = self._descend_tied(*operands, offset=offset, noisy=True)
            else:
                reply = core.relax(framework, coordinates, self._mark_bodies(silenced), schedule)
            relaxed = self._read_reply(poses, reply, phase)
            costs = sum_all(np.minimum(relaxed.losses, params.max_loss).T * graph.shares)
            squares = np.square(reply.coordinates - coordinates)[free, XYZ].sum(axis=1)
            fitting = squares if noisy else squares[:, costs <= costs.min() + params.margin]
            if 2 * np.count_nonzero(fitting > tolerance * tolerance) <= fitting.size:
                break
            coordinates = reply.coordinates
        return relaxed

    def measure_losses(self, poses: FloatArray, phase: Phase, core: PoseCore) -> FloatArray:
        """Return each edge's mean loss (edges, h) in `poses`, with a phase's last width."""
        operands = self._rounded.framework, self._to_coordinates(poses), self._mark_bodies(None)
        reply = core.relax(*operands, plan_sweeps(phase, self._sweeps, False)[-1:])
        return self._rounded.average_losses(reply.losses, len(self._graph.ends), phase)

    def mirror_poses(self, poses: FloatArray) -> FloatArray:
        """Reflect each free body's centre in the level plane through the known nodes' median."""
        graph, known, mirrored = self._graph, self._graph.known.nodes, poses.copy()
        plane = find_median(poses[known & graph.window.is_physical, Z])
        centres = self._rounded.centres[:, Z, None] * graph.unit
        mirrored[self._nodes, Z] = 2 * (plane - centres) - poses[self._nodes, Z]
        return np.where(known[:, None, None], poses, mirrored)

    def add_offsets(self, poses: FloatArray, core: PoseCore) -> FloatArray:
        """Add to each sample the error that its radios' biases would have left in the estimate.

        Poses can absorb most of a bias, and a descent undoes that only slowly. So each sample
        repeats the estimate's history: it settles with wrong biases, and may then correct them.
        """
        coordinates = self._to_coordinates(poses[..., [0] * HYPOTHESES])
        coordinates[self._radios, BIAS] += self._offsets
        for phase in self._params.offsetting:
            schedule = plan_sweeps(phase, self._sweeps, self._graph.window.flat)
            operands = self._prepare_framework(phase, coordinates), coordinates, schedule
            reply = self._descend_tied(*operands, core, offset=True)
            coordinates = reply.coordinates
        moved = self._read_reply(0 * poses, reply, phase).poses
        return round_poses(poses + project_offsets(subtract_states(moved, moved[..., :1])))

    def _descend_tied(
        self,
        framework: Framework,
        coordinates: IntArray,
        schedule: Table,
        core: PoseCore,
        silenced: BoolArray | None = None,
        *,
        offset: bool,
        noisy: bool = False,
    ) -> RelaxReply:
        """Descend while priors hold the biases: at 0, or at each hypothesis' own `offset`."""
        radios, size = self._radios, len(coordinates)
        pairs = np.column_stack([radios, size + np.arange(len(radios))])
        sigmas = self._biases[radios] / self._graph.unit
        tied = tie_biases(framework, pairs, sigmas, self._params.bias_prior)
        posts = np.zeros((len(tied.bodies) - size, *coordinates.shape[1:]), np.int64)
        posts[: len(radios), BIAS] = -self._offsets * offset
        marked = np.pad(self._mark_bodies(silenced), [(0, len(posts)), (0, 0)])
        operands = np.concatenate([coordinates, posts]), marked
        exempt, wanted = np.arange(len(tied.links)) >= len(framework.links), np.arange(size)
        reply = core.relax(
            tied, *operands, schedule, noisy=noisy, exempt=exempt, judged=1, bodies=wanted
        )
        return dataclasses.replace(reply, losses=reply.losses[~exempt])

    def _prepare_framework(self, phase: Phase, coordinates: IntArray) -> Framework:
        framework, measured = self._rounded.framework, (self._residuals, self._ends)
        if phase.balanced and not self._graph.window.flat:
            framework = balance_masses(self._rounded, *measured, coordinates, self._params)
        if not phase.biased:
            framework = dataclasses.replace(framework, bodies=framework.bodies.copy())
            framework.bodies["mobility"][:, BIAS] = relax.OFF
        return sample_rows(framework, phase.rows) if phase.rows else framework

    def _mark_bodies(self, nodes: BoolArray | None) -> BoolArray:
        shape = len(self._nodes), HYPOTHESES
        return np.zeros(shape, np.bool_) if nodes is None else nodes[self._nodes]

    def _read_reply(self, start: FloatArray, reply: RelaxReply, phase: Phase) -> Relaxed:
        losses = self._rounded.average_losses(reply.losses, len(self._graph.ends), phase)
        # Noise alone often gives a lone residual a high loss, so typical ones fill up its edge.
        missing = np.maximum(1 - self._graph.sizes / self._params.edge_rows, 0)
        poses, newest = start.copy(), self._newest  # a node without a body stays where it was
        poses[self._nodes[newest]] = self._rounded.to_poses(reply.coordinates)[newest]
        return Relaxed(round_poses(poses), losses + missing[:, None] * (1 - losses))

    def _to_coordinates(self, poses: FloatArray) -> IntArray:
        poses = self._graph.known.put_on_ground(self._graph.window, poses)
        return self._rounded.to_coordinates(poses, self._nodes)


def _cut_trails(lengths: IntArray, counts: IntArray) -> tuple[IntArray, ...]:
    """Cut each node's trail of `lengths` keyframes into `counts` bodies, the oldest first.

    Returns each body's node, that node's newest body, and its own last keyframe, whose pose it has.
    The fourth array (nodes, keyframes) has the body of each keyframe.
    """
    nodes, firsts = np.repeat(np.arange(len(counts)), counts), np.cumsum(counts) - counts
    ranks = np.arange(len(nodes)) - firsts[nodes]
    references = ((ranks + 1) * lengths[nodes] - 1) // counts[nodes]
    body_at = firsts[:, None] + np.outer(counts, range(MAX_KEYFRAMES)) // lengths[:, None]
    return nodes, (firsts + counts - 1)[nodes], references, body_at


def _join_pieces(
    graph: FactorGraph, nodes: IntArray, keyframes: IntArray, params: SolverParams
) -> Residuals:
    """Return the residuals of the odometry of `nodes` between two `keyframes` (2, m)."""
    window, (older, newer) = graph.window, keyframes
    drift = window.drift[nodes, newer] - window.drift[nodes, older]
    yaw_drift = window.yaw_drift[nodes, newer] - window.yaw_drift[nodes, older]
    chords = window.points[:, nodes, newer] - window.points[:, nodes, older]
    x, y, z = np.square(get_scale_sigmas(graph, params)[nodes] * chords)
    drift = np.maximum(drift, np.square(params.min_joint * graph.sigma))
    middles = window.keyframes["point"][nodes, (older + newer + 1) // 2]
    variances = np.column_stack([drift + x + y, drift + z, yaw_drift])
    return tie_bodies(graph, np.column_stack([nodes, nodes]), middles, variances)
