"""Routing in the tree that sums votes: each agent picks a parent from its neighbours' tallies.

Each tally states its sender's depth, which is the number of hops to the root. An agent prefers a
parent of small depth, and then keeps that parent for as long as possible. Switching is costly: the
sums of the old and the new parent may both contain the agent's votes. Such overlapping sums cannot
be added.
"""

from tmesh.consensus.genesis.genesis import AGENTS
from tmesh.consensus.sections.notes import Tally

#: An agent leaves its parent for a neighbour that is this many hops nearer. That breaks loops.
HYSTERESIS = 2

#: An agent leaves the tree after this many increases of its depth, as it is probably cut off.
MAX_DETOURS = 6


class Tree:
    """One agent's position in the spanning tree along which votes are summed towards a root.

    It tracks the agent's parent, children and depth. The tree can be replaced by one with a new
    root.

    Attributes
    ----------
    heard
        The latest tally from each neighbour, even if it belongs to an earlier or later tree.
    shunned
        The neighbours that failed to pass votes on. They are never chosen as parent again.
    """

    def __init__(self, me: int, root: int) -> None:
        self._me = me
        self.heard: dict[int, Tally] = {}
        self.shunned: set[int] = set()
        self.begin(0, root)

    def begin(self, number: int, root: int) -> None:
        """Switch to the vote tree with this `number` and `root`, without a parent."""
        self.number = number
        self._root, self._detours, self._last_depth = root, 0, 0
        self.depth: int | None = 0 if root == self._me else None
        self.parent: int | None = None

    @property
    def has_joined(self) -> bool:
        """Whether the agent has ever had a route to the root of this tree."""
        return self._root == self._me or self._last_depth > 0

    @property
    def children(self) -> dict[int, Tally]:
        """The last tally of each neighbour that has this agent as its parent in the vote tree."""
        return {
            agent: tally
            for agent, tally in self.heard.items()
            if tally.parent == self._me and tally.tree == self.number
        }

    def needs_route(self) -> bool:
        """Return whether the agent should look for a new parent in the tree that sums votes.

        It should if it has no usable parent, or if its parent is no nearer to the root than itself.
        The root never looks for a parent. Nor does an agent whose distance from the root has grown
        more than `MAX_DETOURS` times, because it is probably cut off.
        """
        if self._root == self._me or self._detours > MAX_DETOURS:
            return False
        if self.parent is None or self.depth is None:
            return True
        depth = self.find_depth(self.parent)
        return depth is None or depth >= self.depth

    def find_depth(self, agent: int) -> int | None:
        """Return the hops from the neighbour `agent` to the root of the tree that sums votes.

        Returns None if that neighbour cannot be this agent's parent, for example because it is this
        agent's child.
        """
        tally = self.heard.get(agent)
        if tally is None or tally.tree != self.number or tally.parent == self._me:
            return None
        if agent in self.shunned or (tally.depth == 0) != (agent == self._root):
            return None
        return None if tally.depth == AGENTS - 1 else tally.depth  # no tally can say one more

    def choose_parent(self) -> None:
        """Choose this agent's parent in the tree that sums votes, if it needs a new one.

        Neighbours with fewer hops to the root are preferred.
        """
        if not self.needs_route():
            return
        depths = {a: depth for a in self.heard if (depth := self.find_depth(a)) is not None}

        def rank_parent(agent: int) -> tuple[float, int, int]:
            bonus = HYSTERESIS - 0.5 if agent == self.parent else 0
            # A neighbour with many votes is a proven relay, and few relays mean few notes.
            relayed = sum(part.signers.bit_count() for part in self.heard[agent].aggregates)
            return depths[agent] - bonus, -relayed, agent

        self.parent, self.depth = min(depths, key=rank_parent, default=None), None
        if self.parent is None:
            return
        depth = max(depths[self.parent] + 1, self._last_depth)
        self._detours += 0 < self._last_depth < depth
        if self._detours > MAX_DETOURS:
            self.parent = None
        else:
            self.depth = self._last_depth = depth
