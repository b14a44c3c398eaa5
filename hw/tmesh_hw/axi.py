"""The reset of AXI interfaces."""

from amaranth import ClockDomain, Module, Signal
from amaranth.hdl import ValueLike


def add_axi_reset(m: Module, aclk: ValueLike, aresetn: ValueLike) -> Signal:
    """Clock the ``sync`` domain by `aclk`, and return its reset, derived from `aresetn`.

    ARESETn may fall at any time. From then on no VALID may be high until the first clock edge after
    its rise (IHI 0022, A3.1.2). The returned reset is therefore a register: a low ARESETn sets it
    at once, and the first edge after the rise clears it. The caller gates every VALID and READY
    port with this reset. The logic behind the ports uses the same register as a synchronous reset.
    """
    m.domains.axi_reset = at_once = ClockDomain(async_reset=True, local=True)
    m.domains.sync = domain = ClockDomain()
    reset = Signal(init=1, name="axi_reset")
    m.d.axi_reset += reset.eq(0)
    m.d.comb += [
        at_once.clk.eq(aclk),
        at_once.rst.eq(~aresetn),
        domain.clk.eq(aclk),
        domain.rst.eq(reset),
    ]
    return reset
