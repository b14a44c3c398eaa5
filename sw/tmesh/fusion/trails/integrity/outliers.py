"""The sheaf check: finds the outlier edges, and the nodes that they blame."""

import dataclasses

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey, mark_largest_group
from tmesh.fusion.trails.graph.poses import HypothesisPoses
from tmesh.fusion.trails.graph.residuals import compute_residuals
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.solver.bodies import add_drift, allow_for_scales
from tmesh.fusion.trails.solver.framework import MIN_UNITS


@dataclasses.dataclass(frozen=True)
class Candidates:
    """Relaxed hypotheses, in the order of their capped loss over all links that have a vote."""

    poses: HypothesisPoses
    losses: FloatArray  #: (links, h)
    costs: FloatArray  #: (links, h): the capped loss, times the link's share of a vote
    holds: BoolArray  #: (links, h)
    muted: BoolArray  #: (nodes, h): whose hearsay each hypothesis does without

    @classmethod
    def rank(
        cls,
        survey: TrailSurvey,
        poses: HypothesisPoses,
        losses: FloatArray,
        muted: BoolArray,
        recipe: TrailRecipe,
    ) -> "Candidates":
        """Judge each link by its mean loss, and put the best hypothesis first."""
        capped = np.minimum(losses, recipe.max_loss)
        costs = capped * survey.shares[:, None]
        # A muted hypothesis leaves evidence unused, so it must win by the margin.
        totals = sum_all(costs.T) + recipe.margin * muted.any(axis=0)
        order = np.lexsort((sum_all(capped.T), totals))  # the other links break ties
        holds = losses[:, order] < recipe.max_loss
        return cls(poses.select(order), losses[:, order], costs[:, order], holds, muted[:, order])


@dataclasses.dataclass(frozen=True)
class SheafCheck:
    """What the links say about the best hypothesis."""

    losses: FloatArray  #: by link
    holds: BoolArray  #: by link
    fails: BoolArray  #: by link; only one with a vote can fail
    group: BoolArray  #: by node: whether it is in the largest group that holding links connect
    members: BoolArray  #: the group, less the landmarks that liars could move
    kept: BoolArray  #: by link: whether it holds, and belongs to that group
    disputed: BoolArray  #: by node: whether any failed link counts against it
    contradicted: BoolArray  #: by node: whether too many do
    suspects: BoolArray  #: by robot: whether more than f of its links fail
    excess: FloatArray  #: (links, h): each hypothesis' cost beyond the best one's, in the group
    #: The hypotheses that mute no more than the best, and whose whole excess is within the margin.
    #: The best is first.
    close: IntArray


def check_sheaf(survey: TrailSurvey, candidates: Candidates, recipe: TrailRecipe) -> SheafCheck:
    """Sort the links and nodes by how they fare in the best of the `candidates`."""
    paths, holds = survey.paths, candidates.holds[:, 0]
    fails = ~holds & survey.votes
    group = (
        survey.group
        if holds.all()
        else mark_largest_group(paths, survey.ends[holds], survey.faults, survey.known.nodes)
    )
    is_robot, blaming = np.arange(paths.nodes) < paths.robots, _mark_blaming(survey, holds[:, None])
    failures = np.where(is_robot, survey.count_links(blaming[:, 0]), survey.count_links(fails))
    # A liar can sight any robot, so f such failures contradict nobody.
    excused = np.minimum(_count_sighted(survey, fails), survey.faults)
    counted = np.logical_or(*group[survey.ends.T]) & (holds | blaming[:, 0])
    excess = (candidates.costs - candidates.costs[:, :1]) * counted[:, None]
    # A mean of few residuals is weak evidence against a rival.
    excess *= np.minimum(np.bincount(survey.link_of_row) / recipe.full_rows, 1)[:, None]
    excess[excess < 0] *= recipe.benefit
    is_alike = (candidates.muted <= candidates.muted[:, :1]).all(axis=0)
    return SheafCheck(
        candidates.losses[:, 0],
        holds,
        fails,
        group,
        members=group & (is_robot | (survey.count_links(holds & survey.firm) > 0)),
        kept=holds & group[survey.ends[:, 0]],
        disputed=failures > excused,
        contradicted=survey.count_links(holds) < recipe.majority * (failures - excused),
        suspects=failures[: paths.robots] > survey.faults,
        excess=excess,
        close=np.flatnonzero((sum_all(excess.T) <= recipe.margin) & is_alike),
    )


