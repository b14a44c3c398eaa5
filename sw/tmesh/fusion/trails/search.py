"""Superposition, gossip and sheaf check: finds the best hypothesis of rigid trails, and its rivals."""

import dataclasses

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS
from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.bodies import Bodies, Poses
from tmesh.fusion.trails.recipe import Recipe
from tmesh.fusion.trails.survey import MAX_POINT_UNITS, Survey

#: A robot is silenced if so many failed links blame it.
SEVERAL = 2


@dataclasses.dataclass(frozen=True)
class Candidates:
    """Relaxed hypotheses, in the order of their capped loss over all links that have a vote."""

    poses: Poses
    costs: FloatArray  #: (links, h): the capped loss, or zero for a link without a vote
    holds: BoolArray  #: (links, h)

    @classmethod
    def rank(cls, survey: Survey, poses: Poses, losses: FloatArray, cap: float) -> "Candidates":
        """Judge each link by its mean loss, and put the best hypothesis first."""
        costs = np.minimum(losses, cap) * survey.votes[:, None]
        # Links without a vote only break ties.
        order = np.lexsort((sum_all(np.minimum(losses, cap).T), sum_all(costs.T)))
        return cls(poses.select(order), costs[:, order], losses[:, order] < cap)


def scatter_nodes(survey: Survey, recipe: Recipe) -> Poses:
    """Draw a place and a heading for each node and hypothesis, whatever the evidence says."""
    nodes = survey.paths.nodes
    draws = np.random.PCG64(0).random_raw((nodes, 4, HYPOTHESES)) >> np.uint64(64 - ANGLE_BITS)
    spread = min(recipe.scatter_metres, MAX_POINT_UNITS * survey.unit / 4)
    places = (draws[:, :3] / 2**ANGLE_BITS - 0.5) * (spread * np.sqrt(12))
    return Poses(places, draws[:, 3].astype(np.int64), np.zeros((nodes, HYPOTHESES)))


def search_hypotheses(
    survey: Survey, bodies: Bodies, start: Poses, core: CountingCore, recipe: Recipe
) -> Candidates:
    """Relax all hypotheses from `start`, again without the robots that they blame, and mirrored."""

    def rank(relaxed: tuple[Poses, FloatArray]) -> Candidates:
        return Candidates.rank(survey, *relaxed, recipe.max_loss)

    candidates = rank(bodies.relax(start, recipe.search, core))
    silenced = np.zeros_like(start.angles, np.bool_)
    for _ in range(recipe.rounds):
        blamed = _blame_robots(survey, candidates)
        if np.array_equal(blamed[:, 0], silenced[:, 0]):
            break
        candidates = rank(bodies.relax(candidates.poses, recipe.retry, core, blamed))
        silenced = blamed
    if survey.paths.flat or not recipe.mirror:
        return candidates
    order = np.append(np.arange(HYPOTHESES - 1), 0)
    poses, silenced = candidates.poses.select(order), _blame_robots(survey, candidates)[:, order]
    poses.places[..., -1] = bodies.mirror_places(poses.places[..., -1])
    return rank(bodies.relax(poses, recipe.mirror, core, silenced))


def _blame_robots(survey: Survey, candidates: Candidates) -> BoolArray:
    """Mark the robots (nodes, h) with several failed links whose other ends have no more."""
    links, hypotheses = np.nonzero(~candidates.holds & survey.votes[:, None])
    size = survey.paths.nodes * HYPOTHESES
    ends: IntArray = survey.ends[links] * HYPOTHESES + hypotheses[:, None]
    failures = np.bincount(ends.ravel(), minlength=size)[ends]
    blames = np.bincount(ends[failures >= failures[:, ::-1]], minlength=size)
    blames[survey.paths.robots * HYPOTHESES :] = 0
    return blames.reshape(-1, HYPOTHESES) >= SEVERAL
