"""Discounts agents that are clearly noisier than the rest, by iteratively reweighted least squares.

A lie within the tolerance prunes no link, but adds up across a wide mesh. Discounting honest agents
costs accuracy, though. A bootstrap test (Efron, 1979) therefore checks first that large residuals
gather at some agents more than they would by chance.
"""

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.refinement.multigrid import fit_weighted
from tmesh.fusion.density.refinement.pruning import soften_tails
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import raise_weights, sum_weights
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.search import hash_numbers


def discount_noisy(links: Links, estimate: FrameEstimate, core: FusionCore) -> FrameEstimate:
    """Fit the frames almost without the noisy agents, if there are enough of those."""
    kept = estimate.kept
    degrees = sum_weights(links.ends, kept, links.agents)
    if np.median(degrees) < THRESHOLDS.min_reweighting_degree:
        return estimate
    for index in range(THRESHOLDS.reweighting_passes):
        ratios = _compare_agents(links, estimate.residuals * kept, degrees)
        noisy = _count_noisy(ratios, degrees)
        if noisy / links.agents < THRESHOLDS.min_noisy_share:
            break
        inliers = links.select(kept)
        if index == 0 and not _exceeds_chance(inliers, estimate.residuals[kept], degrees, noisy):
            break
        excess = np.maximum(ratios / THRESHOLDS.max_noise_ratio, 1)[inliers.ends].max(axis=0)
        weights = 1 / raise_weights(excess, THRESHOLDS.noisy_weight_exponent)
        weights = np.maximum(weights, THRESHOLDS.min_noisy_weight)
        weights *= soften_tails(links.limit, kept, ~kept, estimate.residuals)[kept]
        frames, is_settled = fit_weighted(inliers, weights, estimate.frames, core)
        estimate = estimate._replace(
            frames=frames,
            residuals=links.measure_residuals(frames),
            is_settled=estimate.is_settled and is_settled,
        )
    return estimate


def _compare_agents(links: Links, residuals: FloatArray, degrees: FloatArray) -> FloatArray:
    """Return each agent's mean squared residual (n,), with the median agent's as 1."""
    means = sum_weights(links.ends, residuals, links.agents) / degrees.clip(1)
    return means / max(np.median(means), THRESHOLDS.min_loss_scale * links.limit)


def _count_noisy(ratios: FloatArray, degrees: FloatArray) -> int:
    return int(np.count_nonzero((ratios - 1) * np.sqrt(degrees) > THRESHOLDS.max_chance_excess))


def _exceeds_chance(links: Links, residuals: FloatArray, degrees: FloatArray, noisy: int) -> bool:
    """Tell whether clearly more agents are `noisy` than with resampled `residuals`.

    That allows for noise with long tails, as in a plane.
    """
    expected = 0.0
    for draw in range(THRESHOLDS.bootstrap_draws):
        rows = hash_numbers(np.arange(len(links)) + (draw << 32)) % len(links)
        ratios = _compare_agents(links, residuals[rows], degrees)
        expected += _count_noisy(ratios, degrees) / THRESHOLDS.bootstrap_draws
    return bool(noisy > THRESHOLDS.min_bootstrap_ratio * expected + 2 * np.sqrt(expected))
