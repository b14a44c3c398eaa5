"""The sheaf check of a wide mesh: weights from each agent's *cycle consistency*.

That is the share of its pairs of links that close a short cycle. It is the local clustering
coefficient (Watts and Strogatz, 1998), counted over closed cycles alone. A liar's false links open
its triangles, and its invented links lead to strangers who share none. Either lowers the share.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.cycles.squares import count_squares
from tmesh.fusion.density.cycles.triangles import Triangles
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import raise_weights, sum_weights
from tmesh.fusion.sheaf.links import Links


class LinkWeights(NamedTuple):
    """The evidence of the short cycles on each of m links."""

    confirmed: BoolArray  #: (m,): whether it closes a triangle or a square
    agents: FloatArray  #: (n,), up to 1: each agent's weight, by its consistency
    votes: FloatArray  #: (m,), up to 1: its weight between hypotheses, by its ends' consistency
    trust: FloatArray  #: (m,), up to 1: its weight in the gluing, by its own cycles too


def weigh_links(
    links: Links, triangles: Triangles, authors: BoolArray, core: FusionCore
) -> LinkWeights:
    """Weigh each link by the cycles that it and its ends close."""
    degrees = np.diff(links.adjacency.starts)
    low_degrees = np.minimum(*degrees[links.ends])
    high_degrees = np.maximum(*degrees[links.ends])
    closed = triangles.closed + count_squares(links, triangles.total == 0, core) / low_degrees

    pairs = degrees * np.minimum(degrees - 1, THRESHOLDS.max_triangles)
    consistency = _cap_weights((sum_weights(links.ends, closed, links.agents) + 1) / (pairs + 1))
    usual_degree = THRESHOLDS.max_degree_ratio * np.median(degrees)
    consistency *= (usual_degree / degrees).clip(THRESHOLDS.min_hub_factor, 1)
    agents = raise_weights(consistency, THRESHOLDS.consistency_exponent)
    first, second = agents[links.ends]
    votes = first * second * np.where(authors[0] & authors[1], 1, THRESHOLDS.one_sided_weight)

    # Without a cycle, a link of a chain counts most: a false loop closure makes two branch points.
    prior = 1 / (low_degrees * low_degrees)
    shares = (closed + prior) / np.minimum(high_degrees, THRESHOLDS.max_triangles + 1)
    penalties = np.where((triangles.total > 0) & (closed == 0), triangles.trust, 1)
    return LinkWeights(closed > 0, agents, votes, _cap_weights(votes * shares * shares * penalties))


def _cap_weights(weights: FloatArray) -> FloatArray:
    """Divide `weights` by an upper quantile, and cap them at 1."""
    rank = int(THRESHOLDS.weight_cap_quantile * len(weights))
    return np.asarray(np.minimum(weights / np.partition(weights, rank)[rank], 1))
