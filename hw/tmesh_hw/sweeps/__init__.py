"""The sweep unit, which applies a gossip step along each stored link, in four cycles a step.

`SweepUnit` has the memories and commands, and `SweepSequencer` decides when a link may start. The
other blocks form one pipeline that never stalls:

    ScaledExchange ───┐
    KroneckerColumns ─┴─▶ TracedMac ──▶ TangentNormalise
"""

from .unit import SweepUnit

__all__ = ["SweepUnit"]
