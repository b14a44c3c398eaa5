"""`tmesh campaign`: combinations of values of a scenario."""

from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.entry import Interrupted
from tmesh.cli.options import JsonPath, Seed, check_outputs, notes, write_json


def campaign(
    study: Annotated[Path, typer.Argument(help="Campaign file: see docs/campaigns.md.")],
    output: Annotated[
        Path | None,
        typer.Option(help="Results, a line for each run: CSV or Parquet. Default: FILE.csv."),
    ] = None,
    workers: Annotated[
        str, typer.Option(help="Processes, or the address of a Dask scheduler. Default: all cores.")
    ] = "",
    picture: Annotated[Path | None, typer.Option(help="Draw a metric with its bands.")] = None,
    metric: Annotated[
        str, typer.Option(help="The metric of the picture. Default: rounds, or a question's error.")
    ] = "",
    seed: Seed = 0,
    json_path: JsonPath = None,
) -> None:
    """Simulate all combinations of some values of a scenario, with many seeds.

    FILE.jsonl keeps finished runs, so the same command continues.
    """
    import dataclasses

    from tmesh.campaigns import Store
    from tmesh.report.study import Runs, Study, check_picture
    from tmesh.report.tidy import check_runs, load_runs, write_runs
    from tmesh.report.watch import counted, peak_memory

    plan, output = Study.load(study), output or study.with_suffix(".csv")
    if picture is not None:
        from tmesh.report.bands import plot
        from tmesh.report.picture import write

        metric = metric or ("error" if plan.list_question_columns() else "rounds")
        check_picture(plan, metric, picture)
    check_outputs(picture, json_path)
    check_runs(output)
    with Store(study.with_suffix(".jsonl")) as store:
        runs = Runs(plan, store, seed)
        try:
            with counted(runs.missing, lambda: f", {runs.decided:.0%} decided") as step:
                effort = runs.measure(step, workers)
        except KeyboardInterrupt:
            left = f"missing runs: {runs.missing}; the others are in {store.path}"
            raise Interrupted(f"{left}, and the same command continues") from None
        write_runs(output, list(runs.rows()))
        size, memory = store.path.stat().st_size, peak_memory()
        costs = {"overhead_seconds": effort.overhead_seconds, "file_bytes": size}
        write_json(json_path, {**dataclasses.asdict(effort), **costs, "memory_bytes": memory})
        if picture is not None:
            write(plot(load_runs(output), metric), picture)
        print("\n".join(runs.table()))
        notes.print(
            f"{effort.runs:,} new runs in {effort.seconds:,.0f} s, with an overhead of "
            f"{1e3 * effort.overhead_seconds:,.1f} ms per run. {store.path.name} has "
            f"{size / 1e6:,.1f} MB. The largest process here had {memory / 1e6:,.0f} MB.",
            highlight=False,
            soft_wrap=True,
        )
