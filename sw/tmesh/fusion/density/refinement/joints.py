"""The last fit of a small mesh, for the weak joints across which sweeps converge slowly."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.refinement.multigrid import fit_weighted
from tmesh.fusion.sheaf.links import Links


def has_weak_joint(links: Links, confirmed: BoolArray, used: BoolArray) -> bool:
    """Tell whether a group hangs on `used` links (m,) that no closed triangle has `confirmed`.

    A single agent beside the largest group follows its neighbours at once, so it takes two.
    """
    is_outside = ~links.mark_largest_part(confirmed)
    if np.count_nonzero(is_outside) == links.agents - 1:  # there is no group
        return True
    if np.count_nonzero(is_outside) < 2:
        return False
    return bool(is_outside[links.ends[:, used]].all(axis=0).any())


def fit_parts(
    links: Links,
    estimate: FrameEstimate,
    undisputed: BoolArray,
    weights: FloatArray,
    core: FusionCore,
) -> FrameEstimate:
    """Fit the frames to the kept links within each part that `undisputed` links (m,) hold together.

    The fit is least squares with the `weights` (m,). All other fields keep the verdict before it.
    """
    inner = estimate.kept & ~links.mark_cut(links.adjacency.span_forest(undisputed).roots)
    frames, has_settled = fit_weighted(links.select(inner), weights[inner], estimate.frames, core)
    return estimate._replace(frames=frames, is_settled=estimate.is_settled and has_settled)
