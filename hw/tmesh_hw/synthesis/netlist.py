"""The result of synthesis of a component: Verilog of vendor cells."""

from amaranth.lib import wiring

from tmesh_hw import yosys
from tmesh_hw.export import to_rtlil
from tmesh_hw.vendor import Vendor

#: Split buses, whose bits may depend on each other, and shorten names. The netlist then compiles
#: several times faster.
_WRITE = (
    "opt_clean -purge",
    "splitnets",
    "rename -hide",
    "rename -enumerate -pattern n%",
    "write_verilog -noattr {out}",
)


def netlist(component: wiring.Component, vendor: Vendor) -> str:
    """Synthesise `component` into the primitive cells of `vendor`, and return that as Verilog.

    The constant `TOP` holds the name of the top module.
    """
    return yosys.run(to_rtlil(component, vendor), *vendor.passes(), *_WRITE)
