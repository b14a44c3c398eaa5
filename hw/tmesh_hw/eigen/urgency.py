"""Orders the eigensolver's operations for a short latency, by list scheduling.

In the order of their recording, the rotations of eigenvectors take the ticks that the next step's
angles need. Here, the operations on the critical path choose their ticks first.
"""

import graphlib
import heapq
from collections.abc import Sequence

from tmesh_hw.eigen.operations import UnitOperation
from tmesh_hw.eigen.program import PORTS, READ

#: The ticks from a result to its first use, through a bank with an output register.
_FETCH = READ + 2


def order_by_urgency(operations: Sequence[UnitOperation], latency: int, weight: float) -> list[int]:
    """Return the indices of `operations`, each after its operands, and the most urgent first.

    The urgency is the longest path from an operation to the end, plus `weight` times the longest
    path to it. A weight of 0 thus orders by deadline, and 1 by slack. The CORDIC takes `latency`.
    """
    durations = [latency if operation.unit == "cordic" else 1 for operation in operations]
    edges = [
        (word.number, user, durations[word.number] + _FETCH + PORTS[port])
        for user, operation in enumerate(operations)
        for port, word in operation.operands.items()
        if word.is_computed
    ]
    graph = graphlib.TopologicalSorter[int](dict.fromkeys(range(len(operations)), ()))
    before = [0] * len(operations)
    for source, user, ticks in edges:
        graph.add(user, source)
        before[user] = max(before[user], before[source] + ticks)
    after = list(durations)
    for source, user, ticks in reversed(edges):
        after[source] = max(after[source], after[user] + ticks)

    graph.prepare()
    ready: list[tuple[float, int]] = []
    order = []
    while graph.is_active():
        for number in graph.get_ready():
            heapq.heappush(ready, (-after[number] - weight * before[number], number))
        order.append(heapq.heappop(ready)[1])
        graph.done(order[-1])
    return order
