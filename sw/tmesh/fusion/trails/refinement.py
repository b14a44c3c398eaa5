"""Refinement: bends the trails of the best hypothesis, and shakes copies of it and its rivals."""

import dataclasses

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import BoolArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.bodies import Bodies
from tmesh.fusion.trails.paths import find_median
from tmesh.fusion.trails.poses import HypothesisPoses
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.search import SheafCheck
from tmesh.fusion.trails.survey import TrailSurvey


@dataclasses.dataclass(frozen=True)
class Refined:
    """The result as the first hypothesis, and others whose rows had random errors."""

    poses: HypothesisPoses
    misfit: float  #: the factor by which the rows' variances seem to exceed the stated ones
    #: By node: whether most links of its newest body fail, and more than f. The whole links still
    #: hold if its odometry slipped only seconds ago.
    slipped: BoolArray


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
    relaxed = bodies.relax(
        HypothesisPoses.from_states(states), [recipe.refine], core, noisy=True, judged=1
    )
    counted = check.kept & survey.firm  # liars can add any number of other links
    misfit = find_median(relaxed.losses[counted, 0]) if counted.any() else 1.0
    holds = relaxed.parts < recipe.max_newest_loss
    others = survey.count_links(survey.firm) > 0
    failed, holding = (bodies.count_newest_links(parts, others) for parts in (~holds, holds))
    slipped = failed > np.maximum(holding, survey.faults)
    return Refined(relaxed.poses, float(np.clip(misfit, *recipe.misfits)), slipped)
