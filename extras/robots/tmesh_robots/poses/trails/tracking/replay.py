"""Brings a checkpoint through a partition, by the keyframes that the robots report afterwards.

Each block of them is one more step of the filter and its bank. No private result enters, and most
authors of a block are honest, as in any other tick.

A tick replays if most robots are four or more blocks ahead of the checkpoint. A block counts if
most of the reporting robots have it, and more than 2f.
"""

import contextlib
from collections import defaultdict

import numpy as np

from tmesh.fusion.encoding import Reader
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.frontend.backlog import select_keyframes
from tmesh_robots.poses.trails.graph.window import NEVER, Window
from tmesh_robots.poses.trails.messages.checkpoint import Checkpoint
from tmesh_robots.poses.trails.messages.report import TrailReport
from tmesh_robots.poses.trails.messages.report_bytes import read_trail
from tmesh_robots.poses.trails.tracking.assessment import assess
from tmesh_robots.poses.trails.tracking.continuity import MARK_AGE, load_state, save_state
from tmesh_robots.poses.trails.tracking.parameters import TrackingParams
from tmesh_robots.poses.trails.tracking.prediction import predict
from tmesh_robots.poses.trails.tracking.update import build_graph, update

#: One correction can bridge fewer blocks than this.
_MIN_BLOCKS = 4


def replay_blocks(
    checkpoint: Checkpoint, window: Window, core: PoseCore, params: TrackingParams
) -> Checkpoint:
    """Advance an old `checkpoint` by each block that it lacks of most robots, and of over 2f.

    The newest block is left to the tick. So are audits and joins, which need longer trails.
    """
    span, most = params.block * window.step, max(2 * window.faults, window.robots // 2)
    times = checkpoint.times  # a newcomer has nothing to replay
    lags = window.latest["time"] - [times.get(agent, NEVER) for agent in window.agents]
    if not span or np.count_nonzero(lags >= _MIN_BLOCKS * span) <= most:
        return checkpoint
    for end, reports in sorted(_index_reports(window, span).items()):
        missed = {agent: own for agent, own in reports.items() if times.get(agent, NEVER) < end}
        if len(missed) > most:
            blocks = {agent: _cut_block(own, times[agent], end) for agent, own in missed.items()}
            past = Window(blocks, window.faults, window.members, checkpoint.flat, window.presumed)
            past.protected, past.step = window.protected, window.step
            prior, motion = predict(load_state(past, checkpoint, params))
            graph = build_graph(prior)
            posterior, _ = assess(update(prior, motion, graph, True, core), graph, core)
            times = (checkpoint := save_state(posterior, checkpoint.track)).times
    return checkpoint


def _index_reports(window: Window, span: int) -> dict[int, dict[int, TrailReport]]:
    """Return the report or the excerpt that has a block, by the block's end and by author."""
    index = defaultdict[int, dict[int, TrailReport]](dict)
    for agent, report in zip(window.agents, window.reports, strict=True):
        for own in [*_read_backlog(agent, report), report]:
            for end in own.times[(own.times % span == 0) & (own.times <= report.times[-1] - span)]:
                index[int(end)].setdefault(agent, own)
    return index


def _read_backlog(agent: int, report: TrailReport) -> list[TrailReport]:
    """Decode the excerpts, and skip the malformed ones."""
    excerpts = []
    for reader in map(Reader, report.backlog):
        with contextlib.suppress(InvalidInput):
            excerpt = read_trail(reader)
            reader.check_end()
            excerpts += [excerpt] * (agent not in excerpt.targets)
    return excerpts


def _cut_block(report: TrailReport, since: int, end: int) -> TrailReport:
    """Select the keyframes until `end`, from shortly before the state's time `since` on."""
    first, stop = report.times.searchsorted([since, end], "right")
    return select_keyframes(report, np.arange(max(first - MARK_AGE - 1, 0), stop))
