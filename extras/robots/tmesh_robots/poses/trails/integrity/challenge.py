"""Lets each subfilter challenge poses that the liars may have chosen, from other starts.

The honest edges alone can have several minima, such as a formation's mirror image. A subfilter that
started only from the estimate would stay in the liars' minimum, and seem precise there.
"""

import dataclasses

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph, build_factor_graph
from tmesh_robots.poses.trails.graph.groups import mark_largest_group
from tmesh_robots.poses.trails.graph.poses import FULL_TURN, XYZ, square_distances
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.window import NEVER
from tmesh_robots.poses.trails.integrity.alignment import align_states
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.poses.trails.integrity.spread import get_limits
from tmesh_robots.poses.trails.solver.bodies import Bodies
from tmesh_robots.relax.commands import BIAS, HEADING, HYPOTHESES, Y, Z


class Challenge:
    """Judges poses by the `edges` among the nodes that are not `silent` (nodes, h)."""

    def __init__(
        self,
        graph: FactorGraph,
        edges: BoolArray,
        silent: BoolArray,
        core: PoseCore,
        params: IntegrityParams,
    ) -> None:
        self._graph, self._edges, self._silent = graph, edges, silent
        self._core, self._params = core, params
        self._shares = ~silent[graph.ends].any(axis=1) * (graph.shares * edges)[:, None]
        self._restart = dataclasses.replace(params.restart, rows=params.bank_rows)
        self._rigid = Bodies(graph, edges, 1, params)

    def find_rivals(self, poses: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Return each subfilter's best solution of a first map, and its farthest rival.

        It keeps its `poses` unless another start fits better by the margin. Without a rival, the
        second result repeats the first.
        """
        graph, params = self._graph, self._params
        starts = [poses, self._rigid.mirror_poses(poses), *self._turn_swarm(poses)]
        found, losses = map(np.array, zip(*map(self._descend, starts), strict=True))
        costs = self._sum_costs(losses)
        is_close = costs <= costs.min(axis=0) + params.margin
        best = _choose(found, np.where(is_close[0], 0, costs.argmin(axis=0)))

        # A weakly observed angle converges slowly, so a solution without outliers counts too.
        fits = is_close | ((losses < params.max_loss) | (self._shares == 0)).all(axis=1)
        # Only silent robots hold a subfilter's smaller groups, so any start would move those.
        nodes = graph.known.nodes, graph.window.robots, graph.window.faults
        groups = [mark_largest_group(graph.ends, own > 0, *nodes) for own in self._shares.T]
        active = (groups & graph.window.is_robot).T
        squares = [square_distances(align_states(own, best, active), best) for own in found]
        level, _, angles = np.moveaxis(np.array(squares), 2, 0)
        metres, radians = np.square(get_limits(graph, params, params.rival_limits))
        shifts, turns = (
            (level * active).max(axis=1) / metres,
            (angles * active).max(axis=1) / radians,
        )
        # Another shape comes first, since it has other headings too.
        distances = (shifts + turns + (shifts > 1) * turns.max(axis=0)) * fits
        farthest = _choose(found, distances.argmax(axis=0))
        return best, np.where(distances.max(axis=0) > 1, farthest, best)

    def is_upright(self, poses: FloatArray) -> bool:
        """Tell whether `poses` fit each subfilter clearly better than the swarm upside down."""
        own, mirrored = (
            self._sum_costs(self._rigid.measure_losses(each, self._restart, self._core))
            for each in (poses, self._rigid.mirror_poses(poses))
        )
        return bool((mirrored > own + self._params.margin).all())

    def fits_upside_down(self, poses: FloatArray, sign: int) -> bool:
        """Tell whether a subfilter also settles upside down, if all climbing has this `sign`.

        Anchors in no plane, sightings and measured heights refute that image.
        """
        graph, params, flying = self._graph, self._params, self._graph.window.is_floating
        if not flying.any():
            return False
        has_reference = graph.known.nodes.any() or graph.window.grounded.any()
        if not (has_reference or graph.residuals.planar.any()):
            return True
        errors = np.where(flying[: graph.window.robots, None], [0, 0, sign - 1], 0)
        image = build_factor_graph(graph.window.apply_scales(errors), graph.known, params)
        if not np.array_equal(image.ends, graph.ends):
            return True
        bodies = Bodies(image, self._edges, 1, params)
        start = bodies.mirror_poses(poses)
        found, losses = bodies.relax(start, [self._restart], self._core, self._silent)
        costs = self._sum_costs(losses) - self._sum_costs(self._descend(poses)[1])
        # An image that has slid half of the way back is refuted. A common shift does not count.
        rises = (np.array([found, start]) - poses)[:, :, Z]
        active = graph.group[:, None] & ~self._silent
        up, down = (own.max(axis=1, initial=-NEVER, where=active) for own in (rises, -rises))
        left, whole = up + down
        return bool(((costs <= params.margin) & (2 * left >= whole)).any())

    def list_two_sided(self, poses: FloatArray, newcomers: IntArray) -> IntArray:
        """List the `newcomers` that also fit on the far side of their neighbours, but for g edges.

        Liars can pull all random starts of a join to one side, so that it never sees this rival. It
        lies opposite the neighbours' centre, or opposite their level unless that is the ground.
        """
        graph, params, silent = self._graph, self._params, self._silent
        ends = graph.ends[self._edges & graph.relative_edges].T
        own, other = np.hstack([ends, ends[::-1]])
        weights = (~silent & graph.known.nodes[:, None])[other, None] + 1e-9
        sums, is_two_sided = np.zeros_like(poses[:, :BIAS]), np.zeros(silent.shape, np.bool_)
        np.add.at(sums, own, np.hstack([poses[other, XYZ] * weights, weights]))
        centres = sums[newcomers, XYZ] / (sums[newcomers, -1:] + 1e-30)
        # An active node refutes that side alone, and one that is in doubt itself not at all.
        costs = np.where(silent, ~silent[:, 1:].all(axis=1, keepdims=True), NEVER)
        for axes in [XYZ] if graph.window.grounded.any() else [XYZ, slice(Z, HEADING)]:
            start, failures = poses.copy(), np.zeros(silent.shape, np.int64)
            start[newcomers, axes] = 2 * centres[:, axes] - poses[newcomers, axes]
            found, losses = self._descend(start)
            for own, other in graph.ends.T, graph.ends.T[::-1]:
                np.add.at(failures, own, (losses > params.gross_loss) * costs[other])
            squares = sum_all(np.square(found - poses)[:, XYZ].swapaxes(1, 2))
            is_far = squares > np.square(get_limits(graph, params, params.track_spread)[0])
            is_two_sided |= is_far & (failures <= graph.window.protected)
        return newcomers[is_two_sided[newcomers].any(axis=1)]

    def _descend(self, start: FloatArray) -> tuple[FloatArray, FloatArray]:
        return self._rigid.relax(start, [self._restart], self._core, self._silent)

    def _sum_costs(self, losses: FloatArray) -> FloatArray:
        return sum_all((np.minimum(losses, self._params.max_loss) * self._shares).swapaxes(-1, -2))

    def _turn_swarm(self, poses: FloatArray) -> list[FloatArray]:
        """Rotate all trails in the formation and its mirror image, to within 60° of any angle."""
        graph, robots, starts = self._graph, self._graph.window.is_robot, []
        mirrored, free = poses.copy(), graph.window.is_physical & ~graph.known.nodes
        mirrored[free, Y] = 2 * find_median(poses[graph.group & robots, Y]) - poses[free, Y]
        for formation, angles in (poses, (-60, 60, 180)), (mirrored, (-120, 0, 120)):
            for degrees in angles:
                starts.append(start := formation.copy())
                start[robots, HEADING] += degrees * FULL_TURN // 360
        return starts


def _choose(solutions: FloatArray, indices: IntArray) -> FloatArray:
    """Take each hypothesis from the one of the `solutions` that `indices` names for it."""
    return solutions[indices, ..., np.arange(HYPOTHESES)].transpose(1, 2, 0).copy()
