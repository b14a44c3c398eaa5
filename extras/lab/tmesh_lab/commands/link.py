"""`tmesh check link`: the link to a board, over a wire that corrupts bytes."""

from typing import Annotated

import typer

from tmesh.cli.options import Seed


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
