"""Interference: a link whose ends disagree loses weight, until it is pruned."""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.density.gossip import QubitGossip
from tmesh.fusion.sheaf.links import Links

#: In each stage, a link that misses by this multiple of the tolerance keeps a quarter of its weight.
WIDTHS = (8, 4, 2, 1)

#: Is added to each trust, so that a true link in open triangles can recover.
LEAST_TRUST = 0.02
K = 4.0
P = 0
N = 1
MARGIN = 1.5


class Candidate(NamedTuple):
    """Frames (4, n), and how the m links fit them."""

    frames: FloatArray
    misses: FloatArray  #: (m,): squared chords, about rad²
    kept: BoolArray  #: (m,): the links within the tolerance

    @classmethod
    def measure(cls, links: Links, frames: FloatArray) -> "Candidate":
        """Hold `frames` against all `links`."""
        misses = links.measure_misses(frames)
        return cls(frames, misses, misses <= links.limit)


def fade_links(
    gossip: QubitGossip, links: Links, frames: FloatArray, trust: FloatArray
) -> FloatArray:
    """Weight each link by its miss and gossip again, in stages that narrow to the tolerance."""
    trust = gossip.balance_weights(trust) + LEAST_TRUST
    for width in WIDTHS:
        fits = 1 / (1 + links.measure_misses(frames) / (width * width * links.limit))
        frames = gossip.adjust_frames(frames, trust * fits * fits)
    return frames


def prune_links(gossip: QubitGossip, links: Links, frames: FloatArray, near=None) -> Candidate:
    """Polish `frames` along the links that nearly fit them, and prune those that still miss."""
    for k in range(N):
        misses = links.measure_misses(frames)
        if near is not None and k == 0:
            weights = near * 1.0
        else:
            near = misses <= MARGIN * links.limit
            if not near.any():
                break
            lo, mid, hi = (
                np.sort(misses[near])[np.count_nonzero(near) * np.arange(1, 4) // 4] + 1e-10
            )
            weights = near / (1 + misses / (K * mid * min(1, lo / hi / 0.295) ** P))
        frames = gossip.polish_frames(frames, weights)
    return Candidate.measure(links, frames)
