"""Whole trajectories from trails: each pose of the odometry, corrected by the nearest ticks."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.formats import TrailLog
from tmesh.formats.instants import format_instant
from tmesh.formats.messages import list_names, quote_cell
from tmesh_robots.cli.fused_trails import FusedTick
from tmesh_robots.cli.trajectories import Trajectories
from tmesh_robots.poses.trails.frontend.odometry import (
    KEPT_KEYFRAMES,
    MAX_GAP,
    SAMPLES_PER_STEP,
    Odometry,
)


class OdomPath(NamedTuple):
    """A robot's odometry as its `Trail` takes it: flat if the log is, and at the true scale."""

    times: FloatArray  #: they differ even in whole microseconds
    poses: RigidTransform
    excess: FloatArray  #: the metres that the known scale takes off each position
    cuts: IntArray  #: the indices of the poses that follow a jump


class Stretch(NamedTuple):
    """The corrected poses between two jumps."""

    times: FloatArray
    poses: RigidTransform
    fixed: IntArray  #: the indices of the poses that a tick has published


def format_odometry(log: TrailLog, ticks: Sequence[FusedTick], frame: int | None) -> Trajectories:
    """Format each robot's trajectory in agent `frame`'s odometry frame, or in the shared frame."""
    maps = [(tick.time, tick.move(frame)[0]) for tick in ticks if tick.has_frame(frame)]
    owner = "" if frame is None else quote_cell(log.names[frame])
    where = f"odometry frame of {owner}" if owner else "shared frame"
    texts, notes, lacking, stale = {}, [f"the trajectories are in the {where}"], [], []
    tracks = list_tracks(log)
    jumps = [] if frame is None else tracks[frame].times[tracks[frame].cuts].tolist()
    if jumps:
        notes.append(f"that frame jumps at {jumps[0]:.15g} s; --frame picks another")
    for agent, track in enumerate(tracks):
        name, lines = log.names[agent], list[str]()
        fixes = {
            t: value.corrections[agent] for t, value in maps if value and agent in value.corrections
        }
        # A blend across a jump of the frame would lie in neither frame.
        cuts = np.union1d(track.cuts, track.times.searchsorted(jumps))
        for times, poses, fixed in correct_odometry(track._replace(cuts=cuts), fixes):
            lines += _format_lines(times, poses)
            driven = np.diff(times, prepend=times[0]).clip(max=MAX_GAP * log.step).cumsum()
            if np.diff(driven[[0, *fixed, -1]]).max() > 2 * KEPT_KEYFRAMES * log.step:
                stale.append(name)
        lacking += [name] * (len(lines) < len(track.times))
        texts[name] = "".join(lines)
    if lacking:
        notes.append(
            f"--tum skips odometry that no tick places in that frame: {list_names(lacking)}"
        )
    if stale:
        gap = f"over {2 * KEPT_KEYFRAMES * log.step:g} s"
        notes.append(f"odometry alone bridges {gap} for {list_names([*dict.fromkeys(stale)])}")
    return texts, notes


def list_tracks(log: TrailLog) -> list[OdomPath]:
    """Return the track of each robot. Of several poses at one time, the last counts."""
    tracks = []
    for stamps, raw in log.collect_odometry():
        firsts = np.unique(np.round(stamps * 1e6), return_index=True)[1]
        lasts = np.append(firsts[1:], len(stamps)) - 1
        times, points = stamps[firsts], raw.translation[lasts] * [1, 1, not log.flat]
        scaled = points / (log.drift.known_scale if log.drift else 1)
        poses = RigidTransform.from_components(scaled, raw.rotation[lasts])
        tracks.append(OdomPath(times, poses, points - scaled, _find_jumps(times, poses, log.step)))
    return tracks


def correct_odometry(track: OdomPath, fixes: Mapping[float, RigidTransform]) -> Iterator[Stretch]:
    """Yield each stretch that has a correction in `fixes`, whose keys are the ascending ticks.

    A tick publishes the newest pose, which thus gets exactly that tick's correction. If several
    ticks publish one pose, the first counts.
    """
    times, poses, excess, cuts = track
    newest = times.searchsorted([*fixes], "right") - 1
    by_pose = dict(zip(newest[::-1].tolist(), reversed([*fixes.values()]), strict=True))
    newest = np.unique(newest)
    for start, end in zip([0, *cuts], [*cuts, len(times)], strict=True):
        if len(fixed := newest[(start <= newest) & (newest < end)]):
            # A correction fits the pose at the odometry's own scale.
            to_raw = RigidTransform.from_translation(excess[fixed])
            corrections = RigidTransform.concatenate([by_pose[k] for k in fixed]) * to_raw
            corrected = _correct(times[start:end], poses[start:end], times[fixed], corrections)
            yield Stretch(times[start:end], corrected, fixed - start)


def _find_jumps(times: FloatArray, poses: RigidTransform, step: float) -> IntArray:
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
    times: FloatArray, poses: RigidTransform, ticks: FloatArray, corrections: RigidTransform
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
