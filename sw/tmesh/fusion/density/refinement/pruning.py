"""Refines the frames of a wide mesh, and prunes the links beyond the tolerance.

This is iteratively reweighted least squares (Chatterjee and Govindu, 2013). A long cycle gathers
much noise, which the gluing can leave in a single true link. A pruned link is therefore
*readmitted* if it passes a χ² gate: the noise of the paths between its ends explains its residual.
"""

from functools import partial

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.cycles.triangles import Triangles
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.refinement.multigrid import Hierarchy
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import label_cycles
from tmesh.fusion.sheaf.links import Links


def prune_wide_links(
    links: Links,
    triangles: Triangles,
    core: FusionCore,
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
        weigh = partial(soften_tails, links.limit, used, quadratic)
        frames, is_settled = hierarchy.refine_frames(links, frames, weigh)
        residuals = links.measure_residuals(frames)
        kept = residuals <= links.limit
        has_failed = (readmitted & ~kept).any()

        variances = np.zeros(len(links))
        variances[~kept] = hierarchy.estimate_variances(links.ends.compress(~kept, 1))
        variances[variances == np.inf] = 0  # a link on no cycle has nothing to explain it
        readmitted = _gate_pruned_links(links, residuals, kept, variances)
        # Among many false links, some would pass for noise, so it must explain most residuals.
        is_majority = 2 * np.count_nonzero(readmitted) > np.count_nonzero(~kept)
        readmitted &= ~tried & (has_readmitted_gross or is_majority)
        if (residuals[readmitted] > THRESHOLDS.gross_residual * links.limit).any():
            has_readmitted_gross = True
        readmitted |= _gate_lone_loops(links, residuals, kept, variances) & ~tried
        tried |= readmitted
        if is_settled and not (has_failed or readmitted.any()):
            break
    else:
        is_settled = False
    # A gross residual is noise only in a mesh without false links, and without excessive noise.
    noise = motions.sum_all(residuals[kept]) / _count_cycles(links, kept)
    is_noisy = noise > THRESHOLDS.max_absorbing_noise * links.limit
    is_guess = has_readmitted_gross and bool(is_noisy or not kept.all())
    return FrameEstimate(frames, residuals, kept, is_settled, is_guess)


def _gate_pruned_links(
    links: Links, residuals: FloatArray, kept: BoolArray, variances: FloatArray
) -> BoolArray:
    """Mark the pruned links (m,) whose residuals the noise of their cycles explains."""
    prior = THRESHOLDS.noise_prior_cycles
    squares = motions.sum_all(residuals[kept]) + prior * links.limit * THRESHOLDS.stated_noise
    noise = squares / (_count_cycles(links, kept) + prior)
    gate = THRESHOLDS.gate_deviations * THRESHOLDS.gate_deviations * noise
    # After a fit, the link would keep 1 / (1 + variance) of its angle, which must be tolerable.
    allowed = np.minimum(gate, links.limit * (1 + variances)) * (1 + variances)
    return (variances > THRESHOLDS.min_path_variance) & (residuals <= allowed)


def _gate_lone_loops(
    links: Links, residuals: FloatArray, kept: BoolArray, variances: FloatArray
) -> BoolArray:
    """Apply the gate with the stated noise to chains that only one pruned link closes.

    No kept cycle measures the noise of such a chain, and the rest of the mesh may be more precise.
    """
    is_long = variances > THRESHOLDS.min_long_variance
    deviations = THRESHOLDS.gate_deviations
    gate = deviations * deviations * THRESHOLDS.stated_noise * links.limit
    explained = is_long & (residuals <= gate * (1 + variances))
    if 2 * np.count_nonzero(explained) > np.count_nonzero(is_long):
        labels = label_cycles(links, kept | is_long)
        _, chains, lengths = np.unique(labels, return_inverse=True, return_counts=True)
        explained &= residuals <= gate * lengths[chains]
    return explained & (2 * np.count_nonzero(explained) > np.count_nonzero(is_long))


def _count_cycles(links: Links, kept: BoolArray) -> int:
    """Count the degrees of freedom of the residuals. Any frames fit a tree."""
    return max(int(kept.sum()) - links.agents + 1, 1)


def soften_tails(
    limit: float, used: BoolArray, quadratic: BoolArray, residuals: FloatArray
) -> FloatArray:
    """Weight the links by a loss with logarithmic tails. The `quadratic` links keep full weight."""
    sample = np.sort(residuals[used][:: len(residuals) // 1024 + 1])
    median = sample[len(sample) // 2]
    scale = max(THRESHOLDS.tail_scale * median, THRESHOLDS.min_loss_scale * limit)
    weights = (used | (residuals <= limit)) * (scale / np.maximum(residuals, scale))
    return np.maximum(quadratic, weights)
