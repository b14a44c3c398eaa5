"""`tmesh measure scale`: time and memory of simulating the protocol *rounds* without messages."""

from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json


def scale(
    agents: Annotated[
        list[int] | None, typer.Option(min=2, help="Number of agents; may be repeated.")
    ] = None,
    rounds: Annotated[int, typer.Option(min=1, help="Rounds to simulate for each swarm.")] = 50,
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Measure time and memory of the protocol rounds, in its round model, as swarms grow."""
    from tmesh_lab.legacy.experiments.scale import AGENTS, report

    check_outputs(json_path)
    write_json(json_path, report(agents or AGENTS, rounds, seed))
