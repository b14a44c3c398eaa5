"""Initiation interval and latency of blocks, for their data sheets and the ASIC measurement."""

from typing import Any, NamedTuple

from tmesh_hw.matrix import OperatorMac
from tmesh_hw.rounds import Auditor

#: The auditor's typical workload: opinions per statement, and squarings of their mean. These are
#: the numbers of `tmesh.genesis.SwarmRules`.
OPINIONS, SQUARINGS = 9, 2


class Pace(NamedTuple):
    """A block begins an operation every `interval` cycles, and `latency` cycles later it has the
    result. `operands` counts the transactions that an operation needs."""

    interval: float
    latency: int
    operands: int = 1


def pace(component: Any) -> Pace:
    """Return a block's initiation interval and latency.

    For an `Auditor`, one operation is the check of a statement that cites `OPINIONS` opinions.
    """
    interval, latency = component.interval, component.latency
    match component:
        case Auditor():
            every = interval(SQUARINGS, OPINIONS)
            return Pace(every, OPINIONS + latency(SQUARINGS), OPINIONS + 1)
        case OperatorMac():
            return Pace(interval(hermitian=False), latency(hermitian=False))
        case _ if callable(interval):
            return Pace(interval(), latency())
        case _:
            return Pace(interval, latency)
