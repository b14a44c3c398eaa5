"""Widens an acquisition's hypotheses along z, where the motion is too small for their spread.

Without heights, only the robots' relative motion fixes how a swarm is tilted. Across long edges
that force falls below the core's resolution, so all hypotheses stay where they began, and agree.
"""

import dataclasses

import numpy as np

from tmesh.core.isa.relax import Z
from tmesh.core.numeric import BoolArray
from tmesh.fusion.trails.granting import Grants
from tmesh.fusion.trails.poses import HypothesisPoses
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.survey import TrailSurvey


def widen_heights(
    survey: TrailSurvey,
    kept: BoolArray,
    poses: HypothesisPoses,
    grants: Grants,
    recipe: TrailRecipe,
) -> tuple[HypothesisPoses, Grants]:
    """Give each z at least the variance that the Fisher information of the `kept` edges allows.

    Only the changes of an edge's slope count, since a tilt and the biases absorb its mean.
    """
    paths, chosen = survey.paths, kept[survey.link_of_row]
    rows, edges = survey.rows.select(chosen), survey.link_of_row[chosen]
    if paths.grounded.any() or rows.planar.any():
        return poses, grants
    a, b = poses.places[rows.ends, Z, 0] + rows.points[Z]
    slopes = (b - a) / np.maximum(rows.lengths, survey.deviation)
    slopes -= np.bincount(edges, slopes)[edges] / np.bincount(edges)[edges]
    weights = np.tile(slopes * slopes / rows.variances, 2)
    information = np.bincount(rows.ends.ravel(), weights, paths.nodes)
    least = 1 / (information + 1 / np.square(recipe.max_tilt * survey.length + survey.unit))
    factors = np.ones((paths.nodes, 4, 1))
    factors[:, Z, 0] = np.sqrt(np.maximum(least * grants.located / grants.covariances[:, Z, Z], 1))
    places = poses.places + (poses.places - poses.places[..., :1]) * (factors[:, :3] - 1)
    samples, covariances = (
        grants.samples * factors,
        grants.covariances * (factors * factors.swapaxes(1, 2)),
    )
    grants = dataclasses.replace(grants, samples=samples, covariances=covariances)
    return dataclasses.replace(poses, places=places), grants
