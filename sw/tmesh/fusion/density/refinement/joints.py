"""The last fit of a small mesh, for the weak joints across which sweeps converge slowly."""

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.refinement.multigrid import fit_weighted
from tmesh.fusion.sheaf.links import Links


def has_weak_joint(links: Links, confirmed: BoolArray, used: BoolArray) -> bool:
    """Tell whether a group hangs on `used` links (m,) that no closed triangle has `confirmed`.

    A single agent beside the largest group follows its neighbours at once, so it takes two.
    """
    if confirmed[used].all():
        return False
    is_outside = ~links.mark_largest_part(confirmed)[links.ends]
    return bool((used & is_outside[0] & is_outside[1]).any())


def fit_parts(
    links: Links,
    estimate: FrameEstimate,
    undisputed: BoolArray,
    weights: FloatArray,
    core: CountingCore,
) -> FrameEstimate:
    """Fit the frames to the kept links within each part that `undisputed` links (m,) hold together.

    The fit is least squares with the `weights` (m,). All other fields keep the verdict before it.
    """
    inner = estimate.kept & ~links.mark_cut(links.adjacency.span_forest(undisputed).roots)
    frames, has_settled = fit_weighted(links.select(inner), weights[inner], estimate.frames, core)
    return estimate._replace(frames=frames, is_settled=estimate.is_settled and has_settled)
