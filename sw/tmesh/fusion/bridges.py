"""Whether any cycle has checked a set of frames.

A *bridge* is a link that lies on no cycle. A false one turns all frames behind it, unnoticed.
"""

from collections.abc import Collection, Sequence

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import label_cycles
from tmesh.fusion.sheaf.links import Links


def is_unchecked(framed: BoolArray, ends: IntArray, trusted: BoolArray | None = None) -> bool:
    """Tell whether there are no frames, or over a third lie beyond untrusted bridges.

    `framed` (n,) marks the agents with a frame, `ends` (2, m) has the kept links, and `trusted`
    (m,) marks those that need no check. The third is counted outside the largest group that no
    single untrusted link splits.
    """
    count = np.count_nonzero(framed)
    inside = framed[ends].all(axis=0)
    if not inside.any():
        return True
    ends = np.ascontiguousarray(ends[:, inside])
    links = Links.from_rotations(len(framed), ends, motions.make_identities(ends.shape[1]), 1.0)
    holds = label_cycles(links, np.ones(len(links), np.bool_)) != 0
    if trusted is not None:
        holds |= trusted[inside]
    largest = np.bincount(links.adjacency.span_forest(holds).roots[framed]).max()
    return bool(3 * (count - largest) > count)


def has_unchecked_frames(agents: Collection[int], links: Sequence[tuple[int, int]]) -> bool:
    """Apply `is_unchecked` to the `agents` with a frame, and the kept `links`."""
    ends = np.array(links, np.int64).reshape(-1, 2).T
    return is_unchecked(np.isin(np.arange(ends.max(initial=0) + 1), list(agents)), ends)
