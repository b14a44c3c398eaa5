"""`tmesh measure speedup`: times the simulated boards beside the fastest software."""

import dataclasses
import math
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any

import typer

from tmesh.cli.options import JsonPath, Seed, check_outputs, write_json
from tmesh.support.errors import ToolError

_PARTS = ("all", "engine", "joint", "trails", "maps", "matrices")

_ROBOTS = (8, 16, 64)


def speedup(
    part: Annotated[str, typer.Option(help=f"What to measure: {', '.join(_PARTS)}.")] = "all",
    robots: Annotated[
        list[int] | None,
        typer.Option(
            min=4,
            max=64,
            help="Size of a swarm with trails; repeat it for several. Default: 8, 16 and 64.",
        ),
    ] = None,
    agents: Annotated[
        int, typer.Option(min=2, max=1024, help="Number of agents of gossip and map, and of pairs.")
    ] = 1000,
    matrices: Annotated[
        int,
        typer.Option(min=1, max=100_000, help="Number of matrices in a batch."),
    ] = 20_000,
    seed: Seed = 0,
    json_path: JsonPath = None,
    picture: Annotated[
        Path | None, typer.Option(help="Draw the tensor engine's roofline into this file.")
    ] = None,
) -> None:
    """Time the tensor engine, trails and maps, on simulated boards and in tuned software."""
    from tmesh.support import checks
    from tmesh.support.figures import check_suffix

    checks.choice("--part", part, _PARTS)
    check_outputs(json_path, picture)
    result: dict[str, Any] = {}
    if picture:
        checks.choice("--part with --picture", part, ("all", "engine"))
        check_suffix(picture)
    if part in ("all", "engine"):
        result["engine"] = _measure_engine(agents, matrices, seed, picture)
    if part in ("all", "joint"):
        result["joint"] = _measure_joint(seed)
    if part in ("all", "trails"):
        result["trails"] = _measure_trails(sorted(set(robots or _ROBOTS)), seed)
    if part in ("all", "maps"):
        result |= _measure_maps(agents, matrices, seed)
    if part in ("all", "matrices"):
        result["operations"] = _measure_operations(matrices, seed)
    write_json(json_path, result)


def _measure_engine(agents: int, matrices: int, seed: int, picture: Path | None) -> dict[str, Any]:
    from tmesh_lab.experiments import engine_speed as speed
    from tmesh_lab.experiments.board_time import ROUND_TRIP
    from tmesh_lab.experiments.roofline import draw_roofline

    times, versions = speed.compare_calls(agents, matrices, seed)
    print(f"`ecpix5-tensor`: {agents:,} pairs with a U for each, {speed.REPEATS} times over;")
    print(f"and {matrices:,} matrices. Software has one thread: {versions}.\n")
    titles = [f"{name}, ns" for name in speed.METHODS] + [
        f"{name} / board" for name in speed.RIVALS
    ]
    rows = {
        title: [
            *(row[name] for name in speed.METHODS),
            *(row[name] / row[speed.BOARD] for name in speed.RIVALS),
        ]
        for title, row in times.items()
    }
    _print_table(titles, rows)
    megahertz = speed.CONFIG.clock_hz / 1e6
    print(f"No real board ran: the chip's time is simulated cycles at {megahertz:g} MHz.")
    print("The board's time adds the host's measured time, and a simulated link of 1 Gb/s")
    print(f"with a round trip of {1e3 * ROUND_TRIP:g} ms.\n")
    if picture:
        call = speed.list_calls(agents, 1, seed)[0]
        draw_roofline(call, times[call.title], picture)
    return times


def _measure_joint(seed: int) -> dict[str, Any]:
    from tmesh_lab.experiments import joint_speed as speed

    solvers, versions = speed.compare_solvers(seed)
    print(f"Six qubits take {speed.GATES} random gates. Software has one thread: {versions}.")
    if missing := [name for name in speed.PEERS if name not in solvers]:
        print(f"The extra `quantum` adds these peers: {'; '.join(missing)}.")
    print("\n| solver | ns | ns / `model` | ns / board | error, LSB | trace distance |")
    print(f"|---|{'--:|' * 5}")
    for name, (time, entry, distance) in solvers.items():
        speeds = (time / solvers[ours].nanoseconds for ours in (speed.MODEL, speed.BOARD))
        figures = " | ".join(map(_format_figure, [time, *speeds]))
        print(f"| {name} | {figures} | {entry:.3f} | {distance:.6f} |")
    print()
    engines = speed.measure_engines(seed)
    _print_table([*(f"`{name}`, cycles" for name in speed.ENGINES), "error, LSB"], engines)
    return {"solvers": {name: row._asdict() for name, row in solvers.items()}, "engines": engines}


