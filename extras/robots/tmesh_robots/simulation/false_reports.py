"""Attacks on trails, in which liars alter their reports and leave the radio alone."""

import dataclasses
from collections.abc import Sequence

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.support import checks
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.messages.report import MAX_KEYFRAMES, MAX_TARGETS, TrailReport

#: With what colluders fill the free targets of their reports.
FLOODS = "private landmarks", "shared landmarks", "each other", "any robots"


def halve_odometry(report: TrailReport) -> TrailReport:
    """Return the lie of a lone drone. Its ranges stay true, so the other ends confirm them."""
    return dataclasses.replace(report, points=report.points // 2, ways=report.ways // 2)


def flood_reports(
    reports: Sequence[TrailReport], colluders: Sequence[int], flood: str, seed: int
) -> list[TrailReport]:
    """Fill the colluders' reports to their bounds, to slow the collapse. `flood` is in `FLOODS`.

    Each keeps its ranges, which the other ends confirm. Those that fail make the search retry.
    """
    flood, flooded = checks.choice("flood", flood, FLOODS), list(reports)
    rng = np.random.default_rng(checks.seed("seed", seed))
    for liar in colluders:
        robots = {"each other": colluders, "any robots": rng.permutation(len(reports)).tolist()}
        names = [f"{liar * (flood != 'shared landmarks')}-{k}" for k in range(MAX_TARGETS)]
        keys = dict.fromkeys([*reports[liar].targets, *robots.get(flood, []), *names])
        targets = [key for key in keys if key != liar][:MAX_TARGETS]
        targets.sort(key=lambda key: (isinstance(key, str), key))
        flooded[liar] = _fill_report(reports[liar], tuple(targets), rng)
    return flooded


def _fill_report(
    report: TrailReport, targets: tuple[Key, ...], rng: np.random.Generator
) -> TrailReport:
    """Range and sight all `targets` at all instants, which lie off the grid and so never merge."""
    times = np.linspace(report.times[0], report.times[-1], MAX_KEYFRAMES).astype(np.int64)
    times[1:-1] += rng.integers(100, size=MAX_KEYFRAMES - 2)

    def resample(series: IntArray) -> IntArray:
        return np.interp(times, report.times, series).astype(np.int64)

    points = np.array([*map(resample, report.points.T)]).T
    vectors = points[-1] + rng.integers(-4000, 4000, (len(targets), 1, 3)) - points
    ranges = np.linalg.norm(vectors, axis=2).astype(np.int64)
    for key, measured in zip(report.targets, report.ranges, strict=True):
        ranges[targets.index(key)] = resample(measured)
    cells, instants = np.argwhere(ranges >= 0), np.arange(MAX_KEYFRAMES)
    delays = (
        rng.choice(times, len(cells)) - times[cells[:, 1]]
    )  # they spread a link over all bodies
    return dataclasses.replace(
        report,
        times=times,
        points=points,
        antennas=0 * points,
        ways=resample(report.ways),
        turns=resample(report.turns),
        targets=targets,
        peers=frozenset(targets),
        ranges=ranges,
        sightings=np.column_stack([cells, delays, vectors.reshape(-1, 3)]),
        heights=np.column_stack([instants, points[:, 2]]),
        positions=np.column_stack([instants, points]),
    )
