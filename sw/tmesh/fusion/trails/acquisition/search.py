"""Superposition and gossip: finds the best hypothesis of rigid trails, and others."""

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.acquisition.starts import scatter_nodes
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.integrity.one_sided import mute_hearsay
from tmesh.fusion.trails.integrity.outliers import Candidates, blame_robots
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.solver.bodies import Bodies


def search_hypotheses(
    survey: TrailSurvey, rigid: Bodies, core: CountingCore, recipe: TrailRecipe
) -> Candidates:
    """Relax random hypotheses, and again without the robots that they blame, while those change.

    Some do without a part of the hearsay throughout. In the end, the best one's vertical mirror
    image replaces the worst, and all settle.
    """
    planned = mute_hearsay(survey) & recipe.mute_hearsay
    relaxed = rigid.relax(scatter_nodes(survey, recipe), recipe.search, core, planned)
    candidates = Candidates.rank(survey, relaxed.poses, relaxed.losses, planned, recipe)
    silenced = blame_robots(survey, candidates.holds, recipe)
    tried, retries = np.zeros_like(silenced[:, 0]), 0
    while retries < recipe.retries and not np.array_equal(silenced[:, 0], tried):
        tried, retries = silenced[:, 0], retries + 1
        relaxed = rigid.relax(candidates.poses, [recipe.retry], core, silenced | candidates.muted)
        candidates = Candidates.rank(
            survey, relaxed.poses, relaxed.losses, candidates.muted, recipe
        )
        silenced = blame_robots(survey, candidates.holds, recipe)

    order = np.append(np.arange(HYPOTHESES - 1), 0)
    poses, muted = candidates.poses.select(order), candidates.muted[:, order]
    if recipe.mirror:
        poses.places[..., -1] = rigid.mirror_places(poses.places[..., -1])
        muted[:, -1] = planned[:, 1]  # f authors' sightings must not settle the vertical
    relaxed = rigid.converge(poses, recipe.settle, core, silenced[:, order] | muted, spent=retries)
    return Candidates.rank(survey, relaxed.poses, relaxed.losses, muted, recipe)
