"""Models of vendor cells, so that netlists can be simulated."""

from tmesh_hw.vendor import Vendor
from tmesh_sim.harness import Source


def with_models(netlist: Source, vendor: Vendor) -> Source:
    """Add simulation models of the vendor's cells to a netlist."""
    # In one file with the netlist: a module of a file precedes one of a library.
    own = vendor.cell_models()
    key = f"{vendor.name} {vendor.passes()} {netlist.key}\n{own}"
    return Source(lambda: netlist.make() + own, key, vendor.library)
