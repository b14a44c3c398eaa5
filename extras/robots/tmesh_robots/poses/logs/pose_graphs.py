"""Turns the edges of a g2o pose graph into a table of sightings."""

import math
import statistics
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from tmesh.formats.evidence.g2o import (
    TITLES,
    MeasuredEdge,
    build_table,
    measure_turn,
    prune_parallel,
    read_graph,
)
from tmesh.formats.evidence.g2o_records import (
    Edge,
)
from tmesh.formats.messages import blame_line
from tmesh.formats.tables.numbers import parse_number
from tmesh.formats.tables.table import Row, Table
from tmesh.fusion import Sensor
from tmesh_robots.poses.maps.sightings import MAX_METRES, MAX_SIGHTINGS

#: Parallel edges of a map contradict each other beyond so many standard deviations, as links do.
_DEVIATIONS = 6


def parse_pose_graph(path: Path, text: str, sensor: Sensor | None) -> tuple[Table, Sensor]:
    """Parse a g2o pose graph into a table of sightings, and return it with their sensor.

    Without a given `sensor`, the sensor has the edges' median noise, and each noisier point states
    the rest of its variance as extra noise. Each pose gets a row as an observer.
    """
    edges, notes = read_graph(path, text, MAX_SIGHTINGS)
    poses = {edge.source: edge.line for edge in edges}
    poses |= {edge.target: edge.line for edge in edges if edge.shape.rotation}
    if any(edge.target in poses for edge in edges if not edge.shape.rotation):
        notes.append("landmarks share ids with poses, so their names start with L")
        edges = [e if e.shape.rotation else e._replace(target=f"L{e.target}") for e in edges]
    measured = [
        _predict_noise(edge, sensor) if sensor else _read_noise(path, edge) for edge in edges
    ]
    groups = prune_parallel(measured, _agree_within_noise, notes)
    sightings = [each for each in map(_average, groups) if each.edge.point]
    typical = math.inf
    if sensor is None:
        typical = statistics.median(each.metres for each in measured if each.edge.point)
        angles = [each.degrees for each in measured if each.edge.quaternion]
        angle = statistics.median(angles or [Sensor.orientation_degrees])
        sensor = Sensor(typical, range_share=0, bearing_degrees=0, orientation_degrees=angle)
    is_flat = all(edge.shape.axes == 2 for edge in edges)
    titles = [*TITLES, "extra", "x", "y", "z"][: -1 if is_flat else None]
    rows = []
    for edge, metres, _ in sightings:
        numbers = [math.sqrt(max(metres**2 - typical**2, 0)), *(edge.point or ())]
        quaternion = map(repr, edge.quaternion) if edge.quaternion else [""] * 4
        rows.append(Row(edge.line, [edge.source, edge.target, *quaternion, *map(repr, numbers)]))
    rows += [Row(line, [pose, *[""] * len(titles)]) for pose, line in poses.items()]
    return build_table(path, edges[0].line, titles, rows, notes), sensor


def _agree_within_noise(a: MeasuredEdge, b: MeasuredEdge) -> bool:
    metres = math.dist(a.edge.point, b.edge.point) if a.edge.point and b.edge.point else 0
    is_near = metres <= _DEVIATIONS * math.hypot(a.metres, b.metres)
    return is_near and measure_turn(a, b) <= _DEVIATIONS * math.hypot(a.degrees, b.degrees)


def _average(group: Sequence[MeasuredEdge]) -> MeasuredEdge:
    """Merge parallel edges into one, with the inverses of their variances as weights."""
    if len(group) == 1:
        return group[0]
    edge, metres = group[0].edge, math.inf
    if points := [(each.edge.point, _weigh(each.metres)) for each in group if each.edge.point]:
        vectors, weights = zip(*points, strict=True)
        edge = edge._replace(point=_sum_weighted(vectors, [w / sum(weights) for w in weights]))
        metres = sum(weights) ** -0.5
    if turns := [(q, _weigh(each.degrees)) for each in group if (q := each.edge.quaternion)]:
        signed = [math.copysign(weight, np.dot(q, turns[0][0])) for q, weight in turns]
        total = _sum_weighted([q for q, _ in turns], signed)
        edge = edge._replace(quaternion=[x / (math.hypot(*total) or 1) for x in total])
    return MeasuredEdge(edge, metres)


def _weigh(noise: float) -> float:
    return max(noise, 1e-9) ** -2


def _sum_weighted(vectors: Sequence[Sequence[float]], weights: Sequence[float]) -> list[float]:
    axes = zip(*vectors, strict=True)
    return [sum(x * weight for x, weight in zip(axis, weights, strict=True)) for axis in axes]


def _predict_noise(edge: Edge, sensor: Sensor) -> MeasuredEdge:
    """Give an edge the greater of the sensor's noises along and across the ray."""
    distance = min(math.hypot(*edge.point or ()), 2 * MAX_METRES)
    along = sensor.metres + sensor.range_share * distance
    across = (sensor.across_metres or 0) + math.radians(sensor.bearing_degrees) * distance
    return MeasuredEdge(edge, max(along, across), sensor.orientation_degrees)


def _read_noise(path: Path, edge: Edge) -> MeasuredEdge:
    """Give an edge its mean noise along an axis and about an axis, from its information matrix."""
    axes, size = edge.shape.axes, edge.shape.size
    information, numbers = np.zeros((size, size)), [*map(parse_number, edge.information)]
    if numbers and None not in numbers:
        information[np.triu_indices(size)] = numbers

    def read_deviation(block: slice) -> float:
        eigenvalues = np.linalg.eigvalsh(information[block, block], UPLO="U")
        if not eigenvalues[0] > MAX_METRES**-2:
            cause = "the information matrix is missing, or not finite and positive definite"
            raise blame_line(path, edge.line, cause, "correct it, or state the noise with --sensor")
        return math.sqrt(np.mean(1 / eigenvalues))

    metres = read_deviation(slice(axes)) if edge.point else math.inf
    # In space, g2o states the noise of a quaternion's x, y and z, which are half angles.
    factor = 2 if edge.shape.rotation == 4 else 1
    radians = read_deviation(slice(axes, size)) * factor if edge.quaternion else math.inf
    return MeasuredEdge(edge, metres, min(math.degrees(radians), 180))
