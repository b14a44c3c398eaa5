"""The table of ablations: what goes wrong without each step and rule of the method."""

import dataclasses
import math
from collections.abc import Iterator, Sequence
from typing import Any

from tmesh.core.devices import TensorCore, open_device
from tmesh.fusion.core import CountingCore
from tmesh.fusion.kind import Testimony
from tmesh.fusion.trails.kind import TrailKind
from tmesh.fusion.trails.locating import locate_trails
from tmesh.fusion.trails.recipe import RECIPE, Recipe
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import (
    CLIMBING,
    Case,
    Plan,
    Run,
    Runs,
    Swarm,
    format_figure,
    format_share,
)

#: Each ablation's name, and its changes to the fields of `RECIPE`.
ABLATIONS: list[tuple[str, dict[str, Any]]] = [
    ("the whole method", {}),
]

#: The simulated part of the mix. The recordings whose folders are known join it.
MIX = {
    "7 honest": Swarm(7, 2),
    "16 honest": Swarm(16, 5),
    "7 biased": Swarm(7, 2, {"bias": 0.5}),
    "7 blocked": Swarm(7, 2, {"blocked": 0.2}),
    "16 blocked": Swarm(16, 3, {"blocked": 0.2}),
    "7 level": Swarm(7, 2, {"motion": "level"}),
    "7 level, one upside down": Swarm(7, 2, {"motion": "level"}, 1, CLIMBING),
    "2 of 7 scatter": Swarm(7, 2, {}, 2, "scatter"),
    "2 of 7 fold": Swarm(7, 2, {}, 2, "fold"),
    "2 of 7 shrink": Swarm(7, 2, {}, 2, "shrink"),
    "5 of 16 shift": Swarm(16, 5, {}, 5, "shift"),
    "5 of 16 invented": Swarm(16, 5, {}, 5, "invented"),
}


def measure_ablations(plan: Plan) -> Iterator[Row]:
    """Run each ablation on the same mix, and then list each part of the mix by itself.

    The summary's error is the geometric mean of the parts' errors, so that each part counts alike.
    """
    names, details = plan.select(name for name, _ in ABLATIONS), list[Row]()
    recipes = {name: dataclasses.replace(RECIPE, **changes) for name, changes in ABLATIONS}
    simulated = {part: list(swarm.draw_cases(plan.seeds)) for part, swarm in MIX.items()}
    real = {part: list(cut()) for part, cut in plan.list_recordings().items()}
    with open_device("model", TrailKind.config) as device:
        for name in names:
            runs = {
                part: Runs(_run(case, recipes[name], device) for case in cases)
                for part, cases in (simulated | real).items()
            }
            row: Row = {"method": name, **_summarise([runs[part] for part in simulated])}
            yield row | (_summarise([runs[part] for part in real], "real: ") if real else {})
            details += ({"method: part": f"{name}: {p}", **_summarise([runs[p]])} for p in runs)
    yield from details


def _run(case: Case, recipe: Recipe, device: TensorCore) -> Run:
    reports = {author: trail.to_report() for author, trail in enumerate(case.trails)}
    testimony = Testimony(reports, b"", 0, case.faults, traced=False)
    chart, _ = locate_trails(testimony, CountingCore(device), recipe=recipe)
    return Run.judge(case, chart.to_map(), chart.reasons)


def _summarise(parts: Sequence[Runs], prefix: str = "") -> Row:
    runs = Runs(run for part in parts for run in part)
    errors = [part.error for part in parts if not math.isnan(part.error)]
    error = math.prod(errors) ** (1 / len(errors)) if errors else math.nan
    return {
        f"{prefix}placed, %": format_share(runs.placed),
        f"{prefix}robots off": runs.robots_off,
        f"{prefix}error, m": format_figure(error),
    }
