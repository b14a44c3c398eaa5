"""Cuts a list of pairs or hyperedges into pages, for an engine that cannot hold all their states.

The pages keep the order of the list, so they give the bits of the whole call. The states of a page
go to the engine and back, which makes the link to the host its limit.
"""

import itertools
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import IntArray


class Page(NamedTuple):
    """Some consecutive `rows` of a list of groups, which run `repeats` times over.

    `members` are the states that they name, and `groups` has each one's place among those.
    """

    rows: slice
    members: IntArray
    groups: IntArray
    repeats: int


def repeat_pages(
    groups: IntArray, repeats: int, max_states: int, max_groups: int
) -> Iterator[Page]:
    """Yield the pages that step along `groups` (m, k), `repeats` times over.

    A page names at most `max_states` states, and has at most `max_groups` groups.
    """
    cuts = list(_cut_rows(groups, max_states, max_groups))
    passes, repeats = (1, repeats) if len(cuts) == 1 else (repeats, 1)
    pages = [Page(rows, *np.unique(groups[rows], return_inverse=True), repeats) for rows in cuts]
    return itertools.chain.from_iterable(itertools.repeat(pages, passes))


def _cut_rows(groups: IntArray, max_states: int, max_groups: int) -> Iterator[slice]:
    start, members = 0, set[int]()
    for row, group in enumerate(groups.tolist()):
        members.update(group)
        if len(members) > max_states or row - start == max_groups:
            yield slice(start, row)
            start, members = row, set(group)
    yield slice(start, len(groups))
