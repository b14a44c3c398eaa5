"""Whole trajectories from trails: each pose of the odometry, corrected by the nearest ticks."""

from collections.abc import Iterator, Mapping, Sequence

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.cli.report.fused_trails import FusedTick
from tmesh.cli.report.trajectories import Trajectories
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.formats import TrailLog
from tmesh.formats.instants import format_instant
from tmesh.formats.messages import list_names, quote_cell
from tmesh.fusion.trails.frontend.odometry import KEPT_KEYFRAMES, SAMPLES_PER_STEP, Odometry


def format_odometry(log: TrailLog, ticks: Sequence[FusedTick], frame: int | None) -> Trajectories:
    """Format each robot's trajectory in agent `frame`'s odometry frame, or in the shared frame."""
    maps = [(tick.time, tick.move(frame)[0]) for tick in ticks if tick.has_frame(frame)]
    owner = "" if frame is None else quote_cell(log.names[frame])
    where = f"odometry frame of {owner}" if owner else "shared frame"
    texts, notes, lacking, stale = {}, [f"the trajectories are in the {where}"], [], []
    for agent, (times, poses) in enumerate(log.collect_odometry()):
        name, lines = log.names[agent], list[str]()
        fixes = {
            t: value.corrections[agent] for t, value in maps if value and agent in value.corrections
        }
        cuts = find_jumps(times, poses, log.step)
        if agent == frame and len(cuts):
            notes.append(f"that frame jumps at {times[cuts[0]]:.15g} s; --frame picks another")
        for span, corrected in correct_odometry(log, times, poses, cuts, fixes):
            lines += _format_lines(span, corrected)
            known = [time for time in fixes if span[0] <= time <= span[-1]]
            if np.diff([span[0], *known, span[-1]]).max() > 2 * KEPT_KEYFRAMES * log.step:
                stale.append(name)
        lacking += [name] * (len(lines) < len(times))
        texts[name] = "".join(lines)
    if lacking:
        notes.append(
            f"--tum skips odometry that no tick places in that frame: {list_names(lacking)}"
        )
    if stale:
        gap = f"over {2 * KEPT_KEYFRAMES * log.step:g} s"
        notes.append(f"odometry alone bridges {gap} for {list_names([*dict.fromkeys(stale)])}")
    return texts, notes


def correct_odometry(
    log: TrailLog,
    times: FloatArray,
    poses: RigidTransform,
    cuts: IntArray,
    fixes: Mapping[float, RigidTransform],
) -> Iterator[tuple[FloatArray, RigidTransform]]:
    """Yield the times and corrected poses between each two jumps, if `fixes` has a tick there."""
    points = poses.translation / (log.drift.known_scale if log.drift else 1)
    scaled, excess = (
        RigidTransform.from_components(points, poses.rotation),
        poses.translation - points,
    )
    for start, end in zip([0, *cuts], [*cuts, len(times)], strict=True):
        span, limit = times[start:end], times[end] if end < len(times) else np.inf
        if ticks := [time for time in fixes if times[start] <= time < limit]:
            # A correction fits the raw pose at its tick.
            to_raw = RigidTransform.from_translation(excess[times.searchsorted(ticks, "right") - 1])
            corrections = RigidTransform.concatenate([fixes[time] for time in ticks]) * to_raw
            yield span, _correct(span, scaled[start:end], ticks, corrections)


def find_jumps(times: FloatArray, poses: RigidTransform, step: float) -> IntArray:
    """Return the indices of the poses at which a `Trail` finds a jump."""
    rows = np.hstack([poses.translation, poses.rotation.as_quat(scalar_first=True)])
    odometry, steps, starts = Odometry(step, KEPT_KEYFRAMES), times / step, set()
    for time, pose in zip(steps.tolist(), rows.tolist(), strict=True):
        odometry.add(time, tuple(pose))
        start = odometry.find_last_jump()
        if start < time - 1 / SAMPLES_PER_STEP:  # later poses could revoke a newer jump
            starts.add(start)
    # The recorder thins its poses, so the jump is the longest stride just before the start.
    strides = np.linalg.norm(np.diff(poses.as_matrix(), axis=0), axis=(1, 2))
    cuts = set()
    for start in sorted(starts)[1:]:
        first, last = np.searchsorted(steps, [start - 2 / SAMPLES_PER_STEP, start])
        if first:
            cuts.add(first + strides[first - 1 : last].argmax())
    return np.array(sorted(cuts), np.int64)


def _correct(
    times: FloatArray, poses: RigidTransform, ticks: Sequence[float], corrections: RigidTransform
) -> RigidTransform:
    """Correct each pose by the ticks before and after it, and blend the two by their nearness."""
    index = np.interp(times, ticks, range(len(ticks)))
    before, after = (corrections[snap(index).astype(int)] * poses for snap in (np.floor, np.ceil))
    share = (index % 1)[:, None]
    turns = Rotation.from_rotvec(share * (after.rotation * before.rotation.inv()).as_rotvec())
    points = (1 - share) * before.translation + share * after.translation
    return RigidTransform.from_components(points, turns * before.rotation)


def _format_lines(times: FloatArray, poses: RigidTransform) -> list[str]:
    rows = np.hstack([poses.translation, poses.rotation.as_quat(canonical=True)]).tolist()
    return [
        f"{format_instant(round(time * 1e6))} {' '.join(f'{number:z.6f}' for number in row)}\n"
        for time, row in zip(times.tolist(), rows, strict=True)
    ]
