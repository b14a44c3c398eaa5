"""The sweep unit, which runs gossip along a stored list of mesh links.

A gossip step applies a unitary to two qubit states, one from each end of a link, and takes four
cycles. A sweep is one pass over all links. `SweepUnit` holds the memories and executes commands,
and `SweepSequencer` decides when each link's step may start.

The other blocks form one pipeline that never stalls. They build the unitary and the joint state of
the two qubits, apply the unitary to that state, and normalise the two new states:

    ScaledExchange ───┐
    KroneckerColumns ─┴─▶ TracedMac ──▶ TangentNormalise
"""

from .unit import SweepUnit

__all__ = ["SweepUnit"]
