"""The collapse: an agent gets its frame if its neighbours' predictions of it have a low entropy.

A neighbour's frame and the rotation of their link together predict an agent's frame. Each
prediction q is the pure 4×4 state q qᵀ. Their mixture is pure too only if all neighbours agree, so
its von Neumann entropy measures their disagreement.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.averaging import measure_entropies
from tmesh.fusion.core import CountingCore
from tmesh.fusion.density.interference import Candidate
from tmesh.fusion.density.weights import sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import label_cycles, mark_firm
from tmesh.fusion.sheaf.links import Links

#: From so many pruned links on, two false ones may well close a long cycle by chance.
MANY_PRUNED = 8

#: False links are *alike* if this share of their pairs agree, as they do in a plane.
ALIKE = 0.01


class FrameCollapse(NamedTuple):
    """The result of the collapse, for n agents."""

    held: BoolArray  #: (n,): the largest part that the kept links connect
    firm: BoolArray  #: (n,): the largest part that undisputed links hold together
    entropies: IntArray  #: (n,), in Q(2, f)
    granted: BoolArray  #: (n,): the firm agents whose entropy is below the limit

    @property
    def is_unconfirmed(self) -> bool:
        """Whether doubt costs half of the agents."""
        return bool(2 * np.count_nonzero(self.firm) <= np.count_nonzero(self.held))

    def is_torn(self, kept: BoolArray) -> bool:
        """Tell whether over a third of the agents get no frame, and a quarter of the links fail.

        Such a mesh has too many false links to trust the part that remains.
        """
        return bool(self.granted.mean() < 2 / 3 and kept.mean() < 3 / 4)

    def name_reasons(self) -> npt.NDArray[np.str_]:
        """Say in a word (n,) why each agent has no frame; it is empty if the agent has one."""
        return np.where(self.granted, "", np.where(self.firm, "scattered", "disputed"))


def collapse_mixtures(
    links: Links, winner: Candidate, doubtful: BoolArray, limit: int, core: CountingCore
) -> FrameCollapse:
    """Decide which agents get their frame. The `doubtful` (n,) get none; `limit` is in Q(2, f)."""
    held, firm = links.mark_largest_part(winner.kept), mark_firm(links, winner.kept, doubtful)
    entropies = measure_entropies(winner.select_links(links), winner.frames, core)
    return FrameCollapse(held, firm, entropies, firm & (entropies < limit))


def mark_unheld(
    links: Links, winner: Candidate, confirmed: BoolArray, doubtful: BoolArray
) -> BoolArray:
    """Add to the `doubtful` agents (n,) of a wide mesh those that only chance may hold in place.

    A link is *loose* if no short cycle has `confirmed` it, and it is no part of a chain. False
    links are loose too. Two of them can close a long cycle, and more can if they are alike.
    """
    if winner.kept.all():
        return doubtful
    usable = winner.kept & ~doubtful[links.ends[0]] & ~doubtful[links.ends[1]]
    labels = label_cycles(links, usable)
    if (is_bridge := usable & (labels == 0)).any():  # it holds only if no other link bypasses it
        usable &= ~is_bridge | (label_cycles(links, np.ones_like(usable)) == 0)
    is_loose = ~confirmed & (np.minimum(*np.diff(links.adjacency.starts)[links.ends]) > 2)
    if np.count_nonzero(is_loose & ~winner.kept) >= MANY_PRUNED:
        loose = np.flatnonzero(is_loose & (labels > 0))
        misses = links.select(is_loose & ~winner.kept).find_misses(winner.frames)
        sample = misses[:, :: misses.shape[1] // 64 + 1]
        chords = motions.measure_chord(sample[:, None], sample[:, :, None])
        are_alike = np.count_nonzero(chords <= links.limit) - len(chords) > ALIKE * chords.size
        if not (are_alike and 2 * len(loose) < np.count_nonzero(usable)):
            _, cuts, sizes = np.unique(labels[loose], return_inverse=True, return_counts=True)
            # A lone agent has few pairs of links, so its own two seldom agree by chance.
            is_lone = sum_weights(links.ends, usable, links.agents)[links.ends[:, loose]] == 2
            loose = loose[(sizes[cuts] > 2) | ((sizes[cuts] == 2) & ~is_lone.any(axis=0))]
        usable[loose] = False
    return doubtful | ~links.mark_largest_part(usable)
