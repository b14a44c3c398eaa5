"""Plans the sweeps of RELAX: how many there are, and their widths and friction."""

import functools
import math

import numpy as np

from tmesh.core.isa import relax
from tmesh.core.isa.relax import OCTAVE, OFF, Table
from tmesh.fusion.trails.framework import to_logarithm
from tmesh.fusion.trails.recipe import Phase, TrailRecipe
from tmesh.fusion.trails.survey import TrailSurvey

_LN_2 = 0.693


def count_sweeps(survey: TrailSurvey, recipe: TrailRecipe) -> int:
    """Return S. News must cross the swarm, and long links hold their ends only weakly sideways."""
    is_robot = np.arange(survey.paths.nodes) < survey.paths.robots
    edges = np.where(is_robot, survey.count_links(survey.votes), survey.count_links(survey.firm))
    nodes = np.count_nonzero(edges[~survey.known.nodes])
    length = min(survey.length, recipe.length_ratio * survey.short)
    stretch = math.sqrt(max(length / survey.deviation / recipe.short_link, 1))
    return round(recipe.sweeps * min(stretch, recipe.max_stretch) * (1 + math.sqrt(max(nodes, 2))))


@functools.lru_cache(maxsize=32)  # the ticks of a stream mostly have one schedule
def plan_sweeps(phase: Phase, scale: int, flat: bool) -> Table:
    """Return the schedule of a `phase`, where S is `scale`. Callers must not change it."""
    sweeps = np.zeros(max(round(phase.length * scale), 2), relax.SWEEP)
    last, widths = len(sweeps) - 1, to_logarithm(phase.row_widths)
    # Momenta count widths, so a narrower width has a friction of its own.
    narrowing = int(widths[0] - widths[1]) * _LN_2 / OCTAVE / last
    damping = [min(max(f / scale - narrowing, 2**-10), 1) for f in phase.frictions]
    start, end = to_logarithm([phase.row_widths, phase.link_widths, damping, phase.flattening]).T
    ramps = (start + np.outer(range(last + 1), end - start) // last).T
    sweeps["row_width"], sweeps["link_width"], sweeps["damping"], _ = ramps
    sweeps["step"] = ramps[0]  # a pull counts widths too
    sweeps["flattening"] = ramps[3] if flat else OFF
    return sweeps
