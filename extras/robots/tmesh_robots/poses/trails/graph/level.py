"""Tells whether a robot's own report is level, and turns such a report into a flat one."""

import dataclasses

import numpy as np

from tmesh_robots.poses.trails.graph.parameters import GraphParams
from tmesh_robots.poses.trails.messages.report import MILLI, TrailReport
from tmesh_robots.relax.commands import Z


def is_level(report: TrailReport, params: GraphParams) -> bool:
    """Tell whether a robot does not state `flat`, although its odometry and heights stay at 0.

    The odometry may have drifted by 2σ since it started, but must not climb within the report.
    """
    if report.flat:
        return False
    z, metres = report.points[:, Z] / MILLI, (report.odometer[0] + report.ways.sum()) / MILLI
    offset = np.abs(z).max() - 2 * report.drift.metres * np.sqrt(metres)
    height = np.abs(report.heights[:, 1]).max(initial=0) / MILLI
    return bool(max(np.ptp(z), offset, height) <= params.limit_metres)


def flatten_report(report: TrailReport) -> TrailReport:
    """Remove each z. The jump keeps that of the raw odometry, so that the correction fits it."""
    tables = {
        name: getattr(report, name).copy()
        for name in ("points", "antennas", "sightings", "positions")
    }
    for table in tables.values():
        table[:, -1] = 0
    x, y, z, turn = report.jump
    jump = x, y, z + report.points.item(-1, Z), turn
    return dataclasses.replace(report, flat=True, heights=report.heights[:0], jump=jump, **tables)
