"""Protection levels in words, for all commands that print trails."""

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from tmesh.cli.report.plurals import format_count

if TYPE_CHECKING:
    from tmesh_robots.simulation.levels import LevelScore


def format_level(horizontal: float, vertical: float, heading: float) -> str:
    """Format the three levels of a pose, which are given in metres and radians."""
    degrees = _round_up(math.degrees(heading), 1)
    return f"{_round_up(horizontal, 2)} m, {_round_up(vertical, 2)} m, {degrees}°"


def name_threat(liars: int) -> str:
    """Say against what the levels of a map hold."""
    return f"against {format_count(liars, 'liar')}" if liars else "if no robot lies"


def summarise_levels(value: Mapping[str, Any]) -> str:
    """Describe the levels in the JSON form of a map of trails, in one phrase."""
    if not (levels := value["protection"].values()):
        return "no protection levels"
    largest = _round_up(max(level["horizontal"] for level in levels), 2)
    poses = f"{len(levels):,} of {format_count(len(value['times']), 'pose')}"
    return f"{poses} with horizontal levels up to {largest} m {name_threat(value['protected'])}"


def list_level_rows(score: "LevelScore") -> list[tuple[str, str, str]]:
    """Return the rows in the summary of a run, each as a name, a value and its unit."""
    if not score.poses:
        return []
    share = f"{100 * score.with_levels / score.poses:.1f}"
    rows = [("with levels", share, "% of the honest poses have protection levels")]
    if median := score.median:
        others = f"{median.vertical:,.2f} m vertical, {math.degrees(median.heading):.1f}° heading"
        rows.append(("median level", f"{median.horizontal:,.2f}", f"m horizontal, {others}"))
        poses = format_count(score.with_levels, "pose")
        rows.append(("broken", f"{score.broken:,}", f"of {poses} have an error beyond a level"))
    return rows


def _round_up(bound: float, digits: int) -> str:
    """Format a bound so that it stays one. The inner rounding removes the error of the product."""
    return f"{math.ceil(round(bound * 10**digits, 6)) / 10**digits:,.{digits}f}"
