"""Compares the map of a simulated swarm with the truth, and with plain least squares."""

import math
from collections.abc import Mapping

import numpy as np
from scipy.spatial.transform import RigidTransform

from tmesh.cli.report.plurals import format_count
from tmesh.core.numeric import FloatArray
from tmesh.fusion import Map
from tmesh.simulation.swarm.result import Answer, SectionResult
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.simulation.site import PAD, Site, select_placed

#: The positions of agents and landmarks, by number or name.
Places = Mapping[Key, FloatArray]


def align_map(result: SectionResult, answer: Answer) -> RigidTransform:
    """Return the motion that lays the certified map over the truth, or the identity without one."""
    return _align(_list_places(answer.value), result, answer)


def locate_map(result: SectionResult, answer: Answer) -> Places:
    """Return the positions in the certified map, laid over the truth if that is known."""
    return _move(_list_places(answer.value), align_map(result, answer))


def locate_baseline(result: SectionResult, answer: Answer) -> Places:
    """Return the positions that plain least squares finds, laid over the truth."""
    return _move(answer.least_squares, _align(answer.least_squares, result, answer))


def measure_errors(places: Places, result: SectionResult, answer: Answer) -> FloatArray:
    """Return the errors in metres of `places`, for the honest agents that the swarm placed."""
    site: Site = answer.truth
    return site.measure_errors(_select_compared(places, result, answer))


def list_map_rows(result: SectionResult, answer: Answer) -> list[tuple[str, str, str]]:
    """Return a map's rows in the summary of a run, each as a name, a value and its unit."""
    certified, fused = answer.value, answer.fused
    if certified is None or fused is None:
        return []
    placed, honest = len(select_placed(certified, result.honest)), len(result.honest)
    rows = [("placed", f"{placed:,}", f"of {format_count(honest, 'honest agent')}")]
    if len(answer.errors):
        rows.append(("error", *describe_errors(answer.errors)))
        if PAD in certified.landmarks:
            error = math.dist(locate_map(result, answer)[PAD], answer.truth.landmarks[PAD])
            support = format_count(certified.support[PAD], "agent")
            rows.append(("landing pad", f"{error:,.2f}", f"m from the truth, sighted by {support}"))
        if answer.least_squares:
            errors = measure_errors(answer.least_squares, result, answer)
            rows.append(("plain least squares", *describe_errors(errors)))
    sightings = sum(len(report.seen) for report in answer.witnessed.values())
    contested = "; the map is contested" if fused.contested else ""
    return [
        *rows,
        ("suspects", *describe_suspects(result, certified)),
        (
            "pruned",
            f"{len(fused.pruned):,}",
            f"of {format_count(sightings, 'sighting')}{contested}",
        ),
    ]


def _list_places(certified: Map) -> Places:
    return dict([*certified.positions.items(), *certified.landmarks.items()])


def describe_suspects(result: SectionResult, certified: Map) -> tuple[str, str]:
    """Return the value and the unit of the summary's row of suspects."""
    count, liars = len(certified.suspects), result.byzantine[list(certified.suspects)].sum()
    return f"{count:,}", f"named by the map: {liars:,} Byzantine and {count - liars:,} honest"


def describe_errors(errors: FloatArray) -> tuple[str, str]:
    """Return the value and the unit of a summary's row of errors in metres."""
    rms = math.sqrt(np.mean(errors**2))
    return f"{rms:,.2f}", f"m from the truth (rms), at most {errors.max():,.2f}"


def _select_compared(
    places: Places, result: SectionResult, answer: Answer
) -> dict[int, FloatArray]:
    placed = select_placed(answer.value, result.honest)
    return {agent: places[agent] for agent in placed if agent in places}


def _align(places: Places, result: SectionResult, answer: Answer) -> RigidTransform:
    site: Site | None = answer.truth
    if site is None:
        return RigidTransform.identity()
    compared = _select_compared(places, result, answer)
    return site.align(compared if len(compared) > 2 else places)  # two points fix no rotation


def _move(places: Places, motion: RigidTransform) -> Places:
    return dict(zip(places, motion.apply([*places.values()]), strict=True))
