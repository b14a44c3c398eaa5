"""Seeded, ordinary missions with their truth. They use nothing of T-MESH."""

import dataclasses
import itertools

import numpy as np

#: The seconds in which the robots move, and between two ticks.
SECONDS, EVERY = 60, 10

#: In a pause, all robots park at this time, and log nothing for so many seconds.
PARKING, PAUSE = 42, 40


@dataclasses.dataclass
class Mission:
    """A log with one sample a second. A pose is x, y, z and yaw."""

    traits: dict  #: what was drawn
    times: np.ndarray
    truth: np.ndarray  #: (times, robots, 4)
    odometry: np.ndarray  #: likewise
    anchors: dict
    #: Rows of time, robot, target and numbers: a range, a sighted point, or else a height.
    measurements: list

    @property
    def honest(self):
        return range(self.traits["robots"] - self.traits["liars"])

    def look_up(self, poses, time):
        """Return the `truth` or the `odometry` of all robots at a tick."""
        return poses[self.times.searchsorted(time, "right") - 1]


def draw_traits(rng):
    def choose(*options):
        return options[rng.integers(len(options))]

    robots = choose(1, 2, 3, 4, 4, 5, 7, 7)
    flies, lie = rng.random() < 0.3, choose("", "", "", "short odometry", "long ranges")
    return {
        "command": rng.random() < 0.5,
        "robots": robots,
        "spacing": round(2.5 * 5 ** rng.random(), 1),
        "pace": round(rng.uniform(0.6, 1.6), 1),
        "flies": flies,
        "heights": flies and rng.random() < 0.6,
        "anchors": robots == 1 or rng.random() < 0.2,
        "sightings": rng.random() < 0.15,
        "noise": choose(0.03, 0.03, 0.03, 0.05, 0.05, 0.1, 0.2),
        "offset": choose(0, 0, 0, 0, 0, 0.15, 0.4, 0.7, 1.7),
        "scale": choose(*7 * [1], 1.15),
        "lie": lie,
        "liars": (robots - 1) // 3 * bool(lie),
        "pauses": rng.random() < 0.15,
        "frame": choose(*5 * ["odom"], "odom_ned"),  # the name has outlived a conversion
    }


