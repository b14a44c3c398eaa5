"""Tells which agents could lie elsewhere, if other links than the pruned ones are false."""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.sheaf.links import Links, Poses
from tmesh.fusion.sheaf.search import hash_numbers
from tmesh.fusion.sheaf.walks import Forest


def weigh_doubt(
    links: Links, kept: BoolArray, rivals: list[Poses], faults: int
) -> tuple[bool, BoolArray]:
    """Tell whether doubt moves more than `faults` agents, and mark those that smaller doubts move.

    Doubt comes from `rivals` that explain a pruned link, and from a single kept link that stands
    against a pruned one. One liar can always raise a small doubt, so that must not spoil the value.
    """
    doubtful = np.zeros(links.agents, np.bool_)
    if kept.all():
        return False, doubtful
    pruned, inside = links.select(~kept), links.mark_largest_part(kept)
    ambiguous = _rests_on_disputed_bridge(links, kept, faults)
    for rival in rivals:
        if (gained := pruned.mark_explained(rival)).any():
            forest = links.adjacency.span_forest(
                kept & links.mark_explained(rival, along_cycles=True)
            )
            moved = np.isin(forest.roots, forest.roots[pruned.ends[:, gained]])
            moved &= inside & ~forest.mark_largest_part()
            if np.count_nonzero(moved) > faults:
                ambiguous = True
            else:
                doubtful |= moved
    if doubtful.any():
        # Small doubts can add up, or cut others off. Then they are one large doubt.
        firm = links.mark_largest_part(kept & ~doubtful[links.ends[0]] & ~doubtful[links.ends[1]])
        if np.count_nonzero(inside & ~firm) > faults:
            return True, np.zeros_like(doubtful)
    return ambiguous, doubtful


def mark_firm(links: Links, kept: BoolArray, doubtful: BoolArray | None = None) -> BoolArray:
    """Mark the largest part that `kept` links hold together, without the `doubtful` agents.

    A link holds nothing if it alone stands against a pruned link, since no cycle tells which of the
    two is false. A lone agent is no part.
    """
    forest = links.adjacency.span_forest(kept)
    usable = kept.copy() if doubtful is None else kept & ~doubtful[links.ends].any(axis=0)
    usable[forest.links[_mark_disputed_bridges(links, kept, forest)]] = False
    return links.mark_largest_part(usable) & usable.any()


def is_unconfirmed(links: Links, kept: BoolArray, doubtful: BoolArray | None = None) -> bool:
    """Tell whether doubt or disputed links cost the `kept` links' largest part half its agents."""
    if kept.all():
        return False
    held, firm = links.mark_largest_part(kept), mark_firm(links, kept, doubtful)
    return bool(2 * np.count_nonzero(firm) <= np.count_nonzero(held))


def _rests_on_disputed_bridge(links: Links, kept: BoolArray, faults: int) -> bool:
    """Tell whether one kept link alone holds over f agents, against a link that was pruned."""
    forest = links.adjacency.span_forest(kept)
    if not (disputed := _mark_disputed_bridges(links, kept, forest)).any():
        return False
    inside = forest.mark_largest_part()
    sizes = forest.sum_subtrees(inside.astype(np.int64))
    return bool((disputed & (np.minimum(sizes, np.count_nonzero(inside) - sizes) > faults)).any())


def label_cycles(links: Links, kept: BoolArray, forest: Forest | None = None) -> IntArray:
    """Hash the set of the cycles of `kept` links through each link (m,).

    A bridge gets 0, as does a pruned link. Two links with equal labels cut the mesh together.
    """
    forest = forest or links.adjacency.span_forest(kept)
    labels, is_child = _label_links(np.arange(len(links))) * kept, forest.parents >= 0
    labels[forest.links[is_child]] = 0
    labels[forest.links[is_child]] = _sum_crossings(links.ends, labels, forest)[is_child]
    return labels


def _mark_disputed_bridges(links: Links, kept: BoolArray, forest: Forest) -> BoolArray:
    """Mark the agents (n,) whose link to their parent is a bridge, which a pruned link bypasses."""
    inside, pruned = forest.mark_largest_part(), np.flatnonzero(~kept)
    pruned = pruned[inside[links.ends[:, pruned]].all(axis=0)]
    if not len(pruned):
        return np.zeros_like(inside)
    is_bypassed = _sum_crossings(links.ends[:, pruned], _label_links(pruned), forest) > 0
    return is_bypassed & (label_cycles(links, kept, forest)[forest.links] == 0)


def _sum_crossings(ends: IntArray, labels: IntArray, forest: Forest) -> IntArray:
    """Sum labels with opposite signs at both ends, so that links within a subtree cancel."""
    sums = np.zeros(len(forest.order), np.int64)
    np.add.at(sums, ends[0], labels)
    np.subtract.at(sums, ends[1], labels)
    return np.abs(forest.sum_subtrees(sums))


def _label_links(numbers: IntArray) -> IntArray:
    return (hash_numbers(numbers) >> 14).astype(np.int64) + 1
