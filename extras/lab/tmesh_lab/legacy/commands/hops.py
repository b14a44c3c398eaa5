"""`tmesh measure hops`: real nodes that reach each other only through relays."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, write_json
from tmesh.cli.outputs import check_files


def hops(
    line: Annotated[int, typer.Option(min=2, max=200, help="Number of nodes in the chain.")] = 20,
    trace: Annotated[
        Path | None,
        typer.Option(help="Also measure on the recorded radio links in this file (K7 format)."),
    ] = None,
    channel: Annotated[
        int, typer.Option(help="Number of the radio channel to read from --trace.")
    ] = 26,
    decisions: Annotated[int, typer.Option(min=1, help="Decisions on each mesh.")] = 10,
    json_path: JsonPath = None,
) -> None:
    """Measure how long real nodes take to decide when their messages must be relayed.

    The meshes are a chain of nodes, recorded radio links if --trace is given, and a swarm that
    splits in half and heals. It needs Linux and root, to create network namespaces.
    """
    import statistics

    import networkx as nx

    from tmesh_lab.legacy.experiments import hops as experiment

    check_files({"--json": json_path}, [trace])
    meshes = {"line": experiment.link_perfectly(nx.path_graph(line))}
    if trace is not None:
        meshes["trace"] = experiment.read_well_connected(trace, channel)
    print("| mesh | nodes | diameter | all final, ms, p50 | at most | right, % | kB sent |")
    print("|---|--:|--:|--:|--:|--:|--:|")
    rows = {}
    for name, delivery in meshes.items():
        rows[name] = row = experiment.measure_mesh(delivery, decisions)
        times = 1e3 * statistics.median(row["seconds"]), 1e3 * max(row["seconds"])
        figures = row["nodes"], row["diameter"], *times, 100 * row["right"], row["kb_sent"]
        print(f"| {name} | {' | '.join(f'{figure:,.0f}' for figure in figures)} |", flush=True)
    rows["split"] = split = experiment.measure_split()
    write_json(json_path, rows)
    print(f"\nSplit 3/3, provisional: {' '.join(split['provisional'])}")
    print(f"Final, {split['seconds']:.1f} s after healing: {' '.join(split['final'])}")
