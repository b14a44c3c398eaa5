"""Robots on known paths, and their logs as tables and as PyFG. It shares no code with the readers.

`python -m extras.robots.tests.poses.logs.journeys` writes examples/robots/trails.csv.
"""

import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

DOCK = np.array([4.0, -3.0, 0.0])


@dataclass
class Journey:
    """Poses by robot and time. Each robot's odometry starts at its own origin."""

    names: list[str]
    times: np.ndarray
    truth: list[RigidTransform]
    odometry: list[RigidTransform]
    is_flat: bool
    noise: float

    def list_ranges(self) -> Iterator[tuple[int, int, int, float]]:
        """Yield index of time, robot, target and range. One end of each pair measures."""
        random = np.random.default_rng(1)
        for k in range(0, len(self.times), 2):
            for i, j in itertools.combinations(range(len(self.names)), 2):
                gap = self.truth[i].translation[k] - self.truth[j].translation[k]
                yield k, i, j, float(np.linalg.norm(gap) + random.normal(0, self.noise))

    def list_sightings(self) -> Iterator[tuple[int, int, np.ndarray]]:
        """Yield index of time, robot, and the dock in its frame, whenever the dock is near."""
        random = np.random.default_rng(2)
        for k, i in itertools.product(range(0, len(self.times), 4), range(len(self.names))):
            point = self.truth[i][k].inv().apply(DOCK)
            if np.linalg.norm(point) < 5:
                yield k, i, point + random.normal(0, self.noise, 3) * [1, 1, not self.is_flat]

    def to_rows(self) -> list[dict[str, object]]:
        """Return the rows of one table, in the order of time."""
        axes, rows = "xy" if self.is_flat else "xyz", []

        def add(k: int, i: int, point: np.ndarray | None = None, **cells: object) -> None:
            place = {} if point is None else dict(zip(axes, point.round(3) + 0.0, strict=False))
            rows.append({"time": self.times[k], "robot": self.names[i], **place, **cells})

        for i, poses in enumerate(self.odometry):
            for k, yaw in enumerate(poses.rotation.as_euler("xyz")[:, 2]):
                add(k, i, poses.translation[k], yaw=round(yaw, 3) + 0.0)
        for k, i, j, metres in self.list_ranges():
            add(k, i, target=self.names[j], range=round(metres, 2))
        for k, i, point in self.list_sightings():
            add(k, i, point, target="dock")
        return sorted(rows, key=lambda row: row["time"])

    def to_pyfg(self) -> str:
        """Return a PyFG file, whose robots are A, B, and so on."""
        pose, point = ("SE2", "XY") if self.is_flat else ("SE3:QUAT", "XYZ")
        axes, lines = 3 - self.is_flat, []

        def add(tag: str, k: int, names: str, numbers: object, *variances: float) -> None:
            triangle = np.diag(variances)[np.triu_indices(len(variances))]
            cells = map(str, [*np.ravel(numbers), *triangle])
            lines.append(f"{tag} {self.times[k]} {names} {' '.join(cells)}")

        def spell(motion: RigidTransform) -> list[float]:
            turn = motion.rotation.as_rotvec()[2:] if self.is_flat else motion.rotation.as_quat()
            return [*motion.translation[:axes], *turn]

        for (i, robot), k in itertools.product(enumerate("ABCDEFG"), range(len(self.times))):
            if i < len(self.names):
                add(f"VERTEX_{pose}", k, f"{robot}{k}", spell(self.truth[i][k]))
            if i < len(self.names) and k:
                step = spell(self.odometry[i][k - 1].inv() * self.odometry[i][k])
                variances = [1e-4] * axes + [1e-5] * (2 * axes - 3)
                add(f"EDGE_{pose}", k, f"{robot}{k - 1} {robot}{k}", step, *variances)
        lines.append(f"VERTEX_{point} L0 {' '.join(map(str, DOCK[:axes]))}")
        for k, i, j, metres in self.list_ranges():
            add("EDGE_RANGE", k, f"{chr(65 + i)}{k} {chr(65 + j)}{k}", metres, 0.05**2)
        for k, i, seen in self.list_sightings():
            tag = f"EDGE_SE{axes}_{point}"
            add(tag, k, f"{chr(65 + i)}{k} L0", seen[:axes], *[0.04**2] * axes)
        return "\n".join(lines) + "\n"


def make_journey(
    robots: int = 4,
    seconds: int = 30,
    *,
    is_flat: bool = True,
    parked: int = 0,
    noise: float = 0.0,
    pace: float = 1.0,
) -> Journey:
    """Let robots loop at about 0.6 m/s × `pace`, logged at 2 Hz. The last `parked` stand still."""
    random, times = np.random.default_rng(7), np.arange(2 * seconds + 1) / 2
    truths, odometries = [], []
    for robot in range(robots):
        rates, phases = random.uniform(0.15, 0.35, 3) * [1, 1, 2], random.uniform(0, 6, 3)
        waves = np.outer(pace * times * (robot < robots - parked), rates) + phases
        points = np.sin(waves) * [2.2, 2.2, 1.5 * (not is_flat)]
        points += [5.0 * (robot % 3), 5.5 * (robot // 3), 0]
        speeds = np.cos(waves) * rates
        courses = np.unwrap(np.arctan2(speeds[:, 1], speeds[:, 0]))
        turned = itertools.accumulate(courses, lambda old, new: np.clip(new, old - 0.5, old + 0.5))
        headings = np.array([*turned])[:, None]  # no robot turns in an instant
        truth = RigidTransform.from_components(points, Rotation.from_euler("z", headings))
        steps, poses = truth[:-1].inv() * truth[1:], [RigidTransform.identity()]
        for step in steps:
            size = noise * np.sqrt(np.linalg.norm(step.translation))
            slip = random.normal(0, size, 6) * [0, 0, 0.1, 0.4, 0.4, 0.4 * (not is_flat)]
            poses.append(poses[-1] * step * RigidTransform.from_exp_coords(slip))
        truths.append(truth)
        odometries.append(RigidTransform.concatenate(poses))
    names = [f"r{robot + 1}" for robot in range(robots)]
    return Journey(names, times, truths, odometries, is_flat, noise)


def format_rows(rows: list[dict[str, object]]) -> str:
    """Write rows as CSV, with a column for each key that occurs."""
    titles = list(dict.fromkeys(title for row in rows for title in row))
    header = ["yaw_rad" if title == "yaw" else title for title in titles]
    lines = [header, *([str(row.get(title, "")) for title in titles] for row in rows)]
    return "".join(",".join(cells) + "\n" for cells in lines)


def make_example() -> Journey:
    """Return the journey of examples/robots/trails.csv."""
    return make_journey(6, 45, parked=1, noise=0.05)


if __name__ == "__main__":
    text = format_rows(make_example().to_rows())
    Path("examples/robots/trails.csv").write_text(text.replace("time", "time_s"))
