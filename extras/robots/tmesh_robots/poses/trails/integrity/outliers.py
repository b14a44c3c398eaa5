"""The outlier test, or *sheaf check*: judges each edge by its loss, and blames its ends."""

import dataclasses
import math

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh_robots.poses.maps.sightings import USUAL_BIAS
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.groups import mark_largest_group
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.relax.commands import BIAS


@dataclasses.dataclass(frozen=True)
class GraphFit:
    """How well the edges fit one hypothesis."""

    # By edge
    losses: FloatArray
    inliers: BoolArray
    outliers: BoolArray  #: an edge without a vote is never one
    blaming: BoolArray  #: whether it is no inlier, and that counts against a robot
    blocked: BoolArray  #: whether a wall lengthens it. It is then neither inlier nor outlier.
    kept: BoolArray  #: the inliers of the `group`

    # By node
    group: BoolArray  #: the largest group that inliers connect
    members: BoolArray  #: that group, less the landmarks that liars could move
    disputed: BoolArray  #: whether any outlier counts against it
    contradicted: BoolArray  #: whether too many do
    suspects: BoolArray  #: for the robots only: whether more than f outliers do


def judge_edges(
    graph: FactorGraph,
    losses: FloatArray,
    params: IntegrityParams,
    blocked: BoolArray | None = None,
) -> GraphFit:
    """Sort the edges and the nodes by the edges' mean `losses`."""
    blocked = np.zeros(len(losses), np.bool_) if blocked is None else blocked
    window, inliers, group = graph.window, (losses < params.max_loss) & ~blocked, graph.group
    failed, disputed = ~(inliers | blocked), np.zeros(window.nodes, np.bool_)
    outliers = blaming = failed
    contradicted, charges = disputed, np.zeros(window.nodes, np.int64)
    if np.count_nonzero(inliers) < len(inliers):
        known = graph.known.nodes
        group = mark_largest_group(graph.ends, inliers, known, window.robots, window.faults)
        charges = _count_blames(graph, blocked[:, None])[:, 0]
    if np.count_nonzero(failed):
        outliers = failed & graph.votes
        blaming = failed & _mark_blaming(graph, inliers[:, None])[:, 0]
        failures = np.where(
            window.is_robot, graph.count_edges(blaming), graph.count_edges(outliers)
        )
        # A liar can sight any robot, so f such outliers contradict nobody.
        excused = np.minimum(_count_sighted(graph, outliers), window.faults)
        disputed, charges = failures > excused, np.maximum(failures, charges)
        contradicted = graph.count_edges(inliers) < params.majority * (failures - excused)
    return GraphFit(
        losses,
        inliers,
        outliers,
        blaming,
        blocked,
        kept=inliers & group[graph.ends[:, 0]],
        group=group,
        members=group & (window.is_robot | (graph.count_edges(inliers & graph.firm) > 0)),
        disputed=disputed,
        contradicted=contradicted,
        suspects=charges[: window.robots] > window.faults,
    )


def mark_gross(graph: FactorGraph, fit: GraphFit, params: IntegrityParams) -> BoolArray:
    """Mark the robots most of whose edges are blocked, or too far off for a dragged map."""
    gross = graph.count_edges((fit.losses >= params.gross_loss) | fit.blocked)
    return (2 * gross > graph.count_edges(graph.relative_edges))[: graph.window.robots]


def fail_offsets(
    graph: FactorGraph, losses: FloatArray, poses: FloatArray, params: IntegrityParams
) -> FloatArray:
    """Give a gross loss to each edge of ranges that fits only by an implausible offset.

    Any offset is plausible if most radios share it, as they share an antenna delay. But one that
    is small beside the edges may stand for a scale of the ranges, which no bias can model.
    """
    biases = poses[:, BIAS, 0].take(graph.ends)
    offsets = biases[:, 0] + biases[:, 1]
    limit = params.max_offset * max(find_median(graph.window.noise["bias"]), USUAL_BIAS)
    if np.count_nonzero(is_failed := np.abs(offsets) > limit):
        is_ranged = np.bincount(graph.edge_of_residual, ~graph.residuals.planar) > 0
        shared = 2 * find_median(poses[np.unique(graph.ends[is_ranged]), BIAS, 0])
        shared *= abs(shared) > params.max_range_scale * graph.length
        is_failed &= is_ranged & (np.abs(offsets - shared) > limit)
    return np.where(is_failed, np.maximum(losses, params.gross_loss), losses)


def blame_robots(graph: FactorGraph, inliers: BoolArray, params: IntegrityParams) -> BoolArray:
    """Mark the robots (nodes, h) to silence. An outlier blames the end that has more outliers."""
    blames = _count_blames(graph, _mark_blaming(graph, inliers))
    return blames * graph.window.is_robot[:, None] >= params.blames


def _mark_blaming(graph: FactorGraph, inliers: BoolArray) -> BoolArray:
    """Mark the failed edges (edges, h), except those to a landmark with at most f inliers."""
    window, targets = graph.window, graph.ends[:, 1]
    edges = np.flatnonzero(~window.is_robot[targets] & ~graph.known.anchors[targets])
    blaming, support = ~inliers, np.zeros((window.nodes, inliers.shape[1]), np.int64)
    np.add.at(support, targets[edges], inliers[edges])
    blaming[edges] &= support[targets[edges]] > window.faults
    return blaming


def _count_blames(graph: FactorGraph, failed: BoolArray) -> IntArray:
    """Count each `failed` edge (edges, h) against the end (nodes, h) that has more of them."""
    (edges, hypotheses), shape = np.nonzero(failed), (graph.window.nodes, failed.shape[1])
    ends = np.ravel_multi_index((graph.ends[edges], hypotheses[:, None]), shape)
    failures = np.bincount(ends.ravel())[ends]
    return np.bincount(ends[failures >= failures[:, ::-1]], None, math.prod(shape)).reshape(shape)


def _count_sighted(graph: FactorGraph, chosen: BoolArray) -> IntArray:
    """Count for each robot the `chosen` edges that consist of another one's sightings of it."""
    residuals, edges = graph.select(graph.residuals_of(chosen))
    targets = np.where(residuals.mark_sighted(graph.window.robots), residuals.ends[1], -1)
    counts = [np.bincount(edges, targets == end[edges], len(end)) for end in graph.ends.T]
    is_sighted = chosen & (np.array(counts) == graph.sizes)
    return np.bincount(graph.ends.T[is_sighted], minlength=graph.window.nodes)