def draw_hardships(traits, rng):
    """Draw the traits that strain levels and suspects. They may replace some of the `traits`."""
    drawn = {"aside": 0, "early": rng.random() < 0.3, "jitter": 0.003 * (rng.random() < 0.1)}
    if (share := rng.random()) < 0.15:  # so many anchors stand on one side
        drawn |= {"anchors": True, "aside": int(rng.integers(2, 4)) + traits["flies"]}
        drawn |= {"robots": int(rng.choice([2, 2, 3, 4])), "spacing": 3, "liars": 0, "lie": ""}
        drawn |= {"offset": float(rng.choice([-0.5, 0.7, 1])), "pace": traits["pace"] / 2}
    elif share < 0.22:
        drawn |= {"anchors": True, "flies": True, "heights": False}
    elif share < 0.37:
        drawn |= {"lie": "creeping ranges", "liars": (traits["robots"] - 1) // 3}
    return drawn


def draw_mission(seed, **stated):
    """Draw a mission. The `stated` traits replace the drawn ones."""
    rng = np.random.default_rng(seed)
    traits = draw_traits(rng)
    traits |= draw_hardships(traits, np.random.default_rng([seed, 1])) | stated
    times = progress = np.arange(SECONDS + 1.0)
    if traits["pauses"]:
        times = np.concatenate([times[: PARKING + 2], times[PARKING:] + PAUSE])
        progress = np.minimum(times, PARKING) + np.maximum(times - PARKING - PAUSE, 0)
    truth = draw_paths(traits, progress, rng)
    anchors = {}
    for n in range((traits["aside"] or 4) * traits["anchors"]):
        angle = (1.57 * n + rng.uniform(0, 0.8)) / (traits["aside"] or 1)
        place = (3 + (0.3 if traits["aside"] else 1.5) * traits["spacing"]) * np.exp(1j * angle)
        anchors[f"A{n}"] = [place.real, place.imag, 6.0 * (n % 2) * traits["flies"]]
    odometry = integrate_odometry(traits, truth, rng)
    rows = list(measure_paths(traits, times, truth, anchors, rng))
    odometry[..., 2] += rng.normal(0, traits["jitter"], odometry.shape[:2])
    return Mission(traits, times, truth, odometry, anchors, rows)


def draw_paths(traits, progress, rng):
    """Let each robot wander about its own cell of a grid."""
    robots, spacing, flies = traits["robots"], traits["spacing"], traits["flies"]
    side = int(np.ceil(np.sqrt(robots)))
    cells = np.column_stack(np.divmod(rng.permutation(side * side)[:robots], side))
    homes = (cells - (side - 1) / 2 + rng.uniform(-0.15, 0.15, (robots, 2))) * spacing
    homes = np.column_stack([homes, flies * rng.uniform(2, 4, robots), rng.uniform(0, 6, robots)])
    reach = max(min(spacing / 4, 2.5), 2 * (robots == 1))
    rates, phases = (
        traits["pace"] * rng.uniform(0.2, 0.5, (robots, 4)),
        rng.uniform(0, 7, (robots, 4)),
    )
    return homes + [reach, reach, 0.8 * flies, 0.7] * np.sin(
        rates * progress[:, None, None] + phases
    )


def integrate_odometry(traits, truth, rng):
    """Return odometry that starts at zero, and drifts by half of the default."""
    scales = np.full(traits["robots"], float(traits["scale"]))
    if traits["liars"] and traits["lie"] == "short odometry":
        scales[-traits["liars"] :] = 0.6
    steps = np.diff(truth, axis=0, prepend=truth[:1])
    ways = np.linalg.norm(steps[..., :3], axis=-1)
    slips = np.cumsum(rng.normal(0, np.radians(0.5) * np.sqrt(abs(steps[..., 3]) + ways / 10)), 0)
    steps[..., :3] = steps[..., :3] * scales[:, None] + rng.normal(0, 0.015, (*ways.shape, 3)) * (
        np.sqrt(ways)[..., None] * [1, 1, traits["flies"]]
    )
    level = np.cumsum((steps[..., :2] @ [1, 1j]) * np.exp(1j * (slips - truth[0, :, 3])), 0)
    z, yaws = np.cumsum(steps[..., 2], 0), truth[..., 3] - truth[0, :, 3] + slips
    return np.stack([level.real, level.imag, z, yaws], axis=-1)


def measure_paths(traits, times, truth, anchors, rng):
    robots = range(traits["robots"])
    liars = robots[len(robots) - traits["liars"] :]
    for (time, poses), robot in itertools.product(zip(times, truth, strict=True), robots):
        if traits["heights"]:
            yield time, robot, None, [poses[robot, 2] + rng.normal(0, 0.05)]
        for target, point in [*enumerate(poses[:, :3]), *anchors.items()]:
            if target == robot:
                continue
            ray = point - poses[robot, :3]
            metres = np.linalg.norm(ray) + rng.normal(traits["offset"], traits["noise"])
            lie = traits["lie"] * (robot in liars or target in liars)
            if lie == "long ranges":
                metres += 2 + np.sin(time / 5)
            elif lie == "creeping ranges" and target in robots:
                metres += 0.07 * np.clip(time - 30, 0, 30) * (-1) ** (robot + target)
            yield time, robot, target, [abs(metres)]
            if traits["sightings"] and target in robots and time % 3 == 0:
                seen = (ray[:2] @ [1, 1j]) * np.exp(-1j * poses[robot, 3])
                errors = rng.normal(0, 0.03, 3) * [1, 1, traits["flies"]]
                yield time, robot, target, np.add([seen.real, seen.imag, ray[2]], errors)
