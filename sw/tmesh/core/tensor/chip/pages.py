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


def repeat_pages(groups: IntArray, repeats: int, states: int, most: int) -> Iterator[Page]:
    """Yield the pages that step along `groups` (m, k), `repeats` times over.

    A page names at most so many `states`, and has at most `most` groups.
    """
    cuts = list(_cut_rows(groups, states, most))
    passes, repeats = (1, repeats) if len(cuts) == 1 else (repeats, 1)
    pages = [Page(rows, *np.unique(groups[rows], return_inverse=True), repeats) for rows in cuts]
    return itertools.chain.from_iterable(itertools.repeat(pages, passes))


def _cut_rows(groups: IntArray, states: int, most: int) -> Iterator[slice]:
    start, members = 0, set[int]()
    for row, group in enumerate(groups.tolist()):
        members.update(group)
        if len(members) > states or row - start == most:
            yield slice(start, row)
            start, members = row, set(group)
    yield slice(start, len(groups))
