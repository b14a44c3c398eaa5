"""`tmesh protocols`: compares T-MESH with other consensus protocols in simulation."""

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from tmesh.cli.options import (
    JsonPath,
    print_file_notes,
    print_warning,
    resumable,
    warn_of_unused_settings,
    write_json,
)
from tmesh.cli.outputs import COMPARISON, check_files
from tmesh.support.errors import InvalidInput

if TYPE_CHECKING:
    from tmesh.simulation.swarm import Scenario


def protocols(
    context: typer.Context,
    scenario: Annotated[
        Path | None,
        typer.Argument(
            help="Scenario file, or the built-in scenario frames. It replaces --agents, "
            "--channel, --topology, --rounds and --adversary."
        ),
    ] = None,
    agents: Annotated[int, typer.Option(min=20, help="Number of agents.")] = 64,
    seeds: Annotated[int, typer.Option(min=1, help="Runs for each row of the table.")] = 20,
    channel: Annotated[
        str, typer.Option(help="Simulated channel, such as lan, wifi or lora.")
    ] = "wifi",
    topology: Annotated[str, typer.Option(help="Kind of mesh, such as geometric.")] = "complete",
    rounds: Annotated[
        bool, typer.Option("--rounds", help="Simulate synchronous rounds instead of a channel.")
    ] = False,
    only: Annotated[
        str, typer.Option(help="Run only the protocols whose name matches this regular expression.")
    ] = "",
    adversary: Annotated[
        str,
        typer.Option(
            help="Use only the kinds of Byzantine agents that match this regular expression."
        ),
    ] = "",
    output: Annotated[Path, typer.Option(help="CSV or Parquet file with one row per run.")] = Path(
        "build/protocols.csv"
    ),
    picture: Annotated[
        Path | None,
        typer.Option(help="Draw to this file how often each protocol chose the right outcome."),
    ] = None,
    json_path: JsonPath = Path("build/protocols.json"),
) -> None:
    """Compare T-MESH with other protocols.

    For a choice between two options, the command compares the protocols' success, time and traffic.
    The other protocols cannot fuse measurements such as directions. For those, it compares the
    error of T-MESH with that of a mean or least squares that trusts every report.

    Finished runs are kept in build/protocols.jsonl, so repeating the command resumes it.
    """
    import dataclasses

    from tmesh.formats.tidy import check_runs, write_runs
    from tmesh.simulation.network import Topology
    from tmesh.simulation.studies.cells import list_inputs
    from tmesh.simulation.swarm import Scenario
    from tmesh.simulation.swarm.limits import check_message_limits
    from tmesh_lab.experiments import protocols as report

    chosen = None if scenario is None else Scenario.find(scenario)
    if chosen is not None and chosen.payments is not None:
        raise InvalidInput("payments: the other protocols keep no ledger; use `tmesh run`")
    outputs = {"--output": output, "--json": json_path, "--picture": picture}
    inputs = [report.RUNS, scenario, *(list_inputs(chosen) if chosen else ())]
    check_files(outputs, inputs, results=COMPARISON)
    check_runs(output)
    if chosen is None:
        if rounds and channel != "wifi":
            print_warning("--channel has no effect with --rounds")
        sized = Scenario(agents=agents, topology=Topology.model_validate({"kind": topology}))
        if not rounds:
            check_message_limits(sized)
        medium = "" if rounds else channel
        compared = report.Comparison(agents, seeds, medium, topology, only, adversary)
    else:
        _refuse_options(context, "agents", "channel", "topology", "rounds", "adversary")
        check_message_limits(chosen)
        warn_of_unused_settings(chosen)
        print_file_notes(chosen.list_file_notes())
        if not report.suits_baselines(chosen):
            _refuse_options(context, "only", "picture")
            _compare_errors(chosen, seeds, output, json_path)
            return
        compared = report.Comparison.from_scenario(chosen, seeds, only)
    with resumable(report.RUNS):
        rows, runs = compared.measure()
    write_runs(output, runs)
    write_json(json_path, [dataclasses.asdict(row) for row in rows])
    if picture is not None:
        report.draw(rows, picture)
    print("\n".join(report.tables(rows)))


def _refuse_options(context: typer.Context, *names: str) -> None:
    for name in names:
        source = context.get_parameter_source(name)
        if source is not None and source.name == "COMMANDLINE":
            raise InvalidInput(f"--{name} has no effect with this scenario; leave it out")


def _compare_errors(scenario: "Scenario", seeds: int, output: Path, json_path: Path | None) -> None:
    from tmesh.cli.report.error_table import format_errors
    from tmesh.cli.report.watch import counted
    from tmesh.formats.tidy import write_runs
    from tmesh.simulation.campaigns import Store
    from tmesh_lab.experiments.protocols import RUNS
    from tmesh_lab.experiments.questions import plan_comparison

    with resumable(RUNS), Store(RUNS) as store:
        campaign = plan_comparison(scenario, seeds, store)
        with counted(len(campaign.missing)) as step:
            campaign.measure(step)
        rows = [row for run in campaign.runs for row in campaign.result(run)]
    write_runs(output, rows)
    write_json(json_path, rows)
    print("\n".join(format_errors(rows)))
