"""The baseline of trails: plain least squares over all measurements, with no check of any."""

from collections.abc import Mapping
from typing import Any

import numpy as np
from scipy import sparse

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_robots.poses.trails.messages.report import MILLI, NO_RANGE, TrailReport
from tmesh_robots.simulation.flights import Flight
from tmesh_robots.simulation.geometry import turn_about_z
from tmesh_robots.simulation.least_squares import minimise_squares

#: The unknowns of a trail: x, y and z of its newest point, its turn, and its radio's bias.
_UNKNOWNS = 5

#: The least deviation of a measurement or a bias, in metres.
_MIN_METRES = 1e-3


def fit_plainly(reports: Mapping[int, TrailReport], flight: Flight) -> dict[int, FloatArray]:
    """Return the authors' newest positions that minimise the squared residuals of `reports`.

    Each trail is one rigid body with a range bias, as in the swarm's search. The baseline gets an
    advantage: it starts at the true poses at the end of `flight`. It leaves sightings out.
    """
    authors, trails = list(reports), list(reports.values())
    if not authors:
        return {}
    owners = np.repeat(np.arange(len(trails)), [len(trail.times) for trail in trails])
    levers = np.concatenate([trail.points - trail.points[-1] for trail in trails]) / MILLI
    drifts = np.concatenate([_accumulate_drift(trail) for trail in trails])
    (first, second), ranges = _collect_ranges(reports)
    (measured, axes), coordinates, noise = _collect_coordinates(trails)
    radios = np.array([trail.sensor.metres for trail in trails])[owners[first]]
    # Both ends repeat each range, so each copy has half the weight.
    variances = [2 * (radios**2 + drifts[first] + drifts[second]), noise**2 + drifts[measured]]
    variances.append(np.array([trail.sensor.bias_metres**2 / 2 for trail in trails]))
    deviations = np.sqrt(np.concatenate(variances)).clip(_MIN_METRES)

    each = sparse.eye_array(len(trails) * _UNKNOWNS, format="csr")

    def linearise(unknowns: FloatArray) -> tuple[FloatArray, Any]:
        bodies = unknowns.reshape(-1, _UNKNOWNS)
        arms = turn_about_z(levers, bodies[owners, 3])
        points = bodies[owners, :3] + arms

        def derive(instants: IntArray, directions: FloatArray, biased: float) -> Any:
            """Return the slopes of the points at `instants` along their `directions`."""
            torques = np.cross(arms[instants], directions)[:, 2:]
            slopes = np.hstack([directions, torques, np.full_like(torques, biased)]).ravel()
            columns = (_UNKNOWNS * owners[instants, None] + np.arange(_UNKNOWNS)).ravel()
            layout = slopes, columns, _UNKNOWNS * np.arange(len(instants) + 1)
            return sparse.csr_array(layout, shape=(len(instants), len(unknowns)))

        rays = points[first] - points[second]
        lengths = np.linalg.norm(rays, axis=1).clip(_MIN_METRES)
        rays /= lengths[:, None]
        lengths += bodies[owners[first], 4] + bodies[owners[second], 4]
        misses = [lengths - ranges, points[measured, axes] - coordinates, bodies[:, 4]]
        slopes = [
            derive(first, rays, 1) + derive(second, -rays, 1),
            derive(measured, np.eye(3)[axes], 0),
            each[4::_UNKNOWNS],
        ]
        weights = sparse.diags_array(1 / deviations)
        return weights @ np.concatenate(misses), weights @ sparse.vstack(slopes)

    start = np.pad(flight.truth[authors, -1], [(0, 0), (0, 1)])
    start[:, 3] -= flight.odometry[authors, -1, 3]
    fitted = minimise_squares(start.ravel(), linearise, np.add)
    return dict(zip(authors, fitted.reshape(-1, _UNKNOWNS)[:, :3], strict=True))


def _accumulate_drift(trail: TrailReport) -> FloatArray:
    """Return the variance of each point against the newest one, in square metres."""
    ways = (trail.ways.sum() - trail.ways.cumsum()) / MILLI
    return np.asarray(trail.drift.metres**2 * ways)


def _collect_ranges(reports: Mapping[int, TrailReport]) -> tuple[IntArray, FloatArray]:
    """Return both ends (2, m) of all ranges, as indices of all trails' instants, and the metres."""
    instants = [(author, time) for author, trail in reports.items() for time in trail.times]
    indices: dict[object, int] = {instant: index for index, instant in enumerate(instants)}
    rows = [
        (indices[author, time], indices[target, time], length)
        for author, trail in reports.items()
        for target, lengths in zip(trail.targets, trail.ranges, strict=True)
        for time, length in zip(trail.times, lengths, strict=True)
        if length != NO_RANGE and (target, time) in indices
    ]
    table = np.array(rows, np.int64).reshape(-1, 3).T
    return table[:2], table[2] / MILLI


def _collect_coordinates(trails: list[TrailReport]) -> tuple[IntArray, FloatArray, FloatArray]:
    """Return instant and axis (2, m) of all heights and positions, their metres and deviations."""
    rows, start = list[tuple[float, ...]](), 0
    for trail in trails:
        sensor = trail.sensor
        rows += [(start + at, 2, height, sensor.height_metres) for at, height in trail.heights]
        for at, *position in trail.positions:
            rows += [(start + at, *entry, sensor.position_metres) for entry in enumerate(position)]
        start += len(trail.times)
    table = np.reshape(rows, (-1, 4)).T
    return table[:2].astype(np.int64), table[2] / MILLI, table[3]