def _measure_trails(sizes: Sequence[int], seed: int) -> dict[str, Any]:
    from tmesh_hw.boards import BOARDS
    from tmesh_lab.experiments.trails import race, small_core

    try:
        step = small_core.estimate_step()
        note = f"is by llvm-mca, for the loops over rows at {small_core.A55.clock_hz / 1e9:g} GHz"
    except ToolError as error:
        step, note = math.nan, f"is absent: {error}"
    races = [race.race_swarm(robots, seed) for robots in sizes]
    serial, board = race.time_serial_board(sizes[0], seed), BOARDS[race.SERIAL]
    columns = [each.tabulate(step, serial if each is races[0] else math.nan) for each in races]
    print("Trails of honest robots. All of RELAX fits the boards that have a time.\n")
    rows = {title: [column[title] for column in columns] for title in columns[0]}
    _print_table([f"{robots} robots" for robots in sizes], rows)
    print("No real board ran: its figures come from counted cycles and the routed clock.")
    rates = f"{board.config.clock_hz / 1e6:g} MHz and {board.baud / 1e6:g} Mbaud"
    print(f"The ULX3S has {rates}, and leaves ALIGN and the eigenvalues to the host.")
    print("Host, link and chip are assumed never to work at the same time.")
    print(f"The estimate for a Cortex-A55 {note}.\n")
    return {
        "swarms": [dataclasses.asdict(each) for each in races],
        "cortex_a55_step": None if math.isnan(step) else step,
        "serial_fusion": None if math.isnan(serial) else serial,
    }


def _measure_maps(agents: int, matrices: int, seed: int) -> dict[str, Any]:
    from tmesh_lab.experiments.speedup import compare_methods
    from tmesh_lab.experiments.workloads import CONFIG, PAIRS

    result = compare_methods(agents, matrices, seed)
    print(f"Gossip: {agents:,} agents, {result.links:,} links and {result.steps:,} steps.")
    print(f"Registration: {result.sets:,} sets of {PAIRS} pairs. Spectra: {matrices:,} matrices.")
    print(f"Map: {agents:,} robots. Calls that the board left to the host: {result.fallbacks}.\n")
    _print_table(["gossip", "registration", "spectra", "map"], result.tabulate())
    megahertz = CONFIG.clock_hz / 1e6
    print(f"No real board ran: its time is simulated cycles at {megahertz:g} MHz and 1 Gb/s.")
    print("Other times are processor time; the host gets recorded answers on a loopback socket.")
    print("Overlapped is a second simulation, in which the host takes its measured time.")
    return dataclasses.asdict(result)


def _measure_operations(count: int, seed: int) -> list[dict[str, Any]]:
    from tmesh_lab.experiments.matrix_speed import CONFIG, compare_operations

    rows, blas = compare_operations(count, seed)
    print(f"\nMatrix operations in batches of {count:,}, on one thread with {blas}.\n")
    times = [f"{name}, ns" for name in ("`model`", "NumPy in float64", "NumPy in float32", "QuTiP")]
    titles = [*times, "speed of `model`, fastest NumPy = 1", f"cycles of `{CONFIG}`"]
    _print_table(titles, {row.title: row.tabulate() for row in rows})
    for row in rows:
        forms = "; ".join(f"{form} ({real})" for real, form in sorted(row.forms.items()))
        print(f"The fastest NumPy for {row.title}: {forms}.")
    return list(map(dataclasses.asdict, rows))


def _print_table(titles: Sequence[str], rows: Mapping[str, Iterable[float]]) -> None:
    print(f"| measure | {' | '.join(titles)} |\n|---|{'--:|' * len(titles)}")
    for title, figures in rows.items():
        print(f"| {title} | {' | '.join(map(_format_figure, figures))} |")
    print()


def _format_figure(x: float) -> str:
    digits = 0 if isinstance(x, int) else 2 if x < 10 else 1 if x < 100 else 0
    return "–" if math.isnan(x) else f"{x:,.{digits}f}"
