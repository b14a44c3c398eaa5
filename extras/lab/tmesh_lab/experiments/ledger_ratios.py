"""Compares the ledger's nodes with those of an earlier release, in the same run."""

import contextlib
import statistics
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.ledger_bench import LedgerBench, open_bench
from tmesh_lab.experiments.ledger_cases import (
    MAX_FETCHED_BLOCKS,
    CallGroup,
    JoinGroup,
    list_disk_groups,
    list_join_groups,
    list_timed_groups,
    select_names,
)


class LedgerFigure(NamedTuple):
    """A row of the comparison: the `column` of a `case`, multiplied by `scale`."""

    case: str
    column: str
    scale: float = 1.0
    #: False if the case needs a call that release 0.13.0 lacks.
    has_baseline: bool = True


_TIMES = {
    "a node's start, s": LedgerFigure("a lone payment", "start, s"),
    "a node's memory, MB": LedgerFigure("a lone payment", "memory, MB"),
    "a lone payment, CPU, ms": LedgerFigure("a lone payment", "CPU, µs", 1e-3),
    "a lone payment, median, ms": LedgerFigure("a lone payment", "median, ms"),
    "the command `tmesh ledger pay`, ms": LedgerFigure("the command", "median, ms"),
    "a payment in a full block, CPU, µs": LedgerFigure("full blocks", "CPU, µs"),
    "a lone payment, one member withholds, median, ms": LedgerFigure(
        "a lone payment, one member withholds", "median, ms"
    ),
    "the first payment after a death, ms": LedgerFigure(
        "the first payment after a death", "median, ms"
    ),
    "the first payment long after a death, ms": LedgerFigure(
        "the first payment long after a death", "median, ms"
    ),
    "a payment through `pay` in a full block, CPU, µs": LedgerFigure(
        "full blocks through `pay`", "CPU, µs"
    ),
    "a payee among 15, CPU, checks": LedgerFigure("a payee among 15", "CPU, checks"),
    "a payee among 15 through `pay_many`, CPU, checks": LedgerFigure(
        "a payee among 15 through `pay_many`", "CPU, checks", has_baseline=False
    ),
}


def compare_releases(
    baseline: Path, blocks: int, only: Sequence[str] = (), rounds: int = 3
) -> Iterator[Row]:
    """Yield the figures of the nodes of a `baseline` checkout, our own, and their ratios.

    Both swarms take turns, since a shared core's speed drifts. A time is the median of `rounds`.
    Only the newcomer's backup has all `blocks`, since each release must write the other histories.
    """
    if not (baseline / "sw" / "tmesh").is_dir():
        raise InvalidInput(f"baseline: {baseline} is no checkout of T-MESH")
    disks = list(list_disk_groups(min(blocks, MAX_FETCHED_BLOCKS)))
    joins = list(list_join_groups(blocks))
    figures = _TIMES | dict(_name_figures(disks, joins))
    selected = select_names(figures, only)
    wanted = {name: figure for name, figure in figures.items() if name in selected}
    groups: list[CallGroup | JoinGroup] = [*list_timed_groups(0), *disks, *joins]
    with open_bench() as bench:
        for group in groups:
            if own := {name: each for name, each in wanted.items() if each.case in group.cases}:
                yield from _compare_group(bench, baseline, group, own, rounds)


def _name_figures(
    disks: Sequence[CallGroup], joins: Sequence[JoinGroup]
) -> Iterator[tuple[str, LedgerFigure]]:
    for case in (case for group in disks for case in group.cases):
        for column in ("written, kB", "kept, kB"):
            yield f"{case}, {column}", LedgerFigure(case, column)
    if joins:
        (catch_up,), (restored,) = (group.cases for group in joins)
        for column in ("CPU, s", "written, MB"):
            yield f"{catch_up}, {column}", LedgerFigure(catch_up, column)
        for column in ("restore, s", "pause, s"):
            yield f"{restored}, {column}", LedgerFigure(restored, column, has_baseline=False)


def _compare_group(
    bench: LedgerBench,
    baseline: Path,
    group: CallGroup | JoinGroup,
    figures: Mapping[str, LedgerFigure],
    rounds: int,
) -> Iterator[Row]:
    compared = {figure.case for figure in figures.values() if figure.has_baseline}
    with contextlib.ExitStack() as stack:
        measure_old = stack.enter_context(group.open(bench, baseline)) if compared else None
        measure_new = stack.enter_context(group.open(bench, None))
        for case in group.cases:
            own = {name: figure for name, figure in figures.items() if figure.case == case}
            if not own:
                continue
            old, new = [], []
            for _ in range(rounds if group.is_repeated(case) else 1):
                if measure_old and case in compared:
                    old.append(measure_old(case))
                new.append(measure_new(case))
            yield from (_compare_rows(name, figure, old, new) for name, figure in own.items())


def _compare_rows(name: str, figure: LedgerFigure, old: list[Row], new: list[Row]) -> Row:
    def find_median(rows: list[Row]) -> float:
        return figure.scale * statistics.median(float(row[figure.column]) for row in rows)

    now = find_median(new)
    row: Row = {"case": name, "baseline": "–", "this release": now, "ratio": "–"}
    if old and (before := find_median(old)):
        row |= {"baseline": before, "ratio": now / before}
    return row
