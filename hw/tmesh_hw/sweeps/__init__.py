"""The sweep unit, which runs gossip along a stored list of mesh links.

A gossip step combines a qubit of each of a link's two agents, and takes four cycles. A sweep is one
pass over all links. `SweepUnit` has the memories and commands, and `SweepSequencer` decides when a
link may start. The other blocks form one pipeline that never stalls:

    ScaledExchange ───┐
    KroneckerColumns ─┴─▶ TracedMac ──▶ TangentNormalise
"""

from .unit import SweepUnit

__all__ = ["SweepUnit"]
