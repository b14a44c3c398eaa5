"""Polishes the frames of a wide mesh, and prunes the links that still miss.

A long cycle gathers much noise, which the gluing can leave in a single true link. Such a link is
*readmitted* if the noise of the paths between its ends explains its miss.
"""

from functools import partial

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.interference import Candidate
from tmesh.fusion.density.polish import Hierarchy, weight_frames
from tmesh.fusion.density.triangles import Triangles
from tmesh.fusion.density.weights import sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links

#: A link loses weight beyond this multiple of the median squared miss, which Gaussian noise seldom
#: reaches. It must close `_REDUNDANT` triangles, or a sparse mesh would crack along such links.
TAIL, _REDUNDANT = 6, 4

#: Noise explains a miss of up to so many deviations.
DEVIATIONS = 4

#: Below this variance of its other paths, in units of its own, a link is outvoted and not missed.
_LEAST_VARIANCE = 0.4

#: An agent is *noisy* beyond this multiple of the median agent's mean squared miss. Its links then
#: lose weight by the eighth power, in so many passes.
NOISY, DISCOUNTS = 1.3, 2

#: That needs agents with so many links, of which this share is noisy beyond chance.
_LEAST_DEGREE, _NOISY_SHARE = 6, 0.02

_MAX_PASSES, _STAND_INS = 6, 4


def prune_wide_links(
    links: Links,
    triangles: Triangles,
    core: CountingCore,
    frames: FloatArray,
    near: BoolArray | None = None,
) -> Candidate:
    """Polish `frames` along the links that they fit, or that are `near` them."""
    limit, kept = links.limit, links.measure_misses(frames) <= links.limit
    readmitted = np.zeros_like(kept) if near is None else near & ~kept
    tried, is_bold = readmitted.copy(), False
    for _ in range(_MAX_PASSES):
        used = kept | readmitted
        hierarchy = Hierarchy(links.agents, links.ends.compress(used, 1), np.ones(used.sum()), core)
        rigid = readmitted | (used & (triangles.closed < _REDUNDANT))
        weigh = partial(_soften_tails, limit, used, rigid)
        frames, is_settled = hierarchy.polish_frames(links, frames, weigh)
        misses = links.measure_misses(frames)
        kept = misses <= limit
        # Any frames fit a tree. A tolerance is four times the noise, and stands in for it.
        cycles = max(int(kept.sum()) - links.agents + 1, 1)
        squares = motions.sum_all(misses[kept])
        noise = (squares + _STAND_INS * limit / 16) / (cycles + _STAND_INS)

        has_failed, readmitted = (readmitted & ~kept).any(), np.zeros_like(kept)
        variances = hierarchy.estimate_variances(links.ends.compress(~kept, 1))
        allowed = np.minimum(DEVIATIONS * DEVIATIONS * noise, limit * (1 + variances))
        is_explained = (misses[~kept] <= allowed * (1 + variances)) & (variances < np.inf)
        readmitted[~kept] = is_explained & (variances > _LEAST_VARIANCE)
        # Among many false links, some would pass for noise, so it must explain most misses.
        readmitted &= ~tried & (is_bold or 2 * np.count_nonzero(readmitted) > len(variances))
        tried |= readmitted
        is_bold |= bool((misses[readmitted] > 4 * limit).any())
        if is_settled and not (has_failed or readmitted.any()):
            break
    else:
        is_settled = False
    # A gross miss is noise only in a mesh that has no false link, and no more noise than stated.
    is_guess = is_bold and bool(4 * squares > limit * cycles or not kept.all())
    return Candidate(frames, misses, kept, is_settled, is_guess)


def discount_noisy(links: Links, fit: Candidate, core: CountingCore) -> Candidate:
    """If some agents are clearly noisier than the rest, fit the frames almost without them.

    A lie within the tolerance prunes no link, but adds up across a wide mesh.
    """
    degrees = sum_weights(links.ends, fit.kept, links.agents)
    if np.median(degrees) < _LEAST_DEGREE:
        return fit
    for _ in range(DISCOUNTS):
        means = sum_weights(links.ends, fit.misses * fit.kept, links.agents) / degrees.clip(1)
        ratios = means / max(np.median(means), links.limit / 64)
        # A squared miss scatters by up to √2 times its mean, and by √⅔ times with three axes.
        if np.mean((ratios - 1) * np.sqrt(degrees) > 3.5) < _NOISY_SHARE:
            break
        kept = links.select(fit.kept)
        excess = np.maximum(ratios / NOISY, 1)[kept.ends].max(axis=0)
        weights = np.maximum(1 / np.multiply.reduce([excess] * 8), 1 / 256)
        weights *= _soften_tails(links.limit, fit.kept, ~fit.kept, fit.misses)[fit.kept]
        frames, is_settled = weight_frames(kept, weights, fit.frames, core)
        fit = fit._replace(
            frames=frames,
            misses=links.measure_misses(frames),
            is_settled=fit.is_settled and is_settled,
        )
    return fit


def _soften_tails(
    limit: float, used: BoolArray, rigid: BoolArray, misses: FloatArray
) -> FloatArray:
    sample = np.sort(misses[used][:: len(misses) // 1024 + 1])
    width = max(TAIL * sample[len(sample) // 2], limit / 64)
    return np.maximum(rigid, (used | (misses <= limit)) * (width / np.maximum(misses, width)))
