"""How the commands show maps and trails. Matplotlib is optional, so each method loads its part."""

import shlex
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from tmesh.cli.report.plurals import format_count
from tmesh.cli.report.views import KindView, Row
from tmesh.fusion import Sightings, Value
from tmesh_robots.cli.levels import summarise_levels

if TYPE_CHECKING:
    from tmesh.cli.report.symbols import Panel
    from tmesh.formats import EvidenceTable, ReadOptions
    from tmesh.simulation.swarm import Answer, Scenario, SectionResult, StreamResult


class _PlacesView(KindView):
    def format_result(self, plain: Mapping[str, Any]) -> str:
        places = [*plain["agents"].items(), *plain["landmarks"].items()]
        return shlex.join(
            f"{name}={','.join(f'{x:z.4f}' for x in place)}" for name, place in places
        )


class MapView(_PlacesView):
    """Shows maps."""

    inconclusive = "Too few sightings agree for a map."

    def name_value(self, answer: "Answer", value: Value) -> str:
        landmarks = format_count(len(value.result.landmarks), "landmark")
        return f"a map of {format_count(len(value.result.positions), 'agent')} and {landmarks}"

    def list_rows(self, result: "SectionResult", answer: "Answer") -> list[Row]:
        from tmesh_robots.cli.map_outcome import list_map_rows

        return list_map_rows(result, answer)

    def list_panels(self, result: "SectionResult", answer: "Answer") -> "list[Panel]":
        from tmesh_robots.cli.map_panels import list_map_panels

        return list_map_panels(result, answer)

    def vary_options(
        self, questions: "Sequence[EvidenceTable]", options: "ReadOptions"
    ) -> "Iterable[tuple[str, ReadOptions]]":
        from tmesh_robots.cli.map_advice import vary_sightings

        return vary_sightings(questions, options)

    def count_measurements(self, evidence: Sightings) -> int:
        return len(evidence.seen)


class TrailView(_PlacesView):
    """Shows trails."""

    inconclusive = "The trails fix no agent's place; the rows `no pose` say why."

    def name_value(self, answer: "Answer", value: Value) -> str:
        agents = format_count(len(answer.table.names), "agent")
        return f"the poses of {len(value.result.poses):,} of {agents}"

    def list_rows(self, result: "SectionResult", answer: "Answer") -> list[Row]:
        from tmesh_robots.cli.run_trail_summary import list_trail_rows

        return list_trail_rows(result, answer)

    def list_panels(self, result: "SectionResult", answer: "Answer") -> "list[Panel]":
        from tmesh_robots.cli.run_trail_panels import list_trail_panels

        return list_trail_panels(result, answer)

    def save_animation(self, result: "SectionResult", path: Path) -> None:
        from tmesh_robots.cli.run_animation import save_animation
        from tmesh_robots.cli.run_trail_panels import TrailScene

        save_animation(TrailScene.collect(result, result.answers[0]), path)

    def list_stream_rows(self, result: "StreamResult") -> list[Row]:
        from tmesh_robots.cli.flight_summary import list_flight_rows

        return list_flight_rows(result.logbook) if result.logbook and result.logbook.digests else []

    def save_stream(self, result: "StreamResult", scenario: "Scenario", path: Path) -> None:
        from tmesh_robots.cli.run_mission import save_mission

        save_mission(result.logbook, scenario, result.seconds, path)

    def summarise(self, plain: Mapping[str, Any]) -> str:
        return summarise_levels(plain)


MAP_VIEW = MapView()
TRAIL_VIEW = TrailView()
