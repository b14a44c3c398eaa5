"""The estimate that the stages hand to each other: frames, and how the links fit them."""

import dataclasses
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.sheaf.links import Links


class FrameEstimate(NamedTuple):
    """The frames of n agents, and the residuals of m links."""

    frames: FloatArray  #: (4, n)
    residuals: FloatArray  #: (m,): squared chords, about rad²
    kept: BoolArray  #: (m,): the links that are not pruned
    is_settled: bool = True  #: whether the frames had stopped moving
    is_guess: bool = False  #: whether long cycles may have absorbed a false link
    entropies: IntArray | None = None  #: (n,): those of the collapse, if it has given the frames

    def select_links(self, links: Links) -> Links:
        """Return the kept `links`, each with a variance that grows with its residual."""
        variances = 1 / np.square(compute_cauchy_weights(links, self.residuals, self.kept))
        return dataclasses.replace(links, turn_variances=variances).select(self.kept)


def compute_cauchy_weights(links: Links, residuals: FloatArray, inliers: BoolArray) -> FloatArray:
    """Weight each link (m,) by a Cauchy loss, which the median residual of the `inliers` scales."""
    ranked = np.sort(np.append(residuals[inliers], 0))
    median = ranked[len(ranked) // 2]
    scale = THRESHOLDS.cauchy_scale * median + THRESHOLDS.min_loss_scale * links.limit
    return np.asarray(1 / (1 + residuals / scale))
