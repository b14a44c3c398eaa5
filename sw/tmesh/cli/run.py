"""`tmesh run`: one swarm, from evidence to certificates."""

import contextlib
import dataclasses
import signal
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Annotated

import typer

from tmesh.cli.entry import Interrupted
from tmesh.cli.options import (
    JsonPath,
    Seed,
    check_outputs,
    console,
    notes,
    write_json,
)


def run(
    scenario: Annotated[
        Path | None, typer.Argument(help="Scenario file; default: the shipped one.")
    ] = None,
    device: Annotated[
        str | None,
        typer.Option(help="model, verilator, netlist, netlist:ice40, or serial:PATH."),
    ] = None,
    config: Annotated[str | None, typer.Option(help="Configuration of the core.")] = None,
    seed: Seed = 0,
    json_path: JsonPath = None,
    picture_path: Annotated[
        Path | None, typer.Option("--picture", help="The mesh, and the run over time (.svg, .png).")
    ] = None,
    report: Annotated[
        Path | None,
        typer.Option(help="A page with the swarm over time (.html), or a folder for index.html."),
    ] = None,
    baseline: Annotated[
        bool, typer.Option("--linear", help="Run the linear five-agent baseline instead.")
    ] = False,
) -> None:
    """Run a swarm until every honest agent holds its certificates."""
    from tmesh import swarm
    from tmesh.config import core_config
    from tmesh.devices import open_device
    from tmesh.report.table import summary
    from tmesh.report.watch import run_note, watched

    if report is not None and _is_folder(report):
        report /= "index.html"
    check_outputs(json_path, picture_path, report)
    if baseline:
        _linear(seed, json_path)
        return
    save = None
    if picture_path is not None:
        from tmesh.report import picture  # Matplotlib writes to the home folder

        picture.check_suffix(picture_path)
        save = picture.save
    chosen = swarm.Scenario.default() if scenario is None else swarm.Scenario.load(scenario)
    given = {"device": device, "config": config}
    chosen = chosen.varied(**{key: one for key, one in given.items() if one is not None})
    if chosen.faulty > chosen.declared:
        notes.print(
            f"tmesh: {chosen.faulty} Byzantine agents, but the quorum tolerates {chosen.declared}: "
            "conflicting certificates are possible"
        )
    core = core_config(chosen.config)
    with (
        open_device(chosen.device, core) as opened,
        watched("certificates", 1.0) as show,
        _stoppable() as stopped,
    ):
        start = time.monotonic()

        def progress(row: dict[str, float]) -> bool:
            show(row["decided"], run_note(row, chosen.seconds, time.monotonic() - start))
            return stopped()

        result = swarm.run(chosen, opened, seed, progress)
    try:
        write_json(json_path, result.to_dict())
        if save is not None and picture_path is not None:
            save(result, picture_path)
        if report is not None:
            from tmesh.report import page

            page.save(result, chosen, report)
    finally:  # also where the disk is full
        console.print(summary(result))
    for name, path in (("picture", picture_path), ("page", report)):
        if path is not None:
            console.print(f"{name}: {path}")
    if stopped():
        raise Interrupted(f"these are the results after {result.seconds:.1f} simulated seconds")


def _is_folder(path: Path) -> bool:
    """Whether a path names a folder. A new path does so if it has no suffix."""
    return path.is_dir() if path.exists() else not path.suffix


@contextlib.contextmanager
def _stoppable() -> Iterator[Callable[[], bool]]:
    """Let Ctrl-C end the run, with its results; a second one drops them."""
    pressed = False

    def press(*_: object) -> None:
        nonlocal pressed
        pressed = True
        notes.print("stopping; press Ctrl-C again to drop the results")
        signal.signal(signal.SIGINT, before)

    before = signal.signal(signal.SIGINT, press)
    try:
        yield lambda: pressed
    finally:
        signal.signal(signal.SIGINT, before)


def _linear(seed: int, json_path: Path | None) -> None:
    from tmesh import swarm

    result = swarm.linear(seed=seed)
    write_json(json_path, dataclasses.asdict(result))
    console.print(
        f"linear baseline, {result.seeds} seeds: coherence {result.coherence_before:.3f} before, "
        f"{result.coherence_after:.3f} ± {result.coherence_error:.3f} after; "
        f"entropy {result.entropy_before:.3f} → {result.entropy_after:.3f} nat: nothing is decided"
    )
