"""The refinement of a mesh with *trusted* links, such as odometry, which are never pruned.

The frames first follow the trusted links. Each other link must then pass a χ² gate against the
links that are kept so far, as in the data association of a Kalman filter. Short cycles and small
residuals go first, since each true loop closure narrows the gate for the false ones.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.gluing.levels import chain_rotations
from tmesh.fusion.density.refinement.multigrid import Hierarchy, fit_weighted
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import label_cycles
from tmesh.fusion.sheaf.links import Links


class TrustedLinks(NamedTuple):
    """The caller's knowledge of m links."""

    marked: BoolArray  #: (m,): the trusted ones
    weights: FloatArray  #: (m,): the inverse variances of all, in any unit


def find_contradiction(links: Links, core: FusionCore) -> int | None:
    """Return the link that fits worst, if the `links` contradict each other far beyond noise."""
    everything = TrustedLinks(np.ones(len(links), np.bool_), np.ones(len(links)))
    if not label_cycles(links, everything.marked).any():
        return None
    frames, errors = _check_against_tree(links, everything)
    frames, _ = fit_weighted(links, everything.weights, frames, core)
    residuals = links.measure_residuals(frames)
    is_gross = residuals > THRESHOLDS.gross_residual * links.limit
    if is_gross.any() or (errors > THRESHOLDS.max_trusted_cycle_error).any():
        return int(residuals.argmax() if (residuals > links.limit).any() else errors.argmax())
    return None


def prune_untrusted_links(
    links: Links,
    trusted: TrustedLinks,
    confirmed: BoolArray,
    core: FusionCore,
    frames: FloatArray,
    inliers: BoolArray | None = None,
) -> FrameEstimate:
    """Refine `frames` along the trusted links, and the others that pass the gate.

    Links that fit and that a short cycle has `confirmed` start as kept, unless the trusted links
    alone refute them. A search's `inliers` do not count, since it knows nothing of trust.
    """
    # The tolerance describes the noisier kind of link.
    kinds = [mask for mask in (trusted.marked, ~trusted.marked) if mask.any()]
    unit = min(np.median(trusted.weights[mask]) for mask in kinds)
    weights = trusted.weights.clip(unit, THRESHOLDS.max_weight_ratio * unit) / unit
    frames = _follow_trusted(links, trusted.marked, frames)
    _, errors = _check_against_tree(links, trusted._replace(weights=weights))
    fits = links.measure_residuals(frames) <= links.limit
    admitted = trusted.marked | (confirmed & fits & (errors <= 1))
    tried = admitted.copy()
    has_admitted_gross = False
    for _ in range(THRESHOLDS.max_gating_passes):
        used = admitted
        hierarchy = Hierarchy(links.agents, links.ends.compress(used, 1), weights[used], core)
        frames, is_settled = hierarchy.refine_frames(links.select(used), frames)
        residuals = links.measure_residuals(frames)
        kept = trusted.marked | (residuals <= links.limit)
        admitted = used & kept

        vectors = 2 * links.find_residuals(frames)[1:]
        covariance = _estimate_covariance(links, (vectors * np.sqrt(weights))[:, admitted])
        noise = motions.sum_all(covariance.diagonal())
        waiting = np.flatnonzero(~tried & (kept | (residuals <= THRESHOLDS.max_gated_residual)))
        variances = hierarchy.estimate_variances(links.ends.take(waiting, axis=1))
        variances[variances == np.inf] = 0  # a link on no cycle must fit as it is
        gates = THRESHOLDS.gate_deviations * THRESHOLDS.gate_deviations * (1 + variances)
        passes = kept[waiting] | (_measure_mahalanobis(vectors[:, waiting], covariance) <= gates)
        if passes.any():
            scores = residuals[waiting] + noise * gates
            limit = max(THRESHOLDS.gating_batch_ratio * scores[passes].min(), links.limit)
            best = waiting[passes & (scores <= limit)]
            admitted[best] = tried[best] = True
            has_admitted_gross |= residuals[best].max() > THRESHOLDS.gross_residual * links.limit
        elif is_settled and kept[used].all():
            break
    is_guess = has_admitted_gross and noise > THRESHOLDS.max_absorbing_noise * links.limit
    return FrameEstimate(frames, residuals, kept, is_settled, bool(is_guess))


def _check_against_tree(links: Links, trusted: TrustedLinks) -> tuple[FloatArray, FloatArray]:
    """Return the frames of a forest of trusted links, and the error (m,) of each link's cycle.

    That is the squared residual in τ², divided by the cycle's variance.
    """
    forest = links.adjacency.span_forest(trusted.marked)
    frames = motions.make_identities(links.agents)
    chain_rotations(links.ends, links.rotations, forest.order, forest.links, frames)
    variances = 1 + forest.sum_paths(1 / trusted.weights, links.ends)
    return frames, links.measure_residuals(frames) / (links.limit * variances)


def _estimate_covariance(links: Links, residuals: FloatArray) -> FloatArray:
    """Estimate the noise (3, 3) of a link of weight 1 from weighted `residuals` (3, k).

    Odometry often drifts about one axis alone. The stated noise counts as one further cycle.
    """
    prior = THRESHOLDS.stated_noise * links.limit / 3 * np.eye(3)
    cycles = max(residuals.shape[1] - links.agents + 1, 0)
    return (motions.sum_all(residuals[:, None] * residuals) + prior) / (cycles + 1)


def _measure_mahalanobis(vectors: FloatArray, covariance: FloatArray) -> FloatArray:
    """Return vᵀ C⁻¹ v for `vectors` (3, k), by Cramer's rule, since LAPACK's bits vary."""
    a, b, c = covariance
    adjugate = motions.cross(b, c), motions.cross(c, a), motions.cross(a, b)
    solved = [motions.dot(row, vectors) for row in adjugate]
    return motions.dot(vectors, solved) / motions.dot(a, adjugate[0])


def _follow_trusted(links: Links, trusted: BoolArray, frames: FloatArray) -> FloatArray:
    """Turn pieces of the mesh until the `trusted` links between them fit.

    Among the pieces that trusted links connect, the one with most fitting links stays.
    """
    fits = links.measure_residuals(frames) <= links.limit
    if fits[trusted].all():
        return frames
    pieces = links.adjacency.span_forest(trusted & fits).roots
    support = np.bincount(pieces[links.ends[:, fits]].ravel(), minlength=links.agents)
    pieces = np.argsort(np.argsort(-support, kind="stable"))[pieces]  # the lowest becomes a root
    broken = links.select(trusted & ~fits)
    joints = links.relink(links.agents, pieces[broken.ends], broken.find_residuals(frames))
    forest = joints.adjacency.span_forest(np.ones(len(joints), np.bool_))
    corrections = motions.make_identities(links.agents)
    chain_rotations(joints.ends, joints.rotations, forest.order, forest.links, corrections)
    return np.array(motions.multiply(corrections.take(pieces, axis=1), frames))
