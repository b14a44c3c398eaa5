"""The sheaf check of a wide mesh: an agent's *standing* shows how well its links fit together.

It is the share of its pairs of links that close a short cycle. A liar's false links open its
triangles, and its invented links lead to strangers who share none. Either lowers its standing.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.squares import count_squares
from tmesh.fusion.density.triangles import MAX_TRIANGLES, ONE_SIDED, Triangles
from tmesh.fusion.density.weights import sum_weights
from tmesh.fusion.sheaf.links import Links

#: A link's vote is this power of the standing of each end.
POWER = 3

#: An agent with more links than this multiple of the median loses standing in proportion, down to
#: a third: it may have invented them, or be a true hub.
BUSY = 1.5


class Credit(NamedTuple):
    """What the short cycles say about each of m links."""

    confirmed: BoolArray  #: (m,): whether it closes a triangle or a square
    votes: FloatArray  #: (m,), up to 1: its weight against rivals, by the standing of its ends
    trust: FloatArray  #: (m,), up to 1: its weight in the gluing, by its own cycles too


def credit_links(
    links: Links, triangles: Triangles, authors: BoolArray, core: CountingCore
) -> Credit:
    """Weigh each link by the cycles that it and its ends close."""
    degrees = np.diff(links.adjacency.starts)
    few, many = np.minimum(*degrees[links.ends]), np.maximum(*degrees[links.ends])
    closed = triangles.closed + count_squares(links, triangles.total == 0, core) / few
    pairs = degrees * np.minimum(degrees - 1, MAX_TRIANGLES)
    standing = _cap_weights((sum_weights(links.ends, closed, links.agents) + 1) / (pairs + 1))
    standing *= (BUSY * np.median(degrees) / degrees).clip(1 / 3, 1)
    first, second = np.multiply.reduce(np.tile(standing, (POWER, 1)))[links.ends]
    votes = first * second * np.where(authors[0] & authors[1], 1, ONE_SIDED)
    # Without a cycle, a link of a chain counts most: a false loop closure makes two branch points.
    shares = (closed + 1 / (few * few)) / np.minimum(many, MAX_TRIANGLES + 1)
    refuted = np.where((triangles.total > 0) & (closed == 0), triangles.trust, 1)
    return Credit(closed > 0, votes, _cap_weights(votes * shares * shares * refuted))


def _cap_weights(weights: FloatArray) -> FloatArray:
    """Scale `weights` so that the best quarter has 1, since a clique of liars can top them all."""
    rank = 3 * len(weights) // 4
    return np.asarray(np.minimum(weights / np.partition(weights, rank)[rank], 1))
