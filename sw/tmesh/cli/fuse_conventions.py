"""Recognises links of frames that a file states in another convention.

True rotations compose to the identity around each cycle. Misread ones do not, unless they commute.
A few short cycles therefore tell the convention, far faster than a fusion in each would.
"""

import contextlib
import functools
import itertools
import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import networkx as nx
import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import BoolArray
from tmesh.formats import EvidenceTable
from tmesh.fusion import Frames

_MAX_CYCLES = 256

#: The most links in all cycles together. Only a mesh without short cycles reaches that.
_MAX_STEPS = 4096


class Convention(NamedTuple):
    """A way to misread links. The default is the documented reading."""

    is_inverse: bool = False
    shift: int = 0  #: the places by which each number of (qx, qy, qz, qw) must move to the right

    def describe(self) -> str:
        """State the convention as a clause."""
        order = "x,y,z,w" if self.shift > 0 else "w,x,y,z"
        clauses = [f"the quaternions are in the order {order}"] * bool(self.shift)
        clauses += [
            "each link is inverse and leads from source to target, as in COLMAP"
        ] * self.is_inverse
        return " and ".join(clauses)

    def map_titles(self, question: EvidenceTable) -> dict[str, str]:
        """Return the new title of each column that needs one, to read this convention."""
        old = [*question.ends, *question.titles]
        ends = question.ends[:: -1 if self.is_inverse else 1]
        new = [*ends, *question.titles[self.shift :], *question.titles[: self.shift]]
        return {title: other for title, other in zip(old, new, strict=True) if title != other}


class _Step(NamedTuple):
    rotation: Rotation
    is_backward: bool


def guess_convention(question: EvidenceTable, tolerance_degrees: float) -> Convention | None:
    """Return the convention that closes the most cycles, if it clearly beats the documented one."""
    if not question.ends or not (cycles := [*_sample_cycles(question)]):
        return None
    shifts = (0, 1, -1) if len(question.titles) == 4 else (0,)
    closed = {
        convention: _mark_closed(cycles, convention, tolerance_degrees)
        for convention in itertools.starmap(Convention, itertools.product((False, True), shifts))
    }
    best, usual = max(closed, key=lambda each: closed[each].sum()), closed[Convention()]
    gained, lost = (closed[best] & ~usual).sum(), (usual & ~closed[best]).sum()
    return best if gained > 2 * lost + 2 else None


def _sample_cycles(question: EvidenceTable) -> Iterator[list[_Step]]:
    """Yield the shortest cycle through each of some random links."""
    steps = {
        (agent, neighbour): _Step(rotation, False)
        for agent, frames in enumerate(question.evidence)
        if isinstance(frames, Frames)
        for neighbour, rotation in frames.links.items()
    }
    graph, left = nx.Graph(list(steps)), _MAX_STEPS
    links = list(graph.edges)
    for index in np.random.default_rng(0).permutation(len(links))[:_MAX_CYCLES]:
        first, last = links[index]
        graph.remove_edge(first, last)
        with contextlib.suppress(nx.NetworkXNoPath):
            ends = [*itertools.pairwise([*nx.shortest_path(graph, first, last), first])]
            yield [steps.get((i, j)) or _Step(steps[j, i].rotation, True) for i, j in ends]
            if (left := left - len(ends)) < 0:
                return
        graph.add_edge(first, last)


def _mark_closed(
    cycles: Sequence[Sequence[_Step]], convention: Convention, tolerance_degrees: float
) -> BoolArray:
    lengths = np.array([len(cycle) for cycle in cycles])
    steps = [*itertools.chain(*cycles)]
    quaternions = np.roll([step.rotation.as_quat() for step in steps], convention.shift, axis=1)
    quaternions[[step.is_backward != convention.is_inverse for step in steps], 3] *= -1
    matrices = np.split(Rotation.from_quat(quaternions).as_matrix(), np.cumsum(lengths)[:-1])
    traces = np.array([functools.reduce(np.matmul, cycle).trace() for cycle in matrices])
    # Each link may add half the tolerance, and their errors are independent.
    limits = np.minimum(math.radians(tolerance_degrees) / 2 * np.sqrt(lengths), math.pi / 2)
    return np.asarray(traces >= 1 + 2 * np.cos(limits))
