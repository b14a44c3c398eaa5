"""Tells which sightings may bend a map.

A far sighting is a long lever, with which one author could bend the map within the noise of the
others. It still places its author or its target, but pulls on nobody else.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.graphs.walks import Adjacency
from tmesh.fusion.sheaf.recipe import RECIPE


def mark_shared(targets: IntArray, counted: BoolArray, authors: int) -> BoolArray:
    """Mark the `counted` sightings of an author, or of a node that another one of them names."""
    return counted & ((targets < authors) | (np.bincount(targets, counted)[targets] > 1))


def mark_near(
    ends: IntArray, ranges: FloatArray, posed: BoolArray, authors: int, faults: int
) -> BoolArray:
    """Mark the sightings that are not far beyond the (f + 1)th longest of the authors' reaches.

    In a sparse mesh, such as a pose graph, f would cut off true links. It therefore counts only up
    to the median author's number of sightings.
    """
    shared, reaches = mark_shared(ends[1], ranges >= 0, authors), np.zeros(authors)
    np.maximum.at(reaches, ends[0, shared], ranges[shared])
    middle = (authors - 1) // 2
    typical = np.sort(np.bincount(ends[0, shared], minlength=authors))[middle]
    near = ranges <= RECIPE.max_reach * np.sort(reaches)[-1 - min(faults, typical, middle)]
    if (far_poses := ~near & posed & (ends[1] < authors)).any():
        # A pose that closes no cycle bends nothing, such as one long step in a chain.
        nodes = int(ends.max()) + 1
        parts = Adjacency.from_ends(nodes, ends).span_forest(near).roots
        bridges = Adjacency.from_ends(nodes, parts[ends]).span_forest(far_poses).links
        near[bridges[bridges >= 0]] = True
    return near
