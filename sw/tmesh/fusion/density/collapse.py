"""The collapse: an agent gets its frame if its neighbours' predictions of it have a low entropy.

A neighbour's frame and the rotation of their link together predict an agent's frame. Each
prediction q is the pure 4×4 state q qᵀ. Their mixture is pure too only if all neighbours agree, so
its von Neumann entropy measures their disagreement.
"""

from typing import NamedTuple

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.averaging import measure_entropies
from tmesh.fusion.core import CountingCore
from tmesh.fusion.density.interference import Candidate
from tmesh.fusion.sheaf.doubt import mark_firm
from tmesh.fusion.sheaf.links import Links


class FrameCollapse(NamedTuple):
    """The result of the collapse, for n agents."""

    firm: BoolArray  #: (n,): the largest part that undisputed links hold together
    entropies: IntArray  #: (n,), in Q(2, f)
    granted: BoolArray  #: (n,): the firm agents whose entropy is below the limit


def collapse_mixtures(
    links: Links, winner: Candidate, doubtful: BoolArray, limit: int, core: CountingCore
) -> FrameCollapse:
    """Decide which agents get their frame. The `doubtful` (n,) get none; `limit` is in Q(2, f)."""
    firm = mark_firm(links, winner.kept, doubtful)
    entropies = measure_entropies(winner.select_links(links), winner.frames, core)
    return FrameCollapse(firm, entropies, firm & (entropies < limit))
