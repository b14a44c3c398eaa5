"""Solves the components of a mesh for `tmesh.find_frames`, and divides them into parts."""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.estimate import compute_cauchy_weights
from tmesh.fusion.density.protocol import StageResults, is_one_hyperedge, run_protocol
from tmesh.fusion.density.refinement.joints import fit_parts
from tmesh.fusion.density.refinement.trusted import TrustedLinks
from tmesh.fusion.density.review.paths import label_solid_sets
from tmesh.fusion.frame_mesh import convert_tolerance, relate_frames
from tmesh.fusion.graphs.walks import Adjacency
from tmesh.fusion.repeats import RowClusters, orient_rows, sort_pairs
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.support.compiled import compiled_when_hot


class SolvedComponent(NamedTuple):
    """A connected component with n agents and m links."""

    agents: IntArray  #: (n,): the caller's number of each agent
    clusters: IntArray  #: (m,): each link's cluster of rows
    stages: StageResults
    frames: FloatArray  #: (4, n): the final ones
    kept: BoolArray  #: (m,)
    labels: IntArray  #: (n,): the caller's number of an agent that names the part; −1 for none
    is_settled: bool


class ComponentSolver(NamedTuple):
    """One call of `tmesh.find_frames`, whose rows form k clusters."""

    clusters: RowClusters
    trusted: BoolArray  #: (k,)
    is_weighted: bool
    tolerance: int  #: in hundredths of a degree
    resilience: int | None
    core: FusionCore

    def solve_mesh(self) -> list[SolvedComponent]:
        """Solve the largest component, and with a `resilience` the others after it.

        Repeats can share a mistake. If the mesh refutes a pair's majority, it is therefore solved
        once more, with all clusters of that pair as parallel links.
        """
        used = self.clusters.mark_unbeaten()
        solved = [self._solve_component(*each) for each in self._list_components(used)]
        if np.count_nonzero(used) == len(used):
            return solved
        refuted = np.zeros_like(used)
        for component in solved:
            refuted[component.clusters] = ~component.stages.doubts.undisputed
        reopened = self.clusters.mark_pairs(refuted) & ~used
        if reopened.any():
            return [self._solve_component(*each) for each in self._list_components(used | reopened)]
        return solved

    def _list_components(self, used: BoolArray) -> Iterator[tuple[IntArray, IntArray, Links]]:
        """Yield the agents, the `used` clusters and their links, for each component to solve.

        The agents are numbered breadth first, so that neighbours lie close in memory.
        """
        ends = self.clusters.ends
        forest = Adjacency.from_ends(int(ends.max()) + 1, ends).span_forest(used)
        numbers = np.empty_like(forest.order)
        numbers[forest.order] = np.arange(len(numbers))
        ends, rotations = orient_rows(numbers[ends], self.clusters.rotations)
        order = sort_pairs(ends, used.nonzero()[0])
        lower_ends = ends[0][order]
        limit = convert_tolerance(self.tolerance)

        sizes = np.bincount(forest.roots)
        # A part needs f + 2 agents in its component.
        count = 0 if self.resilience is None else np.count_nonzero(sizes > self.resilience + 1)
        for root in (-sizes).argsort(kind="stable")[: max(int(count), 1)].tolist():
            start, size = numbers.item(root), sizes.item(root)
            own = order[lower_ends.searchsorted(start) : lower_ends.searchsorted(start + size)]
            arrays = ends.take(own, axis=1) - start, rotations.take(own, axis=1)
            yield (
                forest.order[start : start + size],
                own,
                Links.from_rotations(size, *arrays, limit),
            )

    def _solve_component(
        self, agents: IntArray, clusters: IntArray, links: Links
    ) -> SolvedComponent:
        weights = self.clusters.weights[clusters] if self.is_weighted else np.ones(len(links))
        is_trusted = self.trusted[clusters]
        trusted = TrustedLinks(is_trusted, weights) if np.count_nonzero(is_trusted) else None
        authors = np.ones((2, len(links)), np.bool_)
        faults = (links.agents - 1) // 3
        stages = run_protocol(links, authors, faults, self.tolerance, self.core, trusted=trusted)
        winner, undisputed = stages.selection.winner, stages.doubts.undisputed
        kept = winner.kept

        labels = links.adjacency.span_forest(undisputed).roots
        needs_fit = self.is_weighted
        if not (needs_fit or stages.is_looped) and is_one_hyperedge(links, trusted):
            # Sweeps outside the closed loop converge slowly across links without triangles.
            needs_fit = not stages.triangles.closed[kept & ~links.mark_cut(labels)].all()
            weights = compute_cauchy_weights(links, winner.residuals, kept)
        if needs_fit:
            winner = fit_parts(links, winner, undisputed, weights, self.core)
        frames, is_settled = winner.frames, winner.is_settled
        origins = links.adjacency.span_forest(kept).roots
        frames = relate_frames(links, kept, frames, origins)
        _invert_frames(frames)

        # The promise must rest on no earlier step, so the final frames are measured again.
        if self.resilience is not None:
            fits = links.measure_residuals(frames) <= links.limit
            kept = (kept & fits) | is_trusted
            ends = links.ends.compress(stages.doubts.undisputed & fits, axis=1)
            labels = label_solid_sets(ends, ~stages.doubts.blamed, self.resilience)
        elif np.count_nonzero(stages.doubts.firm) < links.agents:
            # Part 0 must be the collapse's, so no doubtful group may outrank it.
            sizes = np.bincount(labels)[labels]
            is_smaller = sizes < np.count_nonzero(stages.collapse.granted)
            labels = np.where(stages.doubts.firm | is_smaller, labels, -1)
        labels = np.where((labels >= 0) & stages.collapse.is_pure, agents[labels], -1)
        return SolvedComponent(agents, clusters, stages, frames, kept, labels, is_settled)


@compiled_when_hot
def _invert_frames(frames: FloatArray) -> None:
    """Invert and normalise `frames` (4, n) in place."""
    for agent in range(frames.shape[1]):
        inverse = motions.invert(motions.get_rotation(frames, agent))
        motions.put_rotation(frames, agent, motions.normalise(inverse))


def rank_parts(labels: IntArray) -> IntArray:
    """Number the parts (n,) by descending size. A single agent is no part, and gets −1."""
    if len(labels) > 1 and labels[0] >= 0 and not np.count_nonzero(labels != labels[0]):
        return np.zeros(len(labels), np.int64)
    sizes = np.bincount(labels + 1)
    sizes[0] = 0
    order = (-sizes).argsort(kind="stable")[: np.count_nonzero(sizes > 1)]
    ranks = np.full(len(sizes), -1)
    ranks[order] = np.arange(len(order))
    return ranks[labels + 1]
