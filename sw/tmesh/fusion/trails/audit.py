"""The audit: decides whether a fresh acquisition replaces the track.

A mirrored swarm fits each short step, so the filter alone never notices it.
"""

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails import mixture
from tmesh.fusion.trails.bodies import Bodies
from tmesh.fusion.trails.locating import Solution
from tmesh.fusion.trails.paths import find_median
from tmesh.fusion.trails.poses import HypothesisPoses
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.rivals import find_doubted
from tmesh.fusion.trails.rows import MIN_DEVIATION


def is_better(acquired: Solution, track: Solution, core: CountingCore, recipe: TrailRecipe) -> bool:
    """Tell whether the map `acquired` should replace the `track`.

    If both agree, it must be clearly sharper, or newly anchored. If they differ, it must fit the
    window better even without the edges of any f robots.
    """
    survey, new, old = acquired.survey, acquired.grants.placed, track.grants.placed
    if np.count_nonzero(new) > 2 * np.count_nonzero(old):
        return True
    if 2 * np.count_nonzero(common := new & old) <= np.count_nonzero(old):
        return False
    states = np.stack([side.poses.to_states()[..., 0] for side in (acquired, track)], axis=2)
    both = HypothesisPoses.from_states(states)
    located = acquired.grants.located & track.grants.located
    apart = mixture.align_hypotheses(both, located, survey.deviation, core).to_samples()[..., 0]
    fresh, tracked = _get_variances(acquired), _get_variances(track)
    differs = common & (
        np.square(apart) > recipe.audit_sigmas**2 * (fresh + tracked) + MIN_DEVIATION**2
    ).any(axis=1)
    if differs.any():
        return _refutes_track(acquired, track, both, differs, core, recipe)
    if acquired.anchored != track.anchored:
        return acquired.anchored
    gains = sum_all(tracked[common, :3]) / sum_all(fresh[common, :3])
    return bool((new >= old).all() and find_median(gains) > recipe.audit_gain**2)


def _refutes_track(
    acquired: Solution,
    track: Solution,
    both: HypothesisPoses,
    differs: BoolArray,
    core: CountingCore,
    recipe: TrailRecipe,
) -> bool:
    """Tell whether the track, which is the second of `both`, is no rival of the acquisition."""
    survey = acquired.survey
    edges = (acquired.check.group & track.check.group)[survey.ends].all(axis=1)
    if not edges.any():
        return False
    poses = both.select(np.arange(HYPOTHESES) % 2)
    losses = Bodies(survey, edges, 1, recipe).measure_losses(poses, 2, recipe.settle, core)
    costs = np.minimum(losses, recipe.max_loss) * survey.shares[:, None]
    excess, anybody = costs[:, 1:] - costs[:, :1], np.zeros_like(differs)
    anybody[survey.paths.frame] = True  # no robot is spared
    suspects = track.check.suspects
    return not find_doubted(
        excess, survey.ends, anybody[:, None], suspects, survey.faults, recipe.margin
    ).any()


def _get_variances(solution: Solution) -> FloatArray:
    return np.diagonal(solution.grants.covariances, axis1=1, axis2=2)
