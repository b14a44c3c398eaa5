"""`tmesh measure radio`: swarms that share one radio channel."""

import itertools
import statistics
from typing import Annotated

import typer

from tmesh.cli.options import JsonPath, check_outputs, write_json

VARIANTS = ("sections", "droppers", "single-votes", "flooded-sum")

#: Each column: its title, its key in a run's figures, a factor, and the decimals.
_COLUMNS = (
    ("decided, %", "decided", 100, 1),
    ("kB per agent", "bytes", 1e-3, 1),
    ("airtime per agent, ms", "airtime", 1e3, 0),
    ("simulated time, s", "seconds", 1, 1),
    ("processor per agent, ms", "processor", 1e3, 0),
    ("simulation, s", "simulation", 1, 0),
)


def radio(
    agents: Annotated[
        list[int] | None, typer.Option(min=4, help="Number of agents; may be repeated.")
    ] = None,
    variant: Annotated[
        list[str] | None, typer.Option(help=f"{', '.join(VARIANTS)}; may be repeated.")
    ] = None,
    kind: Annotated[
        str, typer.Option(help="Kind of question, such as choice or point.")
    ] = "choice",
    model: Annotated[str, typer.Option(help="The radio: 802.11 or 802.15.4.")] = "802.11",
    neighbours: Annotated[
        int, typer.Option(min=1, help="Mean number of neighbours per agent.")
    ] = 15,
    seeds: Annotated[
        int, typer.Option(min=1, help="Runs to average for each row of the table.")
    ] = 1,
    json_path: JsonPath = None,
) -> None:
    """Measure bytes, airtime and time of a decision on one shared radio channel.

    It simulates variants of the built-in scenario `thousand`, by default with 100 agents. It needs
    the optional packages of `tmesh[bls]`.
    """
    from tmesh.simulation.network.radio_profiles import RADIOS
    from tmesh.support import checks
    from tmesh_lab.experiments.radio import build_scenario, measure_costs, measure_run

    check_outputs(json_path)
    checks.choice("--model", model, list(RADIOS))
    variants = [checks.choice("--variant", name, VARIANTS) for name in variant or VARIANTS[:1]]
    scenarios = {
        (size, name): build_scenario(size, neighbours, model, kind, name)
        for size, name in itertools.product(agents or [100], variants)
    }
    measure_costs()
    print(f"| agents, variant | {' | '.join(title for title, *_ in _COLUMNS)} |")
    print(f"|---|{'--:|' * len(_COLUMNS)}")
    rows = []
    for (size, name), scenario in scenarios.items():
        runs = [measure_run(scenario, name, seed) for seed in range(seeds)]
        cells = (
            f"{factor * statistics.fmean(run[key] for run in runs):,.{decimals}f}"
            for _, key, factor, decimals in _COLUMNS
        )
        print(f"| {size:,}, {name} | {' | '.join(cells)} |", flush=True)
        rows.append({"agents": size, "variant": name, "runs": runs})
    write_json(json_path, {"rows": rows})
