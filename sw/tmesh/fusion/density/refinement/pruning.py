"""Refines the frames of a wide mesh, and prunes the links beyond the tolerance.

This is iteratively reweighted least squares (Chatterjee and Govindu, 2013). A long cycle gathers
much noise, which the gluing can leave in a single true link. A pruned link is therefore
*readmitted* if it passes a χ² gate: the noise of the paths between its ends explains its residual.
"""

from functools import partial

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.cycles.triangles import Triangles
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.refinement.multigrid import Hierarchy, fit_weighted
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import raise_weights, sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links


def prune_wide_links(
    links: Links,
    triangles: Triangles,
    core: CountingCore,
    frames: FloatArray,
    inliers: BoolArray | None = None,
) -> FrameEstimate:
    """Refine `frames` along the links that fit them. Rough frames come with their `inliers`."""
    kept = links.measure_residuals(frames) <= links.limit
    readmitted = np.zeros_like(kept) if inliers is None else inliers & ~kept
    tried = readmitted.copy()
    has_readmitted_gross = False
    for _ in range(THRESHOLDS.max_pruning_passes):
        used = kept | readmitted
        hierarchy = Hierarchy(links.agents, links.ends.compress(used, 1), np.ones(used.sum()), core)
        quadratic = readmitted | (used & (triangles.closed < THRESHOLDS.min_tail_triangles))
        weigh = partial(_soften_tails, links.limit, used, quadratic)
        frames, is_settled = hierarchy.refine_frames(links, frames, weigh)
        residuals = links.measure_residuals(frames)
        kept = residuals <= links.limit
        has_failed = (readmitted & ~kept).any()

        readmitted = _gate_pruned_links(links, residuals, kept, hierarchy)
        # Among many false links, some would pass for noise, so it must explain most residuals.
        is_majority = 2 * np.count_nonzero(readmitted) > np.count_nonzero(~kept)
        readmitted &= ~tried & (has_readmitted_gross or is_majority)
        tried |= readmitted
        if (residuals[readmitted] > THRESHOLDS.gross_residual * links.limit).any():
            has_readmitted_gross = True
        if is_settled and not (has_failed or readmitted.any()):
            break
    else:
        is_settled = False
    # A gross residual is noise only in a mesh without false links, whose rms error is below τ/2.
    is_noisy = 4 * motions.sum_all(residuals[kept]) > links.limit * _count_cycles(links, kept)
    is_guess = has_readmitted_gross and bool(is_noisy or not kept.all())
    return FrameEstimate(frames, residuals, kept, is_settled, is_guess)


def discount_noisy(links: Links, estimate: FrameEstimate, core: CountingCore) -> FrameEstimate:
    """If some agents are clearly noisier than the rest, fit the frames almost without them.

    A lie within the tolerance prunes no link, but adds up across a wide mesh.
    """
    kept = estimate.kept
    degrees = sum_weights(links.ends, kept, links.agents)
    if np.median(degrees) < THRESHOLDS.min_reweighting_degree:
        return estimate
    for _ in range(THRESHOLDS.reweighting_passes):
        means = sum_weights(links.ends, estimate.residuals * kept, links.agents) / degrees.clip(1)
        ratios = means / max(np.median(means), THRESHOLDS.min_loss_scale * links.limit)
        is_significant = (ratios - 1) * np.sqrt(degrees) > THRESHOLDS.max_chance_excess
        if np.mean(is_significant) < THRESHOLDS.min_noisy_share:
            break
        inliers = links.select(kept)
        excess = np.maximum(ratios / THRESHOLDS.max_noise_ratio, 1)[inliers.ends].max(axis=0)
        weights = 1 / raise_weights(excess, THRESHOLDS.noisy_weight_exponent)
        weights = np.maximum(weights, THRESHOLDS.min_noisy_weight)
        weights *= _soften_tails(links.limit, kept, ~kept, estimate.residuals)[kept]
        frames, is_settled = fit_weighted(inliers, weights, estimate.frames, core)
        estimate = estimate._replace(
            frames=frames,
            residuals=links.measure_residuals(frames),
            is_settled=estimate.is_settled and is_settled,
        )
    return estimate


def _gate_pruned_links(
    links: Links, residuals: FloatArray, kept: BoolArray, hierarchy: Hierarchy
) -> BoolArray:
    """Mark the pruned links (m,) whose residuals the noise of their cycles explains."""
    prior = THRESHOLDS.noise_prior_cycles
    squares = motions.sum_all(residuals[kept]) + prior * links.limit * THRESHOLDS.stated_noise
    noise = squares / (_count_cycles(links, kept) + prior)
    gate = THRESHOLDS.gate_deviations * THRESHOLDS.gate_deviations * noise

    variances = hierarchy.estimate_variances(links.ends.compress(~kept, 1))
    # After a fit, the link would keep 1 / (1 + variance) of its angle, which must be tolerable.
    allowed = np.minimum(gate, links.limit * (1 + variances)) * (1 + variances)
    has_slack = (variances > THRESHOLDS.min_path_variance) & (variances < np.inf)
    explained = np.zeros_like(kept)
    explained[~kept] = has_slack & (residuals[~kept] <= allowed)
    return explained


def _count_cycles(links: Links, kept: BoolArray) -> int:
    """Count the degrees of freedom of the residuals. Any frames fit a tree."""
    return max(int(kept.sum()) - links.agents + 1, 1)


def _soften_tails(
    limit: float, used: BoolArray, quadratic: BoolArray, residuals: FloatArray
) -> FloatArray:
    """Weight the links by a loss with logarithmic tails. The `quadratic` links keep full weight."""
    sample = np.sort(residuals[used][:: len(residuals) // 1024 + 1])
    median = sample[len(sample) // 2]
    scale = max(THRESHOLDS.tail_scale * median, THRESHOLDS.min_loss_scale * limit)
    weights = (used | (residuals <= limit)) * (scale / np.maximum(residuals, scale))
    return np.maximum(quadratic, weights)
