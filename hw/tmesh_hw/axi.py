"""Derives a design's clock domain and reset from the AXI signals ACLK and ARESETn."""

from amaranth import ClockDomain, Module, Signal
from amaranth.hdl import ValueLike


def add_axi_reset(m: Module, aclk: ValueLike, aresetn: ValueLike) -> Signal:
    """Add a ``sync`` domain clocked by `aclk`, and return its active-high reset.

    AXI's active-low reset `aresetn` may fall at any time. All VALID signals must then stay low
    until the first clock edge after it rises again (IHI 0022, A3.1.2). The returned reset is high
    for exactly that period, so the caller must gate every VALID and READY port with it. Logic in
    the ``sync`` domain uses it as a synchronous reset.
    """
    m.domains.axi_reset = at_once = ClockDomain(async_reset=True, local=True)
    m.domains.sync = domain = ClockDomain()
    reset = Signal(init=1, name="axi_reset")
    # A low ARESETn sets this register at once, and the first edge after its rise clears it.
    m.d.axi_reset += reset.eq(0)
    m.d.comb += [
        at_once.clk.eq(aclk),
        at_once.rst.eq(~aresetn),
        domain.clk.eq(aclk),
        domain.rst.eq(reset),
    ]
    return reset
