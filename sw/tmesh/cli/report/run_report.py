"""What `tmesh run` shows of a run."""

from collections.abc import Mapping
from pathlib import Path

from tmesh.cli.report.run_summary import format_run
from tmesh.cli.report.views import find_view
from tmesh.simulation.swarm import Question, Scenario, SectionResult


def is_animated(question: Question | None, path: Path) -> bool:
    """Tell whether a picture is an animation: a GIF of the first question's flight or stages."""
    if question is None:
        return False
    moves = question.has_motion or question.stages or question.kind == "transaction"
    return moves and path.suffix.lower() == ".gif"


class SectionReport:
    """Implements `RunReport`. Plotting packages are optional, so each is loaded when it draws."""

    def describe_stage(self, row: Mapping[str, float]) -> str:
        return f"{row['openings']:.0%} of the openings"

    def print_summary(self, result: SectionResult) -> None:
        print(format_run(result))

    def save_picture(self, result: SectionResult, path: Path) -> None:
        from tmesh.cli.report.run_picture import save_picture

        answer = result.answers[0]
        if not is_animated(answer.question, path):
            save_picture(result, path)
        elif view := find_view(answer.question.kind):
            view.save_animation(result, path)
        elif answer.question.kind == "transaction":
            from tmesh.cli.report.run_transaction_animation import save_transaction_animation

            save_transaction_animation(result, path)
        else:
            from tmesh.cli.report.run_stage_animation import save_stage_animation

            save_stage_animation(result, path)

    def save_page(self, result: SectionResult, scenario: Scenario, path: Path) -> None:
        from tmesh.cli.report.run_page import save_page

        save_page(result, scenario, path)
