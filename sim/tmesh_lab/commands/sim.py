"""`tmesh check sim`: the cocotb benches of all blocks."""

from typing import Annotated

import typer


def sim(
    only: Annotated[
        str, typer.Option(help="Run the benches whose name contains this, such as relax.")
    ] = "",
) -> int:
    """Run the cocotb bench of every block against the integer model."""
    from tmesh_sim.benches.runner import report

    return report(only)
