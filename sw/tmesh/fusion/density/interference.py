"""Interference: a link whose ends disagree loses weight, until it is pruned."""

import dataclasses
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.density.gossip import QubitGossip
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links

#: In each stage, a miss of so many tolerances leaves a link a quarter of its weight.
WIDTHS = (8, 4, 2, 1)

#: In the last gossip, a link has half its weight at this multiple of the median squared miss. That
#: costs a few per cent with Gaussian noise, and gains more on the long tails of real sensors.
SOFTNESS = 4

#: A twist that false links have caused decays slowly. The last gossip therefore runs again, until
#: it leaves this share of the squared misses.
SETTLED, MAX_PASSES = 0.98, 4


class Candidate(NamedTuple):
    """Frames (4, n), and how the m links fit them."""

    frames: FloatArray
    misses: FloatArray  #: (m,): squared chords, about rad²
    kept: BoolArray  #: (m,): the links within the tolerance
    is_settled: bool = True  #: whether the frames had stopped moving
    is_guess: bool = False  #: whether long cycles may have absorbed a false link

    def select_links(self, links: Links) -> Links:
        """Return the kept `links`, each with a variance that grows with its miss."""
        variances = 1 / np.square(_weigh_misses(links, self.misses, self.kept))
        return dataclasses.replace(links, turn_variances=variances).select(self.kept)


def fade_links(
    gossip: QubitGossip, links: Links, frames: FloatArray, trust: FloatArray
) -> FloatArray:
    """Weight each link by its miss and gossip again, in stages that narrow to the tolerance."""
    for width in WIDTHS:
        fits = 1 / (1 + links.measure_misses(frames) / (width * width * links.limit))
        frames = gossip.adjust_frames(frames, trust * fits * fits)
    return frames


def prune_links(
    gossip: QubitGossip, links: Links, frames: FloatArray, near: BoolArray | None = None
) -> Candidate:
    """Polish `frames` along the links that are `near` them, and prune those that still miss.

    Rough frames from a tree come with `near`, whose links weigh alike in the first pass.
    """
    misses = links.measure_misses(frames)
    for _ in range(MAX_PASSES):
        used = misses <= links.limit if near is None else near
        weights = np.where(used, _weigh_misses(links, misses, used) if near is None else 1.0, 0.0)
        before = _average_squares(misses[used])
        frames = gossip.polish_frames(frames, weights, float(np.sqrt(before)))
        misses, near = links.measure_misses(frames), None
        if _average_squares(misses[used]) >= SETTLED * before:
            break
    return Candidate(frames, misses, misses <= links.limit)


def _average_squares(misses: FloatArray) -> float:
    return float(motions.sum_all(misses.clip(0)) / max(len(misses), 1))


def _weigh_misses(links: Links, misses: FloatArray, near: BoolArray) -> FloatArray:
    ranked = np.sort(np.append(misses[near], 0))
    # Invented links have no noise. The floor keeps them from setting the width to zero.
    width = SOFTNESS * ranked[len(ranked) // 2] + links.limit / 64
    return np.asarray(1 / (1 + misses / width))
