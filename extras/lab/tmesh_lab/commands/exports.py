"""The command `tmesh check exports`, which lints the exported Verilog.

Icarus and Verilator must give no warning. Yosys must read each design quickly, and find no
combinational path from an input to an output.
"""

from typing import Annotated

import typer


def exports(
    names: Annotated[
        list[str] | None,
        typer.Argument(
            help="Check only designs whose name contains one of these. Default: all, which takes "
            "ten minutes."
        ),
    ] = None,
) -> int:
    """Check exported Verilog with Icarus, Verilator and Yosys."""
    from tmesh_sim.exports import report

    return report(names or [""])
