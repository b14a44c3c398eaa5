"""What `tmesh run` shows of a run of *rounds*."""

from collections.abc import Mapping
from pathlib import Path

from tmesh.cli.options import console
from tmesh.simulation.swarm import Scenario
from tmesh_legacy.rounds.report.table import summary
from tmesh_legacy.rounds.swarm.result import Result


class RoundsReport:
    """Implements `RunReport`. Plotting packages are optional, so each is loaded when it draws."""

    page_package = "plotly"

    def describe_stage(self, row: Mapping[str, float]) -> str:
        phase = "voting" if row["settled"] >= 0.5 else "averaging"
        return f"{phase}, {row['generation']:.0f} excluded"

    def print_summary(self, result: Result) -> None:
        console.print(summary(result))

    def save_picture(self, result: Result, path: Path) -> None:
        from tmesh_legacy.rounds.report.picture import save

        save(result, path)

    def save_page(self, result: Result, scenario: Scenario, path: Path) -> None:
        from tmesh_legacy.rounds.report.page import save

        save(result, scenario, path)
