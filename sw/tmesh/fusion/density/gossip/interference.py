"""Interference: a link whose ends disagree loses weight, until it is pruned.

This is iteratively reweighted least squares with graduated non-convexity (Yang, Antonante, Tzoumas
and Carlone, 2020). A gossip takes the place of each linear solve.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.density.estimate import FrameEstimate, compute_cauchy_weights
from tmesh.fusion.density.gossip.sweeps import QubitGossip
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links


def fade_links(
    gossip: QubitGossip, links: Links, frames: FloatArray, trust: FloatArray
) -> FloatArray:
    """Reweight the links and gossip again, while a Geman–McClure loss narrows to the tolerance."""
    for scale in THRESHOLDS.loss_scales:
        fits = 1 / (1 + links.measure_residuals(frames) / (scale * scale * links.limit))
        frames = gossip.adjust_frames(frames, trust * fits * fits)
    return frames


def prune_links(
    gossip: QubitGossip, links: Links, frames: FloatArray, inliers: BoolArray | None = None
) -> FrameEstimate:
    """Refine `frames` along the links that fit them, and prune those beyond the tolerance.

    Rough frames from a tree come with their `inliers`, which weigh alike in the first pass.
    The gossip repeats, since a twist that false links have caused decays slowly.
    """
    residuals = links.measure_residuals(frames)
    for index in range(THRESHOLDS.max_gossip_passes):
        if index == 0 and inliers is not None:
            weights = inliers.astype(np.float64)
        else:
            inliers = residuals <= links.limit
            weights = np.where(inliers, compute_cauchy_weights(links, residuals, inliers), 0.0)
        cost = _average_squares(residuals[inliers])
        frames = gossip.refine_frames(frames, weights, float(np.sqrt(cost)))
        residuals = links.measure_residuals(frames)
        if _average_squares(residuals[inliers]) >= THRESHOLDS.converged_cost_ratio * cost:
            break
    return FrameEstimate(frames, residuals, residuals <= links.limit)


def _average_squares(residuals: FloatArray) -> float:
    return float(motions.sum_all(np.maximum(residuals, 0)) / max(len(residuals), 1))
