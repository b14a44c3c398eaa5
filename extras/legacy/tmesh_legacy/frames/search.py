"""Two greedy searches for agents' frames that match most rotations on the links of a mesh.

The searches fail in different ways. `grow_frames` trusts the majority of an agent's neighbours,
which colluders can outvote with invented links. `join_frames` trusts links in consistent triangles,
which a sparse mesh lacks. Both are sequential, so they run in Python and not on the core.
"""

import heapq
import math
from collections.abc import Iterable, Sequence

import numpy as np

from tmesh.core.numeric import IntArray, quaternions
from tmesh.core.numeric.quaternions import BITS, IDENTITY
from tmesh.fusion.density.cocycle import Cocycle

#: An agent weighs the proposals of this many neighbours at most. One-sided links can give it
#: thousands, and comparing them takes quadratic time.
MAX_PROPOSALS = 32

_Quaternion = Sequence[int]


class FrameSearch:
    """Greedy searches for the agents' frames, given a measured rotation on each link of a mesh.

    A search returns one unit quaternion per agent, (agents, 4). It tries to make the rotation
    between two neighbours' frames match the measurement, on as many links as possible.
    """

    def __init__(self, cocycle: Cocycle, tolerance: int) -> None:
        self._min_overlap = quaternions.to_overlap(tolerance)
        self._pairs: list[list[int]] = cocycle.pairs.tolist()
        # For each agent, the rotation from its frame into each neighbour's.
        self._outward: list[dict[int, _Quaternion]] = [{} for _ in cocycle.agents]
        for (low, high), rotation in zip(self._pairs, cocycle.rotations.tolist(), strict=True):
            self._outward[high][low] = rotation
            self._outward[low][high] = _invert(rotation)

    def grow_frames(self, root: int) -> IntArray:
        """Compute the agents' frames as quaternions (agents, 4), outwards from the agent `root`.

        An agent with a frame proposes one to each neighbour, from the rotation on their link. The
        proposals that an agent receives may disagree. The next agent to get a frame is the one
        whose largest group of agreeing proposals outnumbers the rest by the most.
        """
        proposals = [_Proposals(self._min_overlap) for _ in self._outward]
        proposals[root].add_frame(IDENTITY)
        frames: dict[int, _Quaternion] = {}
        # Entries are (−lead, time of entry, agent): equal leads are served breadth first.
        queue = [(-proposals[root].lead, 0, root)]
        while queue:
            priority, _, agent = heapq.heappop(queue)
            if agent in frames or priority != -proposals[agent].lead:
                continue
            frames[agent] = proposals[agent].pick_frame()
            for neighbour, rotation in self._outward[agent].items():
                if neighbour not in frames:
                    proposals[neighbour].add_frame(_multiply(rotation, frames[agent]))
                    heapq.heappush(queue, (-proposals[neighbour].lead, len(frames), neighbour))
        return np.array([frames[agent] for agent in sorted(frames)], dtype=np.int64)

    def join_frames(self, links: Iterable[int]) -> IntArray:
        """Compute the agents' frames as quaternions (agents, 4), by merging groups of agents.

        `links` lists link indices, the most trusted first. As in Kruskal's algorithm, each agent
        starts as its own group. When a link joins two groups, all frames of the smaller group are
        rotated to fit the larger group.
        """
        frames: list[_Quaternion] = [IDENTITY] * len(self._outward)
        groups = [[agent] for agent in range(len(frames))]

        def find_turn(moving: int, fixed: int) -> _Quaternion:
            """Return the rotation to apply to agent `moving`'s frame so that a link matches.

            The link is the one to agent `fixed`, whose frame stays as it is.
            """
            wanted = _multiply(self._outward[fixed][moving], frames[fixed])
            return _multiply(_invert(frames[moving]), wanted)

        for link in links:
            moving, fixed = sorted(self._pairs[link], key=lambda agent: len(groups[agent]))
            smaller, larger = groups[moving], groups[fixed]
            if smaller is larger:
                continue
            # One link would pass all its noise on. Average the links that agree with it.
            turns = [
                find_turn(agent, neighbour)
                for agent in smaller
                for neighbour in self._outward[agent]
                if groups[neighbour] is larger
            ]
            turn = _average_near(find_turn(moving, fixed), turns, self._min_overlap)
            for agent in smaller:
                frames[agent], groups[agent] = _normalise(_multiply(frames[agent], turn)), larger
            larger += smaller
        return np.array(frames, dtype=np.int64)


class _Proposals:
    """Candidates for one agent's frame, one from each neighbour that already has a frame."""

    def __init__(self, min_overlap: int) -> None:
        self._min_overlap = min_overlap
        self._frames: list[_Quaternion] = []
        self._support: list[int] = []  # for each frame, the frames within the tolerance of it

    @property
    def lead(self) -> int:
        """How clearly one candidate for the agent's frame wins.

        This is the number of candidates that agree with the best-supported one, minus the number
        that disagree with it.
        """
        return 2 * max(self._support) - len(self._frames)

    def add_frame(self, frame: _Quaternion) -> None:
        """Add a candidate for the agent's frame, unless there are `MAX_PROPOSALS` already."""
        if len(self._frames) == MAX_PROPOSALS:
            return
        support = 1
        for index, earlier in enumerate(self._frames):
            if abs(_dot(frame, earlier)) >= self._min_overlap:
                self._support[index] += 1
                support += 1
        self._frames.append(frame)
        self._support.append(support)

    def pick_frame(self) -> _Quaternion:
        """Estimate an agent's frame from the candidates that its neighbours proposed.

        The candidate with the most others close to it wins, and is averaged with those others.
        """
        best = self._frames[self._support.index(max(self._support))]
        return _average_near(best, self._frames, self._min_overlap)


def _average_near(
    centre: _Quaternion, rotations: list[_Quaternion], min_overlap: int
) -> _Quaternion:
    """Average the quaternions in `rotations` that are close to `centre`, which is among them.

    Close means that the absolute dot product with `centre` is at least `min_overlap`.
    """
    near = []
    for rotation in rotations:
        overlap = _dot(centre, rotation)
        # At the least tolerance, rounding can put even the centre outside.
        if abs(overlap) >= min_overlap or rotation == centre:
            near.append(rotation if overlap >= 0 else [-component for component in rotation])
    return _normalise([sum(components) for components in zip(*near, strict=True)])


def _normalise(q: _Quaternion) -> _Quaternion:
    length = math.isqrt(_dot(q, q))
    return [(component << BITS) // length for component in q]


def _dot(a: _Quaternion, b: _Quaternion) -> int:
    return a[0] * b[0] + a[1] * b[1] + a[2] * b[2] + a[3] * b[3]


def _invert(q: _Quaternion) -> _Quaternion:
    return q[0], -q[1], -q[2], -q[3]


def _multiply(a: _Quaternion, b: _Quaternion) -> _Quaternion:
    (aw, ax, ay, az), (bw, bx, by, bz) = a, b
    return (
        (aw * bw - ax * bx - ay * by - az * bz) >> BITS,
        (aw * bx + ax * bw + ay * bz - az * by) >> BITS,
        (aw * by - ax * bz + ay * bw + az * bx) >> BITS,
        (aw * bz + ax * by - ay * bx + az * bw) >> BITS,
    )
