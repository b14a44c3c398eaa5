"""Refinement: bends the trails of the best hypothesis, and shakes copies of it and its rivals."""

import dataclasses

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import BoolArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.bodies import Bodies, add_drift, allow_for_scales
from tmesh.fusion.trails.framework import MIN_UNITS
from tmesh.fusion.trails.paths import find_median
from tmesh.fusion.trails.poses import HypothesisPoses
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.residuals import compute_residuals
from tmesh.fusion.trails.search import SheafCheck
from tmesh.fusion.trails.survey import TrailSurvey


@dataclasses.dataclass(frozen=True)
class Refined:
    """The result as the first hypothesis, and others whose rows had random errors."""

    poses: HypothesisPoses
    misfit: float  #: the factor by which the rows' variances seem to exceed the stated ones
    slipped: BoolArray  #: by node: whether its newest measurements contradict its pose


def refine_hypotheses(
    survey: TrailSurvey,
    rigid: HypothesisPoses,
    check: SheafCheck,
    core: CountingCore,
    recipe: TrailRecipe,
) -> Refined:
    """Relax the kept links between pieces of trails, from the best of `rigid` and close rivals."""
    copies = np.zeros(HYPOTHESES, np.int64)
    copies[1::2] = np.resize(check.close[::-1], HYPOTHESES // 2)
    bodies = Bodies(survey, check.kept, recipe.pieces, recipe)
    # Hypothesis h of a free node belongs to hypothesis h of the known ones.
    states, known = rigid.select(copies).to_states(), survey.known
    tracked = known.nodes & ~known.anchors
    states[tracked] = known.poses.to_states()[tracked]
    relaxed = bodies.converge(HypothesisPoses.from_states(states), recipe.refine, core, noisy=True)
    counted = check.kept & survey.firm  # liars can add any number of other links
    misfit = find_median(relaxed.losses[counted, 0]) if counted.any() else 1.0
    slipped = mark_slipped(survey, check.kept, relaxed.poses, recipe)
    return Refined(relaxed.poses, float(np.clip(misfit, *recipe.misfits)), slipped)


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
