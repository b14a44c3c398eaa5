"""Finds the kept links that may fit by chance, or by a liar's word, and so hold no group in place.

A link is *loose* if no short cycle confirms it. Among thousands of false links, two always close a
long cycle, so two loose links prove little if they cut the mesh together. If false links often
agree, as in a plane, any number of loose links proves little. Cuts of one or two links are found by
hashing each link's cycles (Pritchard and Thurimella, 2011).
"""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import label_cycles
from tmesh.fusion.sheaf.links import Links

#: About this many outliers are compared with each other.
_SAMPLE = 128


def drop_loose_links(
    links: Links, estimate: FrameEstimate, usable: BoolArray, confirmed: BoolArray
) -> BoolArray:
    """Return the `usable` links (m,), without those that prove little against pruned ones."""
    if estimate.kept.all():
        return usable
    labels = label_cycles(links, usable)
    usable = drop_bypassed_bridges(links, usable, labels)

    is_gross = estimate.residuals > THRESHOLDS.gross_residual * links.limit
    if np.count_nonzero(is_gross) < THRESHOLDS.min_chance_outliers:
        return usable

    # A false loop closure makes two branch points, so the links of a chain are not loose.
    # Nor are those of a hub, whose cycles the sheaf check only samples.
    degrees = np.diff(links.adjacency.starts)
    is_branching = (degrees > 2) & (degrees <= THRESHOLDS.max_triangles)
    is_weak = ~confirmed & is_branching[links.ends].all(axis=0) & (labels > 0)
    is_expander = 2 * np.count_nonzero(is_weak) >= np.count_nonzero(usable)
    if is_expander or not _outliers_agree(links.select(is_gross), estimate.frames):
        _, cuts, sizes = np.unique(labels[is_weak], return_inverse=True, return_counts=True)
        is_weak[np.flatnonzero(is_weak)[sizes[cuts] == 1]] = False
    if not is_weak.any():
        return usable

    roots = links.adjacency.span_forest(usable & ~is_weak).roots
    groups = roots[links.ends]
    between = (np.bincount(roots)[groups] > 1).all(axis=0) & links.mark_cut(roots)
    holding = sum_weights(groups, between & usable, links.agents)
    opposing = sum_weights(groups, between & ~estimate.kept, links.agents)
    # One pruned link alone raises no doubt, since any one liar could state it.
    is_held = holding > THRESHOLDS.loose_links_per_outlier * (opposing - 1).clip(0)
    # A piece of a chain has too few links to meet opposition, so that of the whole mesh counts.
    if np.count_nonzero(between & ~estimate.kept) > 1:
        sizes = np.bincount(roots, minlength=links.agents)
        is_held &= sum_weights(groups, confirmed & usable, links.agents) >= sizes
    return drop_weak_links(links, usable, is_weak & ~is_held[groups].all(axis=0))


def drop_bypassed_bridges(links: Links, usable: BoolArray, labels: IntArray) -> BoolArray:
    """Return the `usable` links (m,), without the bridges that any other link bypasses.

    No cycle tells which of the two is false. The `labels` are those of `label_cycles`.
    """
    is_bridge = usable & (labels == 0)
    if not is_bridge.any():
        return usable
    return usable & (~is_bridge | (label_cycles(links, np.ones_like(usable)) == 0))


def drop_weak_links(links: Links, usable: BoolArray, weak: BoolArray) -> BoolArray:
    """Return the `usable` links (m,), without those between groups that only `weak` ones join.

    A single agent may still join a larger group by two weak links, but takes no other agent along.
    """
    roots = links.adjacency.span_forest(usable & ~weak).roots
    sizes = np.bincount(roots, minlength=links.agents)
    ends = links.ends.compress(usable & weak, axis=1)
    keys, counts = np.unique(ends * links.agents + roots[ends[::-1]], return_counts=True)
    agents, groups = np.divmod(keys[counts > 1], links.agents)
    ranks = sizes * links.agents + np.arange(links.agents)
    best = ranks[roots]
    np.maximum.at(best, agents, ranks[groups])
    return usable & ~links.mark_cut(best)


def _outliers_agree(outliers: Links, frames: FloatArray) -> bool:
    sample = outliers.find_residuals(frames)[:, :: len(outliers) // _SAMPLE + 1]
    chords = motions.measure_chord(sample[:, None], sample[:, :, None])
    agreeing = np.count_nonzero(chords <= outliers.limit) - len(chords)
    return bool(agreeing > THRESHOLDS.max_outlier_agreement * chords.size)
