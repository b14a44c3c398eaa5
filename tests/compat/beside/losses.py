"""Judges two outputs of a mission against its truth. It uses nothing of T-MESH.

Each result gets a *score* by tick and robot. It is right below 1, and wrong from there on.
"""

from typing import NamedTuple

import numpy as np

SORTS = "poses", "levels", "covariances", "suspects"

#: A pose is right within these metres and radians, and a covariance within so many σ.
METRES, RADIANS, SIGMAS = 0.3, np.radians(10), 3

#: A level is also lost if it grows by this factor.
GROWTH = 3

#: A rover's z has neither a level nor a σ, so an error counts only beyond so many metres.
ROUNDING = np.array([0, 0, 0.02, 0])


class Loss(NamedTuple):
    """A release's results of one sort in a mission, and what the working tree lacks and adds."""

    right: int
    wrong: int
    lost: int
    gained: int
    wrong_now: int

    @property
    def is_break(self):
        """Whether the mission loses too much. A few right results among wrong ones were luck."""
        return 5 * self.lost > self.right >= self.wrong


def judge_outputs(mission, old, new):
    """Return the `Loss` of each of the `SORTS`."""

    def count(measure, limit, absent=np.inf, grown=()):
        """A right result is lost from the score `limit` on. A missing one scores `absent`."""
        before, after = measure(mission, old), measure(mission, new)
        right, right_now = ({key for key in own if own[key] < 1} for own in (before, after))
        lost = sum(not after.get(key, absent) < limit or key in grown for key in right)
        gained = sum(before.get(key, absent) >= limit for key in right_now)
        return Loss(len(right), len(before) - len(right), lost, gained, len(after) - len(right_now))

    return {
        "poses": count(measure_errors, 2),
        "levels": count(score_levels, 1, grown={*list_grown(mission, old, new)}),
        "covariances": count(score_covariances, 1.5, absent=0),
        "suspects": count(score_suspects, 1),
    }


def list_missing(old, new):
    """List the ticks and keys that only the `old` output has."""
    missing = [key for part in ("ticks", "keys") for key in old[part] if key not in new[part]]
    if not any(tick["poses"] for tick in new["ticks"].values()):  # those count as lost poses
        return [key for key in missing if not key.startswith("value.")]
    return missing


def measure_errors(mission, output):
    """Score each honest pose by its error."""
    return {
        key: max(np.linalg.norm(error[:3]) / METRES, error[3] / RADIANS)
        for key, _, error in list_errors(mission, output)
    }


def score_levels(mission, output):
    scores = {}
    for (time, robot), tick, error in list_errors(mission, output):
        if level := tick["levels"].get(robot):
            x, y, z, yaw = error - ROUNDING
            scores[time, robot] = np.max([np.hypot(x, y), z, yaw] / np.maximum(level, 1e-9))
    return scores


def score_covariances(mission, output):
    return {
        (time, robot): np.max((error - ROUNDING) / SIGMAS / np.add(tick["sigmas"][robot], 1e-9))
        for (time, robot), tick, error in list_errors(mission, output, aligned=False)
    }


def score_suspects(mission, output):
    return {
        (time, robot): int(robot in mission.honest)
        for time, tick in output["ticks"].items()
        for robot in tick["suspects"]
    }


def list_grown(mission, old, new):
    """Yield the keys of the levels that have tripled, unless the old ones were too narrow.

    They were if over a fifth of the mission's levels broke, or of the σ on which they rest.
    """
    for scores in score_levels(mission, old), score_covariances(mission, old):
        if 5 * sum(score >= 1 for score in scores.values()) > len(scores):
            return
    for time in old["ticks"].keys() & new["ticks"].keys():
        before, after = (output["ticks"][time]["levels"] for output in (old, new))
        for robot in before.keys() & after.keys():
            if (after[robot] > GROWTH * np.maximum(before[robot], ROUNDING[1:])).any():
                yield time, robot


def list_errors(mission, output, *, aligned=True):
    """Yield the key, the tick and the absolute errors of x, y, z and yaw of each honest pose.

    A map in a robot's frame is `aligned` with the truth as a whole, or else by that robot.
    """
    for time, tick in output["ticks"].items():
        robots = [robot for robot in tick["poses"] if int(robot) in mission.honest]
        if len(robots) < (1 if (frame := tick["frame"]) is None else 2):
            continue
        estimated = np.array([tick["poses"][robot] for robot in robots])
        truth = mission.look_up(mission.truth, float(time))
        true = truth[[*map(int, robots)]]
        if frame is not None:
            # A robot's odometry drifts, so only its own pose tells whether that frame is meant.
            own = np.array(tick["poses"][str(frame)])
            odometry = mission.look_up(mission.odometry, float(time))[frame]
            if np.linalg.norm(own[:2] - odometry[:2] / mission.traits["scale"]) > 1:
                continue
            pivots = find_centres(true, estimated) if aligned else (truth[frame], own)
            true = move_poses(true, *pivots)
        errors = estimated - true
        errors[:, 3] = np.angle(np.exp(1j * errors[:, 3]))
        for robot, error in zip(robots, abs(errors), strict=True):
            if aligned or int(robot) != frame:
                yield (time, robot), tick, error


def find_centres(true, estimated):
    """Return a pose in each map, such that the positions fit best if both poses coincide."""
    a, b = ((poses - poses.mean(axis=0))[:, :2] @ [1, 1j] for poses in (true, estimated))
    angle = np.angle(b @ a.conj())
    return np.append(true[:, :3].mean(axis=0), 0), np.append(estimated[:, :3].mean(axis=0), angle)


def move_poses(poses, start, end):
    """Apply the rotation about z and the shift that take the pose `start` to `end`."""
    offsets = poses - start
    level = offsets[:, :2] @ [1, 1j] * np.exp(1j * (end[3] - start[3]))
    return end + np.column_stack([level.real, level.imag, offsets[:, 2:]])
