"""What `tmesh run` shows of a run of *sections*."""

from collections.abc import Mapping
from pathlib import Path

from tmesh.cli.report.run_summary import format_run
from tmesh.simulation.swarm import Scenario, SectionResult


class SectionReport:
    """Implements `RunReport`. Plotting packages are optional, so each is loaded when it draws."""

    page_package = "matplotlib"

    def describe_stage(self, row: Mapping[str, float]) -> str:
        return f"{row['openings']:.0%} of the openings"

    def print_summary(self, result: SectionResult) -> None:
        print(format_run(result))

    def save_picture(self, result: SectionResult, path: Path) -> None:
        from tmesh.cli.report.run_picture import save_picture

        save_picture(result, path)

    def save_page(self, result: SectionResult, scenario: Scenario, path: Path) -> None:
        from tmesh.cli.report.run_page import save_page

        save_page(result, scenario, path)
