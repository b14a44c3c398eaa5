"""Robots vote on the bits of a map, so no change of the method may pass unnoticed.

The other tests judge whether poses are right; these only hold them still. After a deliberate
change, store the new digests, and say in CHANGELOG.md which releases can vote together:

python -m extras.robots.tests.poses.trails.test_bits

Also renew the digest of the sample "trail", which each node checks before it fuses.
"""

import hashlib
import json
from functools import partial
from pathlib import Path

import pytest

from extras.robots.tests.poses.trails.random_missions import track_mission
from tmesh import fuse
from tmesh_robots.simulation.false_ranges import falsify
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.mishaps import reboot

PATH = Path(__file__).with_name("digests.json")


def track_random(seed, members=""):
    return track_mission(seed, members)[1]


def track_colluders(lie, start, **options):
    """Two of eight drones lie from the second `start` on, and a third joins late."""
    flight = draw_flight(8, 0, seconds=75, bias=0.1, **options)
    flight, results = reboot(falsify(flight, [6, 7], lie, 0, start), 0, 0, 35), [None]
    for now, trails in enumerate(flight.replay()):
        if now >= 30 and now % 3 == 0:
            results.append(fuse(trails, 2, previous=results[-1]))
    return results[1:]


MISSIONS = {
    **{f"honest {seed}": partial(track_random, seed) for seed in range(100, 140)},
    **{f"hostile {seed}": partial(track_random, seed, "hostile") for seed in range(140, 150)},
    **{lie: partial(track_colluders, lie, 0) for lie in ("scatter", "fold", "upside-down")},
    **{
        lie: partial(track_colluders, lie, 45, mission="formation", heights=True)
        for lie in ("sudden-shift", "fast-shrink", "spin")
    },
    "spoof": partial(track_colluders, "spoof", 0, gps=1.0),
}


def compute_digest(name):
    """Hash each tick's value, the filter's state, and the verdicts beside them."""
    digest = hashlib.sha256()
    for fused in MISSIONS[name]():
        digest.update(fused.verdict.encoded + fused.checkpoint)
        digest.update(json.dumps([fused.pruned, fused.spoofed]).encode())
    return digest.hexdigest()[:16]


@pytest.mark.parametrize("name", MISSIONS)
def test_a_mission_keeps_its_bits(name):
    assert compute_digest(name) == json.loads(PATH.read_bytes())[name]


if __name__ == "__main__":
    digests = {name: compute_digest(name) for name in MISSIONS}
    PATH.write_text(json.dumps(digests, indent=1) + "\n", encoding="utf-8")
