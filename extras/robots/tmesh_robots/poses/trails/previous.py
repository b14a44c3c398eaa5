"""Lets `tmesh.fuse` track from the result that it gets as `previous`."""

import dataclasses
from collections.abc import Callable

from tmesh.fusion.reports import Decoded
from tmesh.fusion.section import Fused
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.trails.messages.checkpoint import decode_checkpoint, mark_private
from tmesh_robots.poses.trails.messages.report import MILLI


def track_privately(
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


def check_previous(previous: object, reports: Decoded, agents: int) -> bytes | None:
    """Return the checkpoint of `previous`, if it has one. Refuse one that cannot fit `reports`."""
    if not isinstance(previous, Fused):
        raise InvalidInput(f"previous must be a result of fuse, not a {type(previous).__name__}")
    trails = {i: report.reading for i, (kind, report) in reports.items() if kind.name == "trail"}
    if reports and not trails:
        raise InvalidInput("previous: only trails can be tracked, and the evidence has none")
    if not previous.checkpoint:
        if previous.kind not in ("", "trail"):
            raise InvalidInput(f"previous must be a result of trails, not of a {previous.kind}")
        return None
    times = decode_checkpoint(previous.checkpoint).times
    if max(times) >= agents:
        raise InvalidInput(
            f"previous has agent {max(times)}, but the evidence has {agents} entries; "
            "give None for an absent robot"
        )
    leads = (times[i] - trail.times.item(-1) for i, trail in trails.items() if i in times)
    if (first := next(leads, 0)) > 0 and (lead := min([first, *leads])) > 0:
        raise InvalidInput(f"previous is {lead / MILLI:g} s newer than the trails")
    return previous.checkpoint
