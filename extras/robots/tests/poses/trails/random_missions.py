"""Random whole missions: a published pose is right, whatever the swarm and its faulty members do.

python -m extras.robots.tests.poses.trails.random_missions FIRST_SEED MISSIONS [WITH_MORE_MEMBERS]
"""

import dataclasses
import sys
from collections import Counter

import numpy as np

import tmesh
from extras.robots.tests.poses.trails.test_hostile import draw_report
from extras.robots.tests.poses.trails.worlds import MISHAPS, MOTIONS, World, mark_wrong
from tmesh_lab.commands.fusion import print_tables


def draw_mission(seed, flawed=True):
    """Draw a world, and the steps of its ticks. A `flawed` one may have errors that last."""
    rng = np.random.default_rng([seed, 0])

    def pick(*choices):
        return choices[rng.integers(len(choices))]

    def spread(least, most):
        return least * (most / least) ** rng.random()

    chances = {"heights": 0.5, "tags": 0.1, "gps": 0.1, "anchors": 0.1}
    between = pick(*5 * [("ranges",)], ("sightings",), ("ranges", "sightings"))
    onset, rate = int(rng.integers(20, 45)), pick(1, 1, 2, 3)
    world = World(
        seed,
        robots=int(spread(2, 11)),
        spacing=spread(2, 100),
        speed=spread(0.3, 4),
        motion=pick(*MOTIONS),
        sensors=(*between, *(name for name, chance in chances.items() if rng.random() < chance)),
        flat=rng.random() < 0.3,
        step=pick(0.5, 1.0, 1.0, 2.0),
        rate=rate,
        share=pick(1, 1 / rate, 0.4 / rate),
        noise=spread(0.03, 0.2),
        bias=pick(0, 0, 0.2),
        drift=tmesh.Drift(spread(0.01, 0.05), spread(0.3, 2), scale=pick(0, 0, 0, 0.05)),
        free=pick(0, 20, 30, 30),
        steps=70,
        mishap=pick(*MISHAPS),
        span=(onset, onset + pick(3, 6, 20)),
    )
    ticks = range(pick(4, 12, 29), 71, pick(4, 7, 9))
    if not flawed:
        return world, ticks

    onset, flaws = int(rng.integers(30, 55)), {"gps_seconds": pick(0, 30, 120, 600)}
    sensors = {*world.sensors, *pick(*7 * [()], ("gps",))}
    if rng.random() < 0.25:
        flaws["offset"] = rng.uniform(-0.6, 0.7)
    if rng.random() < 0.2:
        flaws |= {"wall": spread(0.5, 3), "wall_span": (onset, onset + pick(10, 40))}
        flaws["behind"] = int(rng.integers(1, world.robots))
    if rng.random() < 0.1:
        flaws["reach"], sensors = world.spacing * spread(1, 3), {*sensors, "anchors"}
    return dataclasses.replace(world, sensors=tuple(sorted(sensors)), **flaws), ticks


def count_poses(seed, members="", flawed=True):
    """Count the honest robots' wanted, published and wrong poses, and their levels."""
    return track_mission(seed, members, flawed)[0]


def track_mission(seed, members="", flawed=True):
    """Return the counts, and each tick's result. The f further `members` are "silent" or "hostile".

    The honest robots' radios really hear those members, but measure nothing to them.
    """
    (world, ticks), rng = draw_mission(seed, flawed), np.random.default_rng([seed, 3])
    faults = min((world.robots - 1) // 2, 2) if members else (world.robots - 1) // 3
    further = range(world.robots, world.robots + faults * bool(members))
    counts, results, fused = Counter(), [], None
    for _, trails, truth in world.replay(ticks):
        for member in further:
            for trail in filter(None, trails):
                trail.add_peer(member)
        lies = [
            _draw_lie(rng, trails[1].to_report(), member, further.stop)
            if members == "hostile"
            else None
            for member in further
        ]
        fused = tmesh.fuse(trails + lies, faults, previous=fused)
        results.append(fused)
        wrong = mark_wrong(*world.measure_errors(fused, truth))
        counts.update(wanted=sum(map(bool, trails)), published=len(wrong), wrong=int(wrong.sum()))
        margins = world.measure_margins(fused, truth)
        counts.update(protected=len(margins), broken=int((margins > 1).any(axis=1).sum()))
    return counts, results


def _draw_lie(rng, honest, author, agents):
    """Draw any legal report, mostly with the honest robots' times."""
    report = draw_report(rng, author, agents)
    if rng.random() < 0.8:
        step = rng.choice([10, 500, 1000, 1000])
        times = honest.times[-1] - step * np.arange(len(report.times))[::-1]
        report = dataclasses.replace(report, times=times, started=0, resumed=0)
    return report


def summarise_missions(members, seeds):
    """Return a row of the manual's table. Each mission with a failure goes to standard error."""
    total = Counter()
    for seed in seeds:
        total.update(counts := count_poses(seed, members))
        if counts["wrong"] or counts["broken"]:
            print(dict(counts), *draw_mission(seed), file=sys.stderr)
    return {
        "further members": members or "none",
        "missions": len(seeds),
        "published, %": f"{100 * total['published'] / total['wanted']:.1f}",
        "wrong poses": total["wrong"],
        "poses with levels": total["protected"],
        "broken": total["broken"],
    }


if __name__ == "__main__":
    first, missions, *further = map(int, sys.argv[1:])
    sizes = [("", missions), *((members, n) for n in further for members in ("silent", "hostile"))]
    print_tables(summarise_missions(members, range(first, first + n)) for members, n in sizes)
