"""Superposition, gossip and sheaf check: finds the best hypothesis of rigid trails, and others."""

import dataclasses

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS
from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.bodies import Bodies, Poses, Relaxed
from tmesh.fusion.trails.recipe import Recipe
from tmesh.fusion.trails.survey import MAX_POINT_UNITS, Survey, mark_largest_group


@dataclasses.dataclass(frozen=True)
class Candidates:
    """Relaxed hypotheses, in the order of their capped loss over all links that have a vote."""

    poses: Poses
    costs: FloatArray  #: (links, h): the capped loss, or zero for a link without a vote
    holds: BoolArray  #: (links, h)

    @classmethod
    def rank(cls, survey: Survey, relaxed: Relaxed, recipe: Recipe) -> "Candidates":
        """Judge each link by its mean loss, and put the best hypothesis first."""
        poses, losses = relaxed.poses, relaxed.losses
        capped = np.minimum(losses, recipe.max_loss)
        costs = capped * survey.votes[:, None]
        order = np.lexsort((sum_all(capped.T), sum_all(costs.T)))  # the other links break ties
        return cls(poses.select(order), costs[:, order], losses[:, order] < recipe.max_loss)


@dataclasses.dataclass(frozen=True)
class SheafCheck:
    """What the links say about the best hypothesis."""

    holds: BoolArray  #: by link
    fails: BoolArray  #: by link; only one with a vote can fail
    group: BoolArray  #: by node: whether it is in the largest group that holding links connect
    members: BoolArray  #: the group, less the landmarks that a liar could have invented
    kept: BoolArray  #: by link: whether it holds, and belongs to that group
    contradicted: BoolArray  #: by node: whether too many of its links fail
    suspects: BoolArray  #: by robot: whether more than f of its links fail
    excess: FloatArray  #: (links, h): each hypothesis' cost beyond the best one's, in the group
    close: IntArray  #: the hypotheses whose whole excess is within the margin; the best is first


def scatter_nodes(survey: Survey, recipe: Recipe) -> Poses:
    """Draw a place and a heading for each node and hypothesis, whatever the evidence says."""
    nodes = survey.paths.nodes
    draws = np.random.PCG64(0).random_raw((nodes, 4, HYPOTHESES)) >> np.uint64(64 - ANGLE_BITS)
    spread = min(recipe.scatter_metres, MAX_POINT_UNITS * survey.unit / 4)
    places = (draws[:, :3] / 2**ANGLE_BITS - 0.5) * (spread * np.sqrt(12))
    return Poses(places, draws[:, 3].astype(np.int64), np.zeros((nodes, HYPOTHESES)))


def search_hypotheses(
    survey: Survey, rigid: Bodies, core: CountingCore, recipe: Recipe
) -> Candidates:
    """Relax random hypotheses, and again without the robots that they blame, while those change.

    Then the best one's vertical mirror image replaces the worst, and all settle.
    """
    relaxed = rigid.relax(scatter_nodes(survey, recipe), recipe.search, core)
    candidates = Candidates.rank(survey, relaxed, recipe)
    silenced = _blame_robots(survey, candidates, recipe)
    tried = np.zeros_like(silenced[:, 0])
    for _ in range(recipe.retries):
        if np.array_equal(silenced[:, 0], tried):
            break
        tried = silenced[:, 0]
        relaxed = rigid.relax(candidates.poses, [recipe.retry], core, silenced)
        candidates = Candidates.rank(survey, relaxed, recipe)
        silenced = _blame_robots(survey, candidates, recipe)

    order = np.append(np.arange(HYPOTHESES - 1), 0)
    poses = candidates.poses.select(order)
    if recipe.mirror:
        poses.places[..., -1] = rigid.mirror_places(poses.places[..., -1])
    relaxed = rigid.relax(poses, [recipe.settle], core, silenced[:, order])
    return Candidates.rank(survey, relaxed, recipe)


def check_sheaf(survey: Survey, candidates: Candidates, recipe: Recipe) -> SheafCheck:
    """Sort the links and nodes by how they fare in the best of the `candidates`."""
    paths, holds = survey.paths, candidates.holds[:, 0]
    fails = ~holds & survey.votes
    group = (
        survey.group
        if holds.all()
        else mark_largest_group(paths, survey.ends[holds], survey.faults)
    )
    failures, is_robot = survey.count_links(fails), np.arange(paths.nodes) < paths.robots
    excess = (candidates.costs - candidates.costs[:, :1]) * np.logical_or(*group[survey.ends.T])[
        :, None
    ]
    excess[excess < 0] *= recipe.benefit
    return SheafCheck(
        holds,
        fails,
        group,
        members=group & (is_robot | (survey.count_links(holds & survey.votes) > 0)),
        kept=holds & group[survey.ends[:, 0]],
        contradicted=survey.count_links(holds) < recipe.majority * failures,
        suspects=failures[: paths.robots] > survey.faults,
        excess=excess,
        close=np.flatnonzero(sum_all(excess.T) <= recipe.margin),
    )


def _blame_robots(survey: Survey, candidates: Candidates, recipe: Recipe) -> BoolArray:
    """Mark the robots (nodes, h) to silence. A failed link blames the end with more failures."""
    links, hypotheses = np.nonzero(~candidates.holds & survey.votes[:, None])
    size = survey.paths.nodes * HYPOTHESES
    ends: IntArray = survey.ends[links] * HYPOTHESES + hypotheses[:, None]
    failures = np.bincount(ends.ravel(), minlength=size)[ends]
    blames = np.bincount(ends[failures >= failures[:, ::-1]], minlength=size)
    blames[survey.paths.robots * HYPOTHESES :] = 0
    return blames.reshape(-1, HYPOTHESES) >= recipe.blames
