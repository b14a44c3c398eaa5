"""Fits frames to weighted links by least squares, with multigrid.

Solve L x = r, where L is the weighted graph Laplacian, and r sums each agent's residuals. Flexible
conjugate gradients are preconditioned by aggregation multigrid (Notay, 2010). Hyperedges are the
aggregates. Damped Jacobi on the host and the core's gossip are the smoothers. The residuals are
linearised again in each iteration.

Unlike Notay's, the coarse operator is not the Galerkin product Pᵀ L P. A coarse link sums the
conductances of paths between two aggregates. The coarsest level is only smoothed.

The corrections x and the right-hand side r, the negative gradient, are batches (3, n) as in
`tmesh.fusion.density.gossip.smoother`.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.gluing.hyperedges import Hyperedges, form_hyperedges
from tmesh.fusion.density.gossip.smoother import GossipSmoother, apply_corrections, subtract_ends
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import share_weights, sum_weights
from tmesh.fusion.graphs.walks import Adjacency
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import add, dot, get_vector, put_vector, scale, subtract
from tmesh.support.compiled import compiled_when_hot, inlined


class Level(NamedTuple):
    """The n agents and m links of one level."""

    ends: IntArray
    adjacency: Adjacency
    weights: FloatArray  #: (m,): inverse variances
    variances: FloatArray  #: (n,): D⁻¹, of each agent against its neighbours; 0 without any
    smoother: GossipSmoother
    above: Hyperedges


class Hierarchy:
    """The levels of hyperedges above links with `ends` (2, m) and positive `weights` (m,)."""

    def __init__(self, agents: int, ends: IntArray, weights: FloatArray, core: FusionCore) -> None:
        self.levels: list[Level] = []
        while len(weights):
            adjacency = Adjacency.from_ends(agents, ends)
            above = form_hyperedges(ends, adjacency, weights)
            totals = sum_weights(ends, weights, agents)
            smoother = GossipSmoother(ends, share_weights(ends, weights, totals), agents, core)
            variances = 1 / np.where(totals > 0, totals, np.inf)
            self.levels.append(Level(ends, adjacency, weights, variances, smoother, above))

            outer = sum_weights(ends, weights * above.mark_across(), agents)
            outer_ratios = outer / np.maximum(totals - outer, 1e-300)
            paths = np.empty(len(weights))
            tree = above.order, above.parent_links
            _weigh_paths(ends, weights, *tree, outer_ratios, np.zeros(agents), paths)
            agents = above.total
            ends = above.ends
            weights = above.coarsen_weights(paths)

    def refine_frames(
        self,
        links: Links,
        frames: FloatArray,
        weigh: Callable[[FloatArray], FloatArray] | None = None,
    ) -> tuple[FloatArray, bool]:
        """Return the frames that fit `links` best, and whether they have settled.

        `weigh` maps the links' squared residuals to their weights, which must be near those of the
        hierarchy for most links. Without it, `links` are the hierarchy's own.
        """
        if not self.levels:
            return frames, True
        floor = THRESHOLDS.min_residual * THRESHOLDS.min_residual
        ratio = THRESHOLDS.settled_step_ratio * THRESHOLDS.settled_step_ratio
        previous = np.zeros((3, links.agents))
        weights = self.levels[0].weights
        buffer = np.empty((4, len(links)))
        for _ in range(THRESHOLDS.max_iterations):
            residuals = links.find_residuals(frames, buffer)[1:]
            if weigh:
                weights = weigh(4 * motions.dot(residuals, residuals))
            rhs = np.zeros_like(previous)
            cost = _assemble_rhs(links.ends, residuals, weights, rhs)
            corrections = self._run_v_cycle(0, rhs)
            step = _take_conjugate_step(links.ends, weights, rhs, previous, corrections)
            frames = apply_corrections(corrections, frames)
            if step <= ratio * (cost + floor):
                return frames, True
            previous = corrections
        return frames, False

    def estimate_variances(self, ends: IntArray) -> FloatArray:
        """Estimate the variance between each pair of agents (2, k), their effective resistance.

        The estimate follows a path that climbs the levels, until it meets a link between the
        two. It is infinite for agents that no path joins.
        """
        ends = ends.copy()
        sums = np.zeros(ends.shape[1])
        for level in self.levels:
            arrays = level.adjacency.starts, level.adjacency.neighbours
            _climb_level(*arrays, level.variances, level.above.groups, ends, sums)
        return np.where(ends[0] == ends[1], sums, np.inf)

    def _run_v_cycle(self, height: int, rhs: FloatArray) -> FloatArray:
        """Return corrections (3, n) that nearly solve the system of one level."""
        level = self.levels[height]
        jacobi_step = THRESHOLDS.jacobi_damping * level.variances * rhs
        corrections = jacobi_step.copy()
        if height + 1 < len(self.levels):
            groups = level.above.groups
            coarse_rhs = np.zeros((3, level.above.total))
            _restrict_defect(level.ends, level.weights, groups, rhs, jacobi_step, coarse_rhs)
            # Two visits cost little only if the coarse level is much smaller.
            coarse_size = level.above.ends.shape[1]
            is_revisited = THRESHOLDS.min_k_cycle_links < coarse_size < len(level.weights) // 4
            solve = self._run_k_cycle if is_revisited else self._run_v_cycle
            corrections += solve(height + 1, coarse_rhs).take(groups, axis=1)
        # The gossip relaxes L x = 0, so adding ω D⁻¹ r afterwards supplies the right-hand side.
        level.smoother.smooth_corrections(corrections)
        return corrections + jacobi_step

    def _run_k_cycle(self, height: int, rhs: FloatArray) -> FloatArray:
        """Solve the system of one level by two iterations of conjugate gradients."""
        ends = self.levels[height].ends
        weights = self.levels[height].weights
        first = self._run_v_cycle(height, rhs)
        _take_conjugate_step(ends, weights, rhs, np.zeros_like(rhs), first)
        defect = np.zeros_like(rhs)
        _restrict_defect(ends, weights, np.arange(rhs.shape[1]), rhs, first, defect)
        second = self._run_v_cycle(height, defect)
        _take_conjugate_step(ends, weights, defect, first, second)
        return first + second


def fit_weighted(
    links: Links, weights: FloatArray, frames: FloatArray, core: FusionCore
) -> tuple[FloatArray, bool]:
    """Fit `frames` to all `links` by their positive `weights`; tell if they have settled."""
    if len(weights):
        ratio = THRESHOLDS.max_weight_ratio
        median = np.median(weights)
        weights = np.maximum(np.minimum(weights, ratio * median) / median, 1 / ratio)
    hierarchy = Hierarchy(links.agents, links.ends, weights, core)
    return hierarchy.refine_frames(links, frames)


@compiled_when_hot
def _weigh_paths(
    ends: IntArray,
    weights: FloatArray,
    order: IntArray,
    parent_links: IntArray,
    outer_ratios: FloatArray,
    depths: FloatArray,
    out: FloatArray,
) -> None:
    """Write the inverse variance of the path from root to root through each link.

    `depths` gets each agent's variance against its root. An agent's ratio of outer to inner weight
    bounds that, since many inner links give it parallel paths.
    """
    for agent in order:
        link = parent_links[agent]
        if link >= 0:
            depths[agent] = depths[ends[0, link] + ends[1, link] - agent] + 1 / weights[link]
    for link in range(len(out)):
        i = ends[0, link]
        j = ends[1, link]
        weight = weights[link]
        first = min(weight * depths[i], outer_ratios[i])
        second = min(weight * depths[j], outer_ratios[j])
        out[link] = weight / (1 + first + second)


@inlined
def _scatter_residual(rhs: FloatArray, i: int, j: int, residual: motions.Parts) -> None:
    put_vector(rhs, i, subtract(get_vector(rhs, i), residual))
    put_vector(rhs, j, add(get_vector(rhs, j), residual))


@compiled_when_hot
def _assemble_rhs(
    ends: IntArray, residuals: FloatArray, weights: FloatArray, rhs: FloatArray
) -> float:
    """Add the weighted residuals to `rhs` at their ends; return their weighted mean square."""
    squares = total = 0.0
    for link in range(len(weights)):
        residual = get_vector(residuals, link)
        _scatter_residual(rhs, ends[0, link], ends[1, link], scale(residual, weights[link]))
        squares += weights[link] * dot(residual, residual)
        total += weights[link]
    return squares / total if total else 0.0


@compiled_when_hot
def _restrict_defect(
    ends: IntArray,
    weights: FloatArray,
    groups: IntArray,
    rhs: FloatArray,
    corrections: FloatArray,
    out: FloatArray,
) -> None:
    """Sum the defect r − L x within each hyperedge."""
    for agent in range(len(groups)):
        put_vector(out, groups[agent], add(get_vector(out, groups[agent]), get_vector(rhs, agent)))
    for link in range(len(weights)):
        i, j = groups[ends[0, link]], groups[ends[1, link]]
        if i != j:
            difference = subtract_ends(ends, corrections, link)
            _scatter_residual(out, i, j, scale(difference, weights[link]))


@compiled_when_hot
def _take_conjugate_step(
    ends: IntArray, weights: FloatArray, rhs: FloatArray, previous: FloatArray, x: FloatArray
) -> float:
    """Make the corrections `x` conjugate to the `previous` ones p, and scale them by a line search.

    Their mean is removed, since it only rotates the common frame. Returns their mean square, or
    the square of an eighth of the greatest correction if that is more.
    """
    xlx = xlp = plp = 0.0  # xᵀ L x, xᵀ L p and pᵀ L p
    for link in range(len(weights)):
        dx = subtract_ends(ends, x, link)
        dp = subtract_ends(ends, previous, link)
        xlx += weights[link] * dot(dx, dx)
        xlp += weights[link] * dot(dx, dp)
        plp += weights[link] * dot(dp, dp)
    beta = xlp / plp if xlp * xlp < 0.999 * xlx * plp else 0.0  # parallel directions restart

    agents = rhs.shape[1]
    slope = 0.0
    total = (0.0, 0.0, 0.0)
    for agent in range(agents):
        direction = subtract(get_vector(x, agent), scale(get_vector(previous, agent), beta))
        put_vector(x, agent, direction)
        slope += dot(get_vector(rhs, agent), direction)
        total = add(total, direction)
    alpha = slope / (xlx - beta * xlp) if xlx else 0.0

    squares = greatest = 0.0
    for agent in range(agents):
        step = scale(subtract(get_vector(x, agent), scale(total, 1 / agents)), alpha)
        put_vector(x, agent, step)
        squares += dot(step, step)
        greatest = max(greatest, dot(step, step))
    return max(squares / agents, greatest / 64)


@compiled_when_hot
def _climb_level(
    starts: IntArray,
    neighbours: IntArray,
    variances: FloatArray,
    groups: IntArray,
    ends: IntArray,
    sums: FloatArray,
) -> None:
    """Add the variances of each pair of `ends`, and replace it by its hyperedges."""
    for pair in range(len(sums)):
        i, j = ends[0, pair], ends[1, pair]
        if i != j:
            sums[pair] += variances[i] + variances[j]
            if starts[i + 1] - starts[i] > starts[j + 1] - starts[j]:
                i, j = j, i
            for slot in range(starts[i], starts[i + 1]):
                j = i if neighbours[slot] == j else j
            ends[0, pair] = groups[i]
            ends[1, pair] = groups[j]
