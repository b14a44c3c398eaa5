"""The interface through which a kind from another package brings its summaries and pictures."""

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from tmesh.fusion.kinds import KINDS, is_built_in
from tmesh.support.errors import NotSupported
from tmesh.support.extensions import Registry
from tmesh.support.text import format_json

if TYPE_CHECKING:
    from tmesh.cli.report.symbols import Panel
    from tmesh.formats import EvidenceTable, ReadOptions
    from tmesh.fusion import Value
    from tmesh.simulation.swarm import Answer, Scenario, SectionResult, StreamResult

#: A figure's name, its value, and its unit.
Row = tuple[str, str, str]


class KindView:
    """Shows one kind on the command line. The defaults show its JSON, and draw no panel."""

    #: Why a run has no result.
    inconclusive = "The result is inconclusive."

    def name_value(self, answer: "Answer", value: "Value") -> str:
        """Complete the sentence "All honest agents certified …" for a conclusive `value`."""
        return f"the {value.kind} {KINDS[value.kind].describe_result(value.result)}"

    def list_rows(self, result: "SectionResult", answer: "Answer") -> list[Row]:
        """Return the question's rows in the summary of a run."""
        if answer.error is None:
            return []
        return [(f"{answer.question.kind}: error", f"{answer.error:,.2f}", answer.unit)]

    def list_panels(self, result: "SectionResult", answer: "Answer") -> "list[Panel]":
        """Return a drawing function for each of the question's panels in the picture of a run."""
        return []

    def save_animation(self, result: "SectionResult", path: Path) -> None:
        """Write a GIF of a run whose first question is of this kind."""
        raise NotSupported("--picture: this kind has no animation")

    def list_stream_rows(self, result: "StreamResult") -> list[Row]:
        """Return further rows for the summary of a simulated stream."""
        return []

    def save_stream(self, result: "StreamResult", scenario: "Scenario", path: Path) -> None:
        """Draw or animate a simulated stream."""
        raise NotSupported("--picture: a stream of this kind has no picture")

    def format_result(self, plain: Any) -> str:
        """Return the line for a conclusive result, as `Kind.describe_result` has converted it."""
        return " ".join(map(format_json, plain)) if isinstance(plain, list) else format_json(plain)

    def summarise(self, plain: Any) -> str:
        """Complete "the value has …" with how far such a result can be trusted, or return ""."""
        return ""

    def vary_options(
        self, questions: "Sequence[EvidenceTable]", options: "ReadOptions"
    ) -> "Iterable[tuple[str, ReadOptions]]":
        """List options with which `tmesh fuse` might get more, each after the words to print."""
        return ()

    def count_measurements(self, evidence: Any) -> int:
        """Count the measurements in one agent's evidence, which tell how long such trials take."""
        return 0


VIEWS = Registry[KindView]("tmesh.views")


def find_view(kind: str) -> KindView | None:
    """Return the view of a kind from outside. The reports know the built-in kinds themselves."""
    return VIEWS.get(kind, KindView()) if kind and not is_built_in(kind) else None
