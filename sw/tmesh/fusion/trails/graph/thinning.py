"""Bounds the rows of a section, so that no f authors can slow its collapse."""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.trails.graph.measurements import PAIR_BASE, Rows
from tmesh.fusion.trails.recipe import TrailRecipe


def thin_rows(
    rows: Rows,
    links: IntArray,
    parts: IntArray,
    members: BoolArray,
    faults: int,
    recipe: TrailRecipe,
) -> BoolArray:
    """Mark the rows that stay, once the busiest of the robots `members` are cut to one quota.

    A range between two robots costs each half a row. `parts` numbers each row's sort and axis, so
    that a sighting keeps all its axes or none. Each link keeps evenly spaced rows, and its newest.
    """
    robots = len(members)
    authors = rows.find_authors(robots)
    partners = np.where(~rows.planar & (rows.ends[1] < robots), rows.ends[1], authors)
    halves = np.bincount(np.append(authors, partners), minlength=robots)
    quota = max(_find_quota(halves[members], faults, recipe.row_slack), 2 * recipe.min_rows)
    if halves.max() <= quota:
        return np.ones(len(links), np.bool_)
    runs = (links * PAIR_BASE + authors) * (parts.max() + 1) + parts
    order = np.argsort(runs, kind="stable")
    ages = np.empty_like(order)
    ages[order] = np.searchsorted(runs[order], runs[order], side="right") - np.arange(len(runs)) - 1
    return np.asarray(ages * quota % np.maximum(halves[authors], halves[partners]) < quota)


def _find_quota(loads: IntArray, faults: int, slack: float) -> int:
    """Return the greatest quota that keeps the mean load within `slack` × that of all but f."""
    if not len(loads):
        return 0
    loads, lightest = np.sort(loads), max(len(loads) - faults, 1)
    budget = int(slack * int(loads[:lightest].sum()) * len(loads) / lightest)
    quotas = (budget - np.cumsum(loads) + loads) // np.arange(len(loads), 0, -1)
    return int(quotas.max())
