"""`tmesh check sim`: the cocotb benches of all blocks."""

from typing import Annotated

import typer


def sim(
    only: Annotated[
        str, typer.Option(help="Run the benches whose name contains this, such as relax.")
    ] = "",
    present: Annotated[
        bool,
        typer.Option(
            "--present", help="Check only the tensor core: its blocks, solvers and small engine."
        ),
    ] = False,
) -> int:
    """Run the cocotb bench of every block against the integer model."""
    from tmesh_sim.benches.runner import report

    return report(only, present=present)
