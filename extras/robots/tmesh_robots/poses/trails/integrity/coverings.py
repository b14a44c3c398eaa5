"""Chooses the nodes that each subfilter silences, so that some subfilter silences all liars.

The sets form a *covering design*. Each robot has a point of a finite geometry, and each subfilter
a *block* of its points. Any g points lie in one block.

If there are at most 31 sets of g robots, those are the blocks. Otherwise:

- g = 1: the index modulo 31
- g = 2: the 31 lines of the projective plane of order 5, which each silence a fifth
- g = 3: the 30 circles of the inversive plane on ten points, which each silence two fifths
- g = 4: the 31 hyperplanes of PG(4, 2), which each silence half
"""

import functools
import itertools
import math

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh_robots.poses.trails.messages.checkpoint import SUBFILTERS
from tmesh_robots.relax.commands import HYPOTHESES


@functools.lru_cache(maxsize=8)
def cover_robots(agents: int, protected: int) -> BoolArray:
    """Mark the subfilters (agents, `SUBFILTERS`) that silence each agent. Do not write."""
    if math.comb(agents, protected) <= SUBFILTERS:
        sets = list(itertools.combinations(range(agents), protected))
        blocks = np.array([[agent in chosen for chosen in sets] for agent in range(agents)])
    else:
        points = _order_points(protected)
        blocks = points[np.arange(agents) % len(points)]
    return blocks[:, np.arange(SUBFILTERS) % blocks.shape[1]]


def cover_anchors(silent: BoolArray) -> BoolArray:
    """Give subfilters to each anchor that none silences yet. `silent` is (anchors, subfilters).

    A new anchor takes them from the anchors that have most. Each old one thus keeps a subfilter
    that has never used it.
    """
    silent, share = silent.copy(), max(SUBFILTERS // max(len(silent), 1), 1)
    for anchor in np.flatnonzero(~silent.any(axis=1)).repeat(share):
        # For each subfilter: the fewest subfilters that any of its silent anchors has
        spare = np.where(silent, silent.sum(axis=1)[:, None], HYPOTHESES).min(axis=0)
        taken = np.argmax(spare * ~silent[anchor])
        silent[:, taken] &= spare[taken] == 1
        silent[anchor, taken] = True
    return silent


@functools.cache
def _order_points(protected: int) -> BoolArray:
    """Sort the rows of `_list_blocks`, so that each next point keeps the blocks most even."""
    points, order = _list_blocks(protected), list[int]()
    while len(order) < len(points):
        sizes = points[order].sum(axis=0) + points
        costs = np.where(np.isin(range(len(points)), order), np.inf, (sizes**3).sum(axis=1))
        order.append(int(costs.argmin()))
    return points[order]


def _list_blocks(protected: int) -> BoolArray:
    """Return which blocks (points, blocks) contain each point of the geometry for g robots."""
    if protected == 1:
        return np.eye(SUBFILTERS, dtype=np.bool_)
    order, dimensions = {2: (5, 3), 3: (3, 4), 4: (2, 5)}[protected]
    vectors = itertools.product(range(order), repeat=dimensions)
    planes = points = np.array([own for own in vectors if next(filter(None, own), 0) == 1])[::-1]
    if protected == 3:  # the circles of the inversive plane are the plane sections of a quadric
        w, x, y, z = points.T
        points = points[(w * x + y * y + z * z) % order == 0]
    blocks = points @ planes.T % order == 0
    return np.asarray(blocks[:, blocks.sum(axis=0) > 1])
