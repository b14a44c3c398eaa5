"""Graph searches with a fixed rule for every tie.

Fusion depends on these searches, and all agents must get the same bits to vote on. No graph library
is used, because it could break ties differently in its next release.
"""

from collections.abc import Iterator

import numpy as np

from tmesh.core.numeric import IntArray


class Graph:
    """An undirected graph whose vertices are the agents 0 to `size` − 1.

    `pairs` (m, 2) lists the m links. Each row has two agent numbers, the smaller one first.
    """

    def __init__(self, size: int, pairs: IntArray) -> None:
        self._pairs: list[list[int]] = pairs.tolist()
        #: For each agent, the number of the link to each neighbour.
        self.neighbours: list[dict[int, int]] = [{} for _ in range(size)]
        for link, (low, high) in enumerate(self._pairs):
            self.neighbours[low][high] = self.neighbours[high][low] = link

    def walk_layers(self, start: int) -> Iterator[set[int]]:
        """Yield the agents at 0, 1, 2, … links from `start`."""
        seen, layer = {start}, {start}
        while layer:
            yield layer
            layer = set().union(*(self.neighbours[agent] for agent in layer)) - seen
            seen |= layer

    def find_largest_part(self) -> list[int]:
        """List the agents of the largest connected component, in ascending order.

        Among components of equal size, the one with the lowest agent number is chosen.
        """
        seen, largest = set[int](), set[int]()
        for start in range(len(self.neighbours)):
            if start not in seen:
                part = set().union(*self.walk_layers(start))
                seen |= part
                largest = max(largest, part, key=len)
        return sorted(largest)

    def estimate_diameter(self, start: int) -> int:
        """Estimate the diameter of the component of `start` by two breadth-first searches.

        The second search begins at the agent farthest from `start`; the smallest agent number wins
        a tie. The result is at least half the diameter, and exact for trees and rings.
        """
        *_, farthest = self.walk_layers(start)
        return len(list(self.walk_layers(min(farthest)))) - 1

    def colour_links(self) -> IntArray:
        """Colour the links greedily, so that no two links of one agent have the same colour.

        Returns the number of each link's colour.
        """
        bitmasks = [0] * len(self.neighbours)
        colours = []
        for low, high in self._pairs:
            taken = bitmasks[low] | bitmasks[high]
            lowest_free = ~taken & (taken + 1)
            bitmasks[low] |= lowest_free
            bitmasks[high] |= lowest_free
            colours.append(lowest_free.bit_length() - 1)
        return np.array(colours, dtype=np.int64)
