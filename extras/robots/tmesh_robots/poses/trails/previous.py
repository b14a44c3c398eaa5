"""Lets `tmesh.fuse` track from the result that it gets as `previous`."""

import dataclasses
from collections.abc import Callable

from tmesh.fusion.reports import Decoded
from tmesh.fusion.section import Fused
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.trails.messages.checkpoint import decode_checkpoint, mark_private
from tmesh_robots.poses.trails.messages.report import MILLI


def resume_track(
    previous: Fused,
    reports: Decoded,
    agents: int,
    faults: int,
    collapse: Callable[[bytes | None], Fused],
) -> Fused:
    """Implement `TrackingKind.resume`."""
    if not previous.checkpoint:
        return collapse(None)
    _check_times(previous.checkpoint, reports, agents)
    if len(reports) <= faults:
        return _track_privately(collapse, frozenset(reports), previous)
    return collapse(previous.checkpoint)


def _track_privately(
    collapse: Callable[[bytes], Fused], group: frozenset[int], previous: Fused
) -> Fused:
    """Let a `group` of at most f robots follow a checkpoint of its own, as in a stream.

    They may all be lying, so the swarm's checkpoint stays as it is until more robots report.
    """
    members, own = previous._private or (frozenset(), b"")
    is_same = bool(own) and group <= members
    fused = collapse(mark_private(own if is_same else previous.checkpoint))
    private = (members if is_same else group, fused.checkpoint)
    return dataclasses.replace(fused, checkpoint=previous.checkpoint, _private=private)


def _check_times(checkpoint: bytes, reports: Decoded, agents: int) -> None:
    """Refuse a checkpoint that cannot precede `reports`."""
    trails = {i: report.reading for i, (kind, report) in reports.items() if kind.name == "trail"}
    times = decode_checkpoint(checkpoint).times
    if max(times) >= agents:
        raise InvalidInput(
            f"previous has agent {max(times)}, but the evidence has {agents} entries; "
            "give None for an absent robot"
        )
    leads = (times[i] - trail.times.item(-1) for i, trail in trails.items() if i in times)
    if (first := next(leads, 0)) > 0 and (lead := min([first, *leads])) > 0:
        raise InvalidInput(f"previous is {lead / MILLI:g} s newer than the trails")
