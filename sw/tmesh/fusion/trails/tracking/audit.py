"""The audit: decides whether a fresh acquisition replaces the track.

A mirrored swarm fits each short step, so the filter alone never notices it.
"""

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import FloatArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.measurements import MIN_DEVIATION
from tmesh.fusion.trails.graph.poses import HypothesisPoses
from tmesh.fusion.trails.graph.window import find_median
from tmesh.fusion.trails.integrity import spread
from tmesh.fusion.trails.integrity.anchoring import list_spoofed
from tmesh.fusion.trails.integrity.estimate import Solution
from tmesh.fusion.trails.integrity.rivals import find_doubted
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.solver.bodies import Bodies


def is_better(
    acquired: Solution, track: Solution, absent: int, core: CountingCore, recipe: TrailRecipe
) -> bool:
    """Tell whether the map `acquired` should replace the `track`, which has `absent` robots.

    If both differ, it must fit the window better even without the edges of any f robots. If they
    agree, it must have far more poses, be newly anchored, or be clearly sharper. With far more
    poses and no outlier, it always wins.
    """
    survey, new, old = acquired.survey, acquired.grants.placed, track.grants.placed
    has_more = np.count_nonzero(new) >= 2 * np.count_nonzero(old)
    # Withheld poses are compared too, since liars may have caused that.
    common, located = new & track.check.group, acquired.grants.located & track.check.group
    if 2 * np.count_nonzero(common) <= np.count_nonzero(old) or np.count_nonzero(located) < 2:
        return bool(has_more)
    estimates = [side.poses.to_states()[..., 0] for side in (acquired, track)]
    both = HypothesisPoses.from_states(np.stack(estimates, axis=2))

    def measure_squares(poses: HypothesisPoses) -> FloatArray:
        """Return each common robot's mean squared deviation (3, m): level, vertical and turning."""
        samples = spread.align_hypotheses(poses, located, survey.deviation, core).to_samples()
        x, y, z, turn = sum_all(np.square(samples[common])).T / samples.shape[2]
        return np.array([x + y, z, turn]) + MIN_DEVIATION * MIN_DEVIATION

    apart, fresh, tracked = map(measure_squares, (both, acquired.poses, track.poses))
    if (apart > np.square(recipe.audit_sigmas) * (fresh + tracked)).any():
        is_undisputed = has_more and not acquired.check.fails.any()
        return bool(is_undisputed) or _refutes_track(acquired, track, both, core, recipe)
    if has_more or acquired.anchored != track.anchored:
        return bool(has_more) or acquired.anchored
    if track.anchored and _count_spoofed(track) > _count_spoofed(acquired) + survey.faults:
        return True  # the track's frame is wrong, as when drones bring the first altitudes
    loses_none = (new >= old).all() and not absent
    gains = (tracked[0] + tracked[1]) / (fresh[0] + fresh[1])
    return bool(loses_none and find_median(gains) > np.square(recipe.audit_gain))


def _count_spoofed(solution: Solution) -> int:
    located = solution.grants.located
    return len(list_spoofed(solution.survey, solution.check, solution.poses, located))


def _refutes_track(
    acquired: Solution,
    track: Solution,
    both: HypothesisPoses,
    core: CountingCore,
    recipe: TrailRecipe,
) -> bool:
    """Tell whether the track, which is the second of `both`, is no rival of the acquisition."""
    survey = acquired.survey
    edges = np.logical_and(*(acquired.check.group & track.check.group)[survey.ends.T])
    if not edges.any():
        return False
    poses = both.select(np.arange(HYPOTHESES) % 2)
    losses = Bodies(survey, edges, 1, recipe).measure_losses(poses, 2, recipe.settle, core)
    costs = np.minimum(losses, recipe.max_loss) * survey.shares[:, None]
    # The question is asked for the frame's node, so that the edges of any robot may be left out.
    asked = np.arange(survey.paths.nodes)[:, None] == survey.paths.frame
    excess, suspects = costs[:, 1:] - costs[:, :1], track.check.suspects
    doubted = find_doubted(excess, survey.ends, asked, suspects, survey.faults, recipe.margin)
    return not doubted.any()
