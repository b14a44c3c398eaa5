"""The summary rows of a simulated swarm's trails: its map beside the truth and least squares."""

from collections import Counter

from tmesh.cli.report.plurals import format_count
from tmesh.core.numeric import FloatArray
from tmesh.simulation.swarm.result import Answer, SectionResult
from tmesh_robots.cli.levels import list_level_rows
from tmesh_robots.cli.map_outcome import describe_errors, describe_suspects
from tmesh_robots.simulation.scores import measure_misses
from tmesh_robots.simulation.site import select_placed


def list_trail_rows(result: SectionResult, answer: Answer) -> list[tuple[str, str, str]]:
    """Return the rows of trails in the summary of a run, each as a name, a value and its unit."""
    certified, fused = answer.value, answer.fused
    if fused is None or fused.kind != "trail":
        return []
    placed, honest = len(select_placed(certified, result.honest)), len(result.honest)
    rows = [("placed", f"{placed:,}", f"of {format_count(honest, 'honest agent')}")]
    if len(answer.errors):
        rows.append(("error", *describe_errors(answer.errors)))
        if baseline := select_baseline(result, answer):
            errors = measure_misses(baseline, answer.truth.truth[:, -1])
            rows.append(("plain least squares", *describe_errors(errors)))
    if answer.protection:
        rows += list_level_rows(answer.protection)
    if certified is not None:
        links = format_count(len(fused.pruned) + len(fused.links), "link")
        rows.append(("suspects", *describe_suspects(result, certified)))
        rows.append(("pruned", f"{len(fused.pruned):,}", f"of {links}"))
    groups = Counter((reason, result.byzantine[agent]) for agent, reason in fused.reasons.items())
    for (reason, lies), count in sorted(groups.items()):
        rows.append(("no pose", f"{count:,}", f"{'Byzantine' if lies else 'honest'}: {reason}"))
    return rows


def select_baseline(result: SectionResult, answer: Answer) -> dict[int, FloatArray]:
    """Return the positions by plain least squares of the honest agents that the swarm placed."""
    placed, fitted = select_placed(answer.value, result.honest), answer.least_squares
    return {agent: fitted[agent] for agent in placed if agent in fitted}
