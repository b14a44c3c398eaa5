"""Refinement: bends the trails of the best hypothesis, and shakes copies of it and its rivals."""

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.poses import HypothesisPoses
from tmesh.fusion.trails.graph.window import find_median
from tmesh.fusion.trails.integrity.estimate import Refined
from tmesh.fusion.trails.integrity.outliers import SheafCheck, mark_slipped
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.solver.bodies import Bodies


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
