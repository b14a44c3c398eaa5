"""A node reads trails in plain Python while it loads their kernels, with the same results."""

import random

import numpy as np

from tmesh.fusion import KINDS, encode_evidence
from tmesh.fusion.encoding import Reader
from tmesh.support import compiled
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.trails.messages import report_tables, series
from tmesh_robots.simulation.flights import draw_flight


def read(report):
    """Return a report's tables, or the reason for which it is refused."""
    try:
        reading = KINDS["trail"].read_report(Reader(report[1:])).reading
    except InvalidInput as error:
        return str(error)
    names = "times", "points", "ways", "turns", "antennas", "ranges", "sightings", "heights"
    return [np.asarray(getattr(reading, name)).tolist() for name in (*names, "positions")]


def test_plain_python_reads_and_refuses_like_the_machine_code(monkeypatch):
    monkeypatch.setattr(compiled, "_defers_readers", False)
    rng = random.Random(0)
    reports = [encode_evidence(trail, i) for i, trail in enumerate(draw_flight(5, 1).to_trails())]
    for report in 60 * reports:
        damaged = bytearray(report)
        damaged[rng.randrange(1, len(report))] = rng.randrange(256)
        reports.append(bytes(damaged))
    by_machine_code = list(map(read, reports))
    monkeypatch.setattr(series, "_decode_numbers", series._decode_numbers.__wrapped__)
    monkeypatch.setattr(report_tables, "_fill_tables", report_tables._fill_tables.__wrapped__)
    assert list(map(read, reports)) == by_machine_code
    assert {type(result) for result in by_machine_code} == {str, list}
