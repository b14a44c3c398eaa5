"""The initiation interval and latency of hardware blocks, for data sheets and ASIC figures."""

from typing import Any, NamedTuple

from tmesh_hw import older

#: The auditor's typical workload: opinions per statement, and squarings of their mean. These are
#: the numbers of `tmesh_legacy.rounds.rules.SwarmRules`.
OPINIONS, SQUARINGS = 9, 2


class Pace(NamedTuple):
    """The timing of a hardware block, in clock cycles.

    The block can start an operation every `interval` cycles, and has its result `latency` cycles
    later. One operation consumes `operands` input transfers.
    """

    interval: float
    latency: int
    operands: int = 1


def pace(component: Any) -> Pace:
    """Return a hardware block's initiation interval and latency, in clock cycles.

    The timing of an `Auditor`, the block that rechecks an agent's update, depends on its input. Its
    figures are for a typical update, which averages `OPINIONS` opinions.
    """
    interval, latency = component.interval, component.latency
    match component:
        case _ if not callable(interval):
            return Pace(interval, latency)
        case older.Auditor():
            every = interval(SQUARINGS, OPINIONS)
            return Pace(every, OPINIONS + latency(SQUARINGS), OPINIONS + 1)
        case older.OperatorMac():
            return Pace(interval(hermitian=False), latency(hermitian=False))
        case _:
            return Pace(interval(), latency())
