"""Tells which agents could lie elsewhere, if other links than the pruned ones are false."""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.graphs.walks import Forest
from tmesh.fusion.sheaf.links import Links, Poses
from tmesh.fusion.sheaf.search import hash_numbers
from tmesh.support.compiled import compiled_when_hot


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
    usable = kept.copy()
    if doubtful is not None and np.count_nonzero(doubtful):
        usable &= ~doubtful[links.ends].any(axis=0)
    usable[forest.links[_mark_disputed_bridges(links, kept, forest)]] = False
    count = np.count_nonzero(usable)
    if count < np.count_nonzero(kept):
        forest = links.adjacency.span_forest(usable)
    return forest.mark_largest_part() & (count > 0)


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
    labels = _label_all_links(len(links)) * kept
    tree = forest.order, forest.parents, forest.links
    _label_tree(np.ascontiguousarray(links.ends), *tree, np.zeros(links.agents, np.int64), labels)
    return labels


@compiled_when_hot
def _label_tree(
    ends: IntArray,
    order: IntArray,
    parents: IntArray,
    parent_links: IntArray,
    sums: IntArray,
    labels: IntArray,
) -> None:
    """Give each link of the tree the label that `_sum_crossings` finds from all other links."""
    for link in parent_links:
        if link >= 0:
            labels[link] = 0
    for link in range(len(labels)):
        sums[ends[0, link]] += labels[link]
        sums[ends[1, link]] -= labels[link]
    for index in range(len(order) - 1, -1, -1):
        agent = order[index]
        if parents[agent] >= 0:
            sums[parents[agent]] += sums[agent]
            labels[parent_links[agent]] = abs(sums[agent])


def _mark_disputed_bridges(links: Links, kept: BoolArray, forest: Forest) -> BoolArray:
    """Mark the agents (n,) whose link to their parent is a bridge, which a pruned link bypasses."""
    is_bridged = (label_cycles(links, kept, forest)[forest.links] == 0) & (forest.parents >= 0)
    if not np.count_nonzero(is_bridged):
        return is_bridged
    pruned = np.flatnonzero(~kept)
    pruned = pruned[forest.mark_largest_part()[links.ends[:, pruned]].all(axis=0)]
    return is_bridged & (_sum_crossings(links.ends[:, pruned], _label_links(pruned), forest) > 0)


def _sum_crossings(ends: IntArray, labels: IntArray, forest: Forest) -> IntArray:
    """Sum labels with opposite signs at both ends, so that links within a subtree cancel."""
    sums = np.zeros(len(forest.order), np.int64)
    np.add.at(sums, ends[0], labels)
    np.subtract.at(sums, ends[1], labels)
    return np.abs(forest.sum_subtrees(sums))


def _label_all_links(count: int) -> IntArray:
    return _FIRST_LABELS[:count] if count <= len(_FIRST_LABELS) else _label_links(np.arange(count))


def _label_links(numbers: IntArray) -> IntArray:
    return (hash_numbers(numbers) >> 14).astype(np.int64) + 1


#: The labels of as many links as a team has. Hashing them takes longer than their sums.
_FIRST_LABELS = _label_links(np.arange(2048))
