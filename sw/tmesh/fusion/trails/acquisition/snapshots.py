"""Records the hypotheses at each step of a collapse, for pictures. No value depends on them."""

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.acquisition.starts import scatter_nodes
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.poses import HypothesisPoses
from tmesh.fusion.trails.integrity.one_sided import mute_hearsay
from tmesh.fusion.trails.integrity.spread import align_hypotheses
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.solver.bodies import Bodies

#: The shares of each phase of the search after which the hypotheses are shown.
SHARES = (0.05, 0.15, 0.3, 0.6, 1.0)


def replay_search(
    survey: TrailSurvey, rigid: Bodies, core: CountingCore, recipe: TrailRecipe
) -> list[tuple[str, HypothesisPoses]]:
    """Return the hypotheses as they are drawn, and at some moments of the first search."""
    stages = [("scattered", scatter_nodes(survey, recipe))]
    muted = mute_hearsay(survey)
    for phase in recipe.search:
        start = stages[-1][1]
        steps = [rigid.relax(start, [phase], core, muted, share=share) for share in SHARES]
        stages += [("relaxing", step.poses) for step in steps]
    return stages


def show_hypotheses(
    survey: TrailSurvey,
    shown: HypothesisPoses,
    result: HypothesisPoses,
    members: BoolArray,
    core: CountingCore,
) -> FloatArray:
    """Return the robots' places (h, agents, 3) in `shown`, each aligned with the `result`."""
    paths = survey.paths
    both = zip(vars(result).values(), vars(shown).values(), strict=True)
    poses = HypothesisPoses(
        *(np.concatenate([first[..., :1], rest], axis=-1) for first, rest in both)
    )
    shifts = align_hypotheses(poses, members, survey.deviation, core).shifts
    aligned = (result.places[..., :1] + shifts[..., 1:]).transpose(2, 0, 1)
    robots = np.intersect1d(survey.ends, np.arange(paths.robots))
    places = np.full((HYPOTHESES, paths.agents[-1] + 1, 3), np.nan)
    places[:, np.take(paths.agents, robots)] = aligned[:, robots]
    return places
