"""Random logs of robots among anchors, and the ways to spoil them. No reader's code is shared."""

import dataclasses
import itertools
from pathlib import Path

import numpy as np

UNITS = {"mm": 1000, "cm": 100, "ft": 1 / 0.3048}


@dataclasses.dataclass
class Site:
    """A log's numbers. Poses are x, y, z and yaw, by robot and time."""

    times: np.ndarray
    truth: np.ndarray
    odometry: np.ndarray
    anchors: dict[str, np.ndarray]
    ranges: dict[tuple[str, str], np.ndarray]

    @property
    def is_flat(self) -> bool:
        return not self.truth[..., 2].any()

    def write_odometry(self, header: str = "time,agent,x,y,z,yaw_rad") -> str:
        rows = (
            (time, f"r{robot}", *pose.round(4))
            for robot, poses in enumerate(self.odometry)
            for time, pose in zip(self.times, poses, strict=True)
        )
        return write_table("odometry.csv", header, rows)

    def write_ranges(self) -> str:
        rows = (
            (time, *ends, round(metres, 3))
            for ends, series in self.ranges.items()
            for time, metres in zip(self.times, series, strict=True)
        )
        return write_table("ranges.csv", "time,agent,target,range", rows)

    def write_anchors(self) -> str:
        rows = ((name, *point.round(3)) for name, point in self.anchors.items())
        return write_table("anchors.csv", "id,x,y,z", rows)

    def write(self) -> list[str]:
        """Write all tables, and return the arguments of `tmesh fuse`."""
        anchors = ["--anchors", self.write_anchors()] if self.anchors else []
        return [self.write_odometry(), self.write_ranges(), *anchors]

    def measure_errors(self, document: dict) -> np.ndarray:
        """Return the metres and degrees by which each published pose errs, in its stated frame."""
        errors = [np.zeros((0, 2))]
        for tick in document["results"]:
            for name in tick["deviations"]:
                k = abs(self.times - tick["value"]["times"][name]).argmin()
                true = self.truth[int(name[1:]), k]
                if tick["frame"]:  # that robot's odometry has drifted with it
                    own = int(tick["frame"][1:])
                    true = _chain(self.odometry[own, k], _relate(self.truth[own, k], true))
                x, y, z, w, i, j, q = tick["value"]["agents"][name]
                yaw = np.arctan2(2 * (w * q + i * j), 1 - 2 * (j * j + q * q))
                turn = abs(np.angle(np.exp(1j * (yaw - true[3])), deg=True))
                errors.append([[np.linalg.norm([x, y, z] - true[:3]), turn]])
        return np.vstack(errors)


def write_table(name: str, header: str, rows) -> str:
    Path(name).write_text("".join(",".join(map(str, row)) + "\n" for row in [[header], *rows]))
    return name


def _relate(a: np.ndarray, b: np.ndarray) -> np.ndarray:
    gap = complex(*(b - a)[:2]) * np.exp(-1j * a[3])
    return np.array([gap.real, gap.imag, *(b - a)[2:]])


def _chain(a: np.ndarray, b: np.ndarray) -> np.ndarray:
    gap = complex(*b[:2]) * np.exp(1j * a[3])
    return a + np.array([gap.real, gap.imag, *b[2:]])


def make_site(
    seed: int, robots: int = 1, anchors: int = 4, flies: bool = False, noise: float = 0.03
) -> Site:
    """Let robots drive forwards along curves for a minute. Their odometry starts at zero."""
    rng, times = np.random.default_rng(seed), np.arange(121) / 2
    rates, phases = rng.uniform(0.15, 0.35, (robots, 1, 3)), rng.uniform(0, 6, (robots, 1, 3))
    angles = rates[..., :1] * times[:, None] + phases[..., :1]
    radii = 2 + 0.8 * np.sin(rates[..., 1:2] * times[:, None] + phases[..., 1:2])
    path = (radii * np.exp(1j * angles * rng.choice([-1, 1], (robots, 1, 1))))[..., 0]
    path += 4 * np.exp(2j * np.pi * np.arange(robots) / robots)[:, None] * (robots > 1)
    z = flies * (2 + np.sin(2 * rates[..., 2] * times + phases[..., 2]))
    truth = np.stack([path.real, path.imag, z, np.angle(np.gradient(path, axis=1))], axis=-1)
    odometry = np.zeros_like(truth)
    for robot, k in itertools.product(range(robots), range(1, len(times))):
        step = _relate(*truth[robot, k - 1 : k + 1])
        step += rng.normal(0, noise / 10, 4) * [1, 1, flies, 0.5]
        odometry[robot, k] = _chain(odometry[robot, k - 1], step)
    odometry[..., 3] = np.angle(np.exp(1j * odometry[..., 3]))
    bearings = 2 * np.pi * (np.arange(anchors) + rng.uniform(0, 0.6, anchors)) / max(anchors, 1)
    places = rng.uniform(8, 12, anchors) * np.exp(1j * bearings)
    heights = flies * (4 * (np.arange(anchors) % 2) + rng.uniform(0, 1, anchors))
    survey = {f"A{n}": np.array(p) for n, p in enumerate(np.c_[places.real, places.imag, heights])}
    ranges = {}
    for robot in range(robots):
        for name, point in (survey | {f"r{n}": truth[n, :, :3] for n in range(robot)}).items():
            metres = np.linalg.norm(truth[robot, :, :3] - point, axis=1)
            ranges[f"r{robot}", name] = rng.normal(metres, noise)
    return Site(times, truth, odometry, survey, ranges)


def permute_ids(site: Site, rng: np.random.Generator) -> tuple[Site, str]:
    """Return the site with two or more ids exchanged, and a pattern of the cause's name."""
    names = [*site.anchors]
    chosen = rng.choice(names, rng.integers(2, len(names) + 1), replace=False).tolist()
    moved = {old: site.anchors[new] for old, new in zip(chosen, np.roll(chosen, 1), strict=True)}
    return dataclasses.replace(site, anchors=site.anchors | moved), r"\bids\b"


def swap_axes(site: Site, rng: np.random.Generator) -> tuple[Site, str]:
    """Swap two axes of the survey, or of all odometry."""
    order, words = [
        ([1, 0, 2], "mirror"),
        ([0, 2, 1], "y and z swapped|y upwards"),
        ([2, 1, 0], "x and z swapped"),
    ][rng.integers(3)]
    if site.anchors and rng.random() < 0.5:
        anchors = {name: point[order] for name, point in site.anchors.items()}
        return dataclasses.replace(site, anchors=anchors), f"{words}|units and axes"
    return dataclasses.replace(site, odometry=site.odometry[..., [*order, 3]]), f"{words}|axes"


def change_unit(site: Site, rng: np.random.Generator) -> tuple[Site, str]:
    """Write the ranges, the odometry, the survey or the times in another unit."""
    unit = str(rng.choice([*UNITS]))
    factor, field = UNITS[unit], rng.choice(["ranges", "odometry", "times", "anchors"])
    if field == "times":
        return dataclasses.replace(site, times=site.times * 1000), "in ms"
    if field == "odometry":
        return dataclasses.replace(site, odometry=site.odometry * [*[factor] * 3, 1]), f"in {unit}"
    field = field if site.anchors else "ranges"
    changed = {key: numbers * factor for key, numbers in getattr(site, field).items()}
    return dataclasses.replace(site, **{field: changed}), f"{field} are in {unit}"
