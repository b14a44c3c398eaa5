"""What `tmesh run` shows of a round of teams."""

import textwrap
from collections.abc import Iterator, Mapping
from pathlib import Path

from tmesh.cli.report.glued_summary import describe_parts, list_omissions
from tmesh.cli.report.host_work import describe_searches
from tmesh.cli.report.plurals import format_count, join_words
from tmesh.cli.report.run_summary import format_table
from tmesh.cli.report.views import Row
from tmesh.consensus.teams.cover import describe_cover
from tmesh.simulation.swarm import Scenario
from tmesh.simulation.teams.result import GluedView, TeamResult
from tmesh.support.text import escape_controls

_COLUMNS = 80

#: The terminal shows this many weak spots of the cover. The JSON file has all.
_MAX_WEAKNESSES = 3


class TeamReport:
    """Implements `RunReport`. Matplotlib is optional, so it is loaded when a method draws."""

    def describe_stage(self, row: Mapping[str, float]) -> str:
        return f"{row['certified']:.0%} certified within teams"

    def print_summary(self, result: TeamResult) -> None:
        notes = _fill_lines(f"note: {note}" for note in _list_notes(result))
        blocks = format_table(_list_rows(result)), notes, _fill_lines(_tell_round(result))
        print("\n\n".join(filter(None, blocks)))

    def save_picture(self, result: TeamResult, path: Path) -> None:
        from tmesh.cli.report import run_team_picture

        if path.suffix.lower() == ".gif":
            run_team_picture.save_animation(result, path)
        else:
            run_team_picture.save_picture(result, path)

    def save_page(self, result: TeamResult, scenario: Scenario, path: Path) -> None:
        from tmesh.cli.report.run_page import save_plain_page
        from tmesh.cli.report.run_team_picture import list_panels

        sentences = [*_tell_round(result), *(f"Note: {note}." for note in _list_notes(result))]
        content = sentences, list_panels(result), _list_rows(result)
        save_plain_page(*content, scenario, result.seed, path)


def _fill_lines(lines: Iterator[str]) -> str:
    return "\n".join(textwrap.fill(escape_controls(line), _COLUMNS) for line in lines)


def _tell_round(result: TeamResult) -> Iterator[str]:
    """Describe the round in sentences."""
    agents = format_count(len(result.positions), "agent")
    liars = f" {len(result.liars):,} of the agents lied." * bool(result.liars)
    yield f"{agents} formed {describe_cover(result.genesis.teams)}.{liars}"
    if result.captured:
        yield f"An attacker captured {join_words(result.captured)}."
    honest = len(result.honest)
    *healings, end = result.views
    for time in healings:
        yield (
            f"While the swarm was split, until {time:g} s, {result.count_framed(time):,} of "
            f"{honest:,} honest agents got a certified frame. {_tell_views(result.views[time])}"
        ).strip()
    parts = describe_parts(result.glued)
    if result.decided < 1:
        yield f"The run ended after {end:,.1f} s, before the honest agents had all certificates."
        yield f"The certificates so far glue into {parts}."
    elif result.views[end]:
        yield f"After {end:,.1f} s, all honest agents had glued the same frames: {parts}."
    else:
        yield f"After {end:,.1f} s, each honest agent held the certificates of its own teams."
        yield f"All certificates together glue into {parts}."
    if (error := result.to_dict()["error"]) is not None:
        frames = "Outside the captured teams, the frames" if result.captured else "These frames"
        yield f"{frames} are {error:.2f}° from the truth (rms), at most {result.errors.max():.2f}°."


def _tell_views(views: tuple[GluedView, ...]) -> str:
    if len(views) < 2:
        return ""
    sizes = join_words([f"{len(view.since):,}" for view in views])
    return f"Groups of {sizes} agents glued their own frames."


def _list_rows(result: TeamResult) -> list[Row]:
    total = sum(result.operations.values())
    on_host = sum(result.host_operations.values())
    fallback = f", and {on_host:,} on its host" if on_host else ""
    rows = [
        ("glued teams", f"{len(result.glued.sections):,}", f"of {len(result.genesis.teams):,}"),
        ("glued digest", result.glued.digest.hex()[:16], "(its first digits)"),
        ("received", f"{result.received / 1e3:,.0f}", "kB for each agent"),
        ("operations", f"{total - on_host:,}", f"on {result.device}{fallback}"),
    ]
    if result.cycles:
        rows.append(("clock cycles", f"{result.cycles:,}", "for all teams and gluings"))
    return [*rows, describe_searches(result.searches, result.fusions)]


def _list_notes(result: TeamResult) -> Iterator[str]:
    for team in result.genesis.teams:
        liars = len(result.liars.keys() & set(team.agents))
        if liars > team.deciders.faults:
            yield f"{team.prefix} has {format_count(liars, 'liar')}, more than it tolerates"
    yield from result.weaknesses[:_MAX_WEAKNESSES]
    if others := len(result.weaknesses[_MAX_WEAKNESSES:]):
        yield f"--json lists {format_count(others, 'further weak spot')} of the cover"
    yield from list_omissions(result.glued)
    if len(result.views) > 1 and result.glued.parts.max() > 0:
        yield "teams that certified during a split lack their far members until the next round"