def judge_edges(survey: TrailSurvey, losses: FloatArray, recipe: TrailRecipe) -> SheafCheck:
    """Run the sheaf check on the edges' `losses` in one hypothesis, which has no rivals."""
    unmuted = np.zeros((survey.paths.nodes, 1), np.bool_)
    only = Candidates.rank(survey, survey.known.poses, losses[:, None], unmuted, recipe)
    return check_sheaf(survey, only, recipe)


def _mark_blaming(survey: TrailSurvey, holds: BoolArray) -> BoolArray:
    """Mark the failed links (links, h) but those to a landmark that at most f robots hold."""
    blaming = ~holds
    links = np.flatnonzero(survey.ends[:, 1] >= survey.paths.robots)
    holders = np.zeros((survey.paths.nodes, holds.shape[1]), np.int64)
    np.add.at(holders, survey.ends[links, 1], holds[links])
    blaming[links] &= holders[survey.ends[links, 1]] > survey.faults
    blaming |= ~holds & survey.known.anchors[survey.ends[:, 1:]]
    return blaming


def _count_sighted(survey: TrailSurvey, chosen: BoolArray) -> IntArray:
    """Count for each robot the `chosen` links that consist of another one's sightings of it."""
    rows, links = survey.rows, survey.link_of_row
    targets = np.where(
        rows.planar & (rows.ends < survey.paths.robots).all(axis=0), rows.ends[1], -1
    )
    sizes = np.bincount(links)
    sighted = [
        chosen & (np.bincount(links, targets == end[links]) == sizes) for end in survey.ends.T
    ]
    return np.bincount(survey.ends.T[np.array(sighted)], minlength=survey.paths.nodes)


def blame_robots(survey: TrailSurvey, holds: BoolArray, recipe: TrailRecipe) -> BoolArray:
    """Mark the robots (nodes, h) to silence. A failed link blames the end with more failures."""
    links, hypotheses = np.nonzero(_mark_blaming(survey, holds))
    count = holds.shape[1]
    size = survey.paths.nodes * count
    ends: IntArray = survey.ends[links] * count + hypotheses[:, None]
    failures = np.bincount(ends.ravel(), minlength=size)[ends]
    blames = np.bincount(ends[failures >= failures[:, ::-1]], minlength=size)
    blames[survey.paths.robots * count :] = 0
    return blames.reshape(-1, count) >= recipe.blames


def mark_slipped(
    survey: TrailSurvey, kept: BoolArray, poses: HypothesisPoses, recipe: TrailRecipe
) -> BoolArray:
    """Mark the nodes whose odometry slipped or froze so recently that their edges are inliers.

    Since one of its newest keyframes, most edges of such a node have a high loss, and more than f.
    Together they exceed the limit by more than one gross outlier can.
    """
    paths, full = survey.paths, recipe.refine.full_loss
    ages = paths.lengths[survey.rows.ends] - 1 - survey.rows.instants
    is_recent = (ages < recipe.newest_keyframes) & (survey.rows.ends < paths.robots)
    is_recent &= (survey.count_links(survey.firm) > 0)[survey.rows.ends[::-1]]
    chosen = kept[survey.link_of_row] & is_recent.any(axis=0)
    rows, edges = survey.rows.select(chosen), survey.link_of_row[chosen]
    newest = paths.lengths[rows.ends] - 1
    rows = allow_for_scales(survey, add_drift(paths, rows, newest), newest, recipe)
    squares = np.square(compute_residuals(rows, poses))
    variances = np.maximum(rows.variances, np.square(MIN_UNITS * survey.unit))
    excess = squares / (variances + squares / full) - recipe.max_loss
    # Each end of an edge has a sum of its own, since the keyframes are each robot's.
    sides, nodes = 2 * edges + (rows.ends > rows.ends[::-1]), survey.ends.ravel()
    slipped = np.zeros(paths.nodes, np.bool_)
    for age in range(recipe.newest_keyframes):
        counted = (is_recent & (ages <= age))[:, chosen]
        sums = np.bincount(sides.ravel(), (excess * counted).ravel(), len(nodes))
        high, low, total = (np.bincount(nodes, x, paths.nodes) for x in (sums > 0, sums < 0, sums))
        slipped |= (high > np.maximum(low, survey.faults)) & (total > full)
    return slipped
