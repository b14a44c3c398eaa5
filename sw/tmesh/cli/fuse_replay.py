"""Tracks the robots through a log, as a live swarm would."""

from collections.abc import Iterator, Set

from tmesh.cli.report.watch import watched
from tmesh.core.devices import Device
from tmesh.formats import TrailLog
from tmesh.fusion import Fused
from tmesh.fusion.offline import fuse
from tmesh.fusion.trails.frontend.odometry import KEPT_KEYFRAMES
from tmesh.fusion.trails.messages.report import TrailReport

#: The most keyframes between two ticks of the tracker, whatever the rate of the output.
_KEYFRAMES_PER_TICK = 5


def track_log(
    log: TrailLog, wanted: Set[float], device: Device, faults: int, title: str
) -> Iterator[tuple[float, dict[int, TrailReport], Fused]]:
    """Yield each tick's time, reports and result, and show the progress under `title`."""
    times, fused = list(plan_ticks(log, wanted)), None
    with watched(title, len(times)) as show:
        for done, (time, trails) in enumerate(zip(times, log.replay(times), strict=True), 1):
            fused = fuse(trails, faults, device, previous=fused)
            yield time, {n: trail.to_report() for n, trail in enumerate(trails) if trail}, fused
            show(done, f"{done:,} of {len(times):,}")


def plan_ticks(log: TrailLog, wanted: Set[float]) -> Iterator[float]:
    """Yield the `wanted` times, and those between them that the tracker needs.

    The first extra tick waits for a full window. A pause of all odometry gets none.
    """
    stamps = {entry.time for entry in log.entries if entry.sort == "odometry"}
    due = min(stamps) + KEPT_KEYFRAMES * log.step
    for time in sorted(stamps | wanted):
        if time in wanted or time >= due:
            yield time
            due = time + _KEYFRAMES_PER_TICK * log.step
