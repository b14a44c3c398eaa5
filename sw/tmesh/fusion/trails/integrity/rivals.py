"""Decides which hypotheses remain rivals of the best one, if up to f robots may be lying."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.support.compiled import compiled


def find_doubted(
    excess: FloatArray,
    ends: IntArray,
    moved: BoolArray,
    suspects: BoolArray,
    faults: int,
    margin: float,
) -> BoolArray:
    """Mark the nodes that some hypothesis has `moved` (nodes, h), and that is their rival.

    `excess` (links, h) is each link's cost beyond that in the best hypothesis, and `ends` has its
    nodes. A hypothesis is a node's rival if its excess is within `margin` without the links of f
    other robots. These are the `suspects` (robots,) first, and then those that matter most.
    """
    order = np.argsort(ends.ravel(), kind="stable")
    starts = np.searchsorted(ends.ravel()[order], np.arange(len(moved) + 1))
    doubted = np.zeros(len(moved), np.bool_)
    links, others = order // 2, ends[:, ::-1].ravel()[order]
    excess, moved = to_plain(excess.T), to_plain(moved.T)
    _mark_doubted(excess, links, others, starts, moved, suspects, faults, margin, doubted)
    return doubted


@compiled
def _mark_doubted(
    excess: FloatArray,
    links: IntArray,
    others: IntArray,
    starts: IntArray,
    moved: BoolArray,
    suspects: BoolArray,
    faults: int,
    margin: float,
    doubted: BoolArray,
) -> None:
    """Node i has the `links` to the nodes `others`, both from ``starts[i]`` on."""
    nodes = len(doubted)
    shares, gone, chosen = np.empty(nodes), np.empty(nodes, np.bool_), np.empty(nodes, np.bool_)
    for h in range(len(excess)):
        # The first choice spares nobody. It stands for each node that it does not take.
        is_rival = False
        for spared in range(-1, nodes):
            if spared >= 0 and (doubted[spared] or not moved[h, spared]):
                continue
            if spared >= 0 and not chosen[spared]:
                doubted[spared] = is_rival
                continue
            total = 0.0
            for node in range(nodes):
                shares[node], gone[node] = 0.0, False
                for k in range(starts[node], starts[node + 1]):
                    shares[node] += excess[h, links[k]]
                total += shares[node] / 2
            least = total
            for _ in range(faults):
                worst = -1
                for robot in range(len(suspects)):
                    if gone[robot] or robot == spared:
                        continue
                    if worst < 0 or (suspects[robot], shares[robot]) > (
                        suspects[worst],
                        shares[worst],
                    ):
                        worst = robot
                if worst < 0 or least <= margin:
                    break
                total, gone[worst] = total - shares[worst], True
                least = min(least, total)
                for k in range(starts[worst], starts[worst + 1]):
                    shares[others[k]] -= excess[h, links[k]]
            if spared >= 0:
                doubted[spared] = least <= margin
            else:
                is_rival = least <= margin
                for node in range(nodes):
                    chosen[node] = gone[node]
