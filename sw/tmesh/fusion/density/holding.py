"""Which agents of a wide mesh are held in place by more than chance, or a liar's word?

Among thousands of false links, a few always agree, so a closed cycle alone proves too little.
"""

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.weights import sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import label_cycles
from tmesh.fusion.sheaf.links import Links

#: From so many false links on, two of them may well close a long cycle by chance.
MANY_FALSE = 8

#: False links are *alike* if this share of their pairs agree, as in a plane or among colluders.
ALIKE = 0.025

#: If they are alike, an agent is a *suspect* from so many of its own on.
SUSPECT = 2

#: The two links of a lone agent must fit within this multiple of the median squared miss.
_SNUG = 8


def mark_held(
    links: Links, winner: FrameEstimate, confirmed: BoolArray, doubtful: BoolArray
) -> BoolArray:
    """Mark the largest part (n,) that reliable links hold together, without the `doubtful` agents.

    A link is *loose* if no short cycle has `confirmed` it, and it is no part of a chain.
    """
    if winner.kept.all():
        return ~doubtful
    usable = winner.kept & ~doubtful[links.ends].any(axis=0)
    labels = label_cycles(links, usable)
    if (is_bridge := usable & (labels == 0)).any():  # it holds only if no other link bypasses it
        usable &= ~is_bridge | (label_cycles(links, np.ones_like(usable)) == 0)
    if len(false := links.select(winner.residuals > 4 * links.limit)) < MANY_FALSE:
        return links.mark_largest_part(usable) & ~doubtful

    is_branching = np.diff(links.adjacency.starts) > 2
    is_loose = ~confirmed & is_branching[links.ends].all(axis=0) & (labels > 0)
    # Loose links hold nothing if they cut the mesh in pairs, except for the two of a lone agent.
    is_snug = is_loose & (
        winner.residuals <= _SNUG * np.median(winner.residuals) + links.limit / 4096
    )
    counts = [sum_weights(links.ends, marked, links.agents) for marked in (usable, is_snug)]
    is_lone = ((counts[0] == 2) & (counts[1] == 2))[links.ends[:, is_loose]].any(axis=0)
    _, cuts, sizes = np.unique(labels[is_loose], return_inverse=True, return_counts=True)
    usable[is_loose] = sizes[cuts] <= 1 + is_lone
    if not _are_alike(false, winner):
        return links.mark_largest_part(usable) & ~doubtful

    # Any number of such links can agree. Suspects and loose links then hold no agent but their own.
    charges = np.bincount(false.ends.ravel(), minlength=links.agents)[false.ends]
    is_suspect = np.zeros_like(doubtful)
    is_suspect[false.ends[charges >= np.maximum(charges[::-1], SUSPECT)]] = True
    reliable = usable & ~is_suspect[links.ends].any(axis=0)
    if 2 * np.count_nonzero(is_loose) < np.count_nonzero(usable):  # strangers have only loose links
        reliable &= ~is_loose
    trunk = links.mark_largest_part(reliable)
    ties = np.bincount(links.ends[trunk[links.ends[::-1]] & usable], minlength=links.agents)
    return (trunk | (ties > 1)) & ~doubtful


def _are_alike(false: Links, winner: FrameEstimate) -> bool:
    sample = false.find_residuals(winner.frames)[:, :: len(false) // 128 + 1]
    chords = motions.measure_chord(sample[:, None], sample[:, :, None])
    return bool(np.count_nonzero(chords <= false.limit) - len(chords) > ALIKE * chords.size)
