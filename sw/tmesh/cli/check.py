"""`tmesh check`: compares a board or the gateware with its model."""

from typing import Annotated

import typer

from tmesh.cli.check_board import board
from tmesh.cli.options import Seed

check = typer.Typer()
check.command()(board)


@check.command()
def sim(
    only: Annotated[
        str,
        typer.Option(
            help="Run the benches that this names, such as relax, tensor-mac or 'tensor-step f=12'."
        ),
    ] = "",
    core: Annotated[
        bool,
        typer.Option(
            "--core", help="Check only the tensor core: its blocks, solvers and small engine."
        ),
    ] = False,
) -> int:
    """Run the cocotb bench of every block against the integer model. WAVES=1 writes waveforms."""
    from tmesh_sim.benches.report import report

    return report(only, core=core)


@check.command()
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


@check.command()
def link(
    size: Annotated[
        int, typer.Option("--bytes", min=1, help="Bytes to carry each way.")
    ] = 1_000_000,
    rate: Annotated[
        float, typer.Option(min=0, max=1, help="Probability of each kind of fault, per byte.")
    ] = 1e-3,
    engine: Annotated[
        bool,
        typer.Option("--engine", help="Use an engine's commands and replies as the test data."),
    ] = False,
    frames: Annotated[
        int,
        typer.Option(
            min=0,
            help="Run another test instead: send this number of bad frames to each end of the "
            "link.",
        ),
    ] = 0,
    seed: Seed = 0,
) -> None:
    """Test the link to a board on a simulated wire that changes, loses, adds and delays bytes."""
    from tmesh_sim import bad_wire, fuzz

    if frames:
        fuzz.report(frames, seed)
    else:
        bad_wire.report(size, rate, seed, through_engine=engine)


@check.command()
def oracles() -> int:
    """Check each baseline protocol against a known figure from its theory or its paper.

    The exit status is 1 if a known figure lies outside the measured confidence interval.
    """
    from tmesh_lab.experiments.oracles import report

    return report()
