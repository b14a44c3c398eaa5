"""Five drones in MuJoCo, each with a node process, agree on a landing point and land there.

Two drones have a wrong heading, and one lies. All measure positions from one launch marker, but
along the axes of their compasses. So they first agree on common axes, and then on the point.
The flight is repeated with means of the same measurements. `make robots` installs MuJoCo.
"""

import argparse
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import SectionRules
from tmesh.fusion import Evidence
from tmesh.node.testnet import folders, running
from tmesh.support.errors import TMeshError
from tmesh.support.extras import suggest_install

try:
    from flight.picture import draw_flights
    from flight.quadrotors import Quadrotors, build_yaws
except ModuleNotFoundError as error:
    sys.exit(f"this example needs {error.name}: {suggest_install('flight')}")

# The truth, in metres and degrees. Only the physics, the sensors and the report read it.
DRONES, LIAR = 5, 4
STARTS = np.array([[0, 3], [-1, 1.5], [0, 0], [-1, -1.5], [0, -3]])
HEADINGS = np.array([10, 70, -40, 160, -100])
COMPASS_ERRORS = np.array([0, -35, 0, 50, 0])
PAD, PAD_RADIUS, DECOY = np.array([11, 5, 0]), 1.5, np.array([7, -9, 0])
YAW_NOISE, POSITION_NOISE = 1.0, 0.1  # standard deviations

# The plan: each drone has a cruising height, and a spot on a ring around the agreed point.
HEIGHTS = np.linspace(2, 4, DRONES)
SPOTS = build_yaws(np.arange(DRONES) * 360 / DRONES).apply([0.8, 0, 0])


def launch_drones() -> Quadrotors:
    drones = Quadrotors(STARTS, HEADINGS, COMPASS_ERRORS)
    positions, _ = drones.read_odometry()
    drones.fly_to(positions, HEIGHTS, seconds=4)
    return drones


def land_drones(drones: Quadrotors, goals: np.ndarray) -> np.ndarray:
    """Fly to goals in the odometry frames, and land. Return the true track (steps, drones, 3)."""
    drones.fly_to(goals, HEIGHTS, seconds=8)
    drones.fly_to(goals, -0.2, seconds=5)  # a setpoint below the ground makes the touchdown firm
    return np.array(drones.track)


def observe_neighbours(drones: Quadrotors, me: int, rng: np.random.Generator) -> tmesh.Frames:
    """Measure how the other bodies are turned, as a camera does from their markers."""
    errors = rng.normal(0, YAW_NOISE, DRONES)
    if me == LIAR:
        errors[:2] += 90  # if all its links were false, it would only cut itself off
    links = build_yaws(errors) * drones.world_from_body[me].inv() * drones.world_from_body
    return tmesh.Frames({other: links[other] for other in range(DRONES) if other != me})


def observe_pad(drones: Quadrotors, rng: np.random.Generator) -> np.ndarray:
    """Return the pad as each drone reports it, in its odometry frame."""
    sightings = rng.normal(PAD, POSITION_NOISE, (DRONES, 3))
    sightings[LIAR] = DECOY
    return drones.odom_from_world.apply(sightings)


def decide_goal(
    folder: Path, links: tmesh.Frames, odom_from_body: Rotation, sighting: np.ndarray
) -> tuple[np.ndarray, Rotation]:
    """Run one drone's program. Return its goal and the common axes, in its odometry frame."""
    node = tmesh.Client(folder, timeout=120)
    me = node.status()["agent"]
    body_from_common = decide_backed(node, "align", links).value[me]
    odom_from_common = odom_from_body * body_from_common
    evidence = tmesh.Point(odom_from_common.inv().apply(sighting))
    point = decide_backed(node, "land", evidence).value
    return odom_from_common.apply(point + SPOTS[me]), odom_from_common


def decide_backed(node: tmesh.Client, resource: str, evidence: Evidence) -> Certificate:
    """Decide, and refuse a value that the liar alone could have chosen."""
    certificate = node.decide(resource, evidence)
    if certificate.value is None or not certificate.backed:
        sys.exit(f"{resource}: too few drones agree, so none lands")
    return certificate


def fly_missions(seed: int, port: int) -> dict[str, np.ndarray]:
    """Return the true track for each way to choose the landing point."""
    rng, drones = np.random.default_rng(seed), launch_drones()
    links = [observe_neighbours(drones, me, rng) for me in range(DRONES)]
    sightings = observe_pad(drones, rng)
    _, attitudes = drones.read_odometry()

    # Simulated time stands still while the nodes decide.
    with tempfile.TemporaryDirectory() as place:
        homes = folders(Path(place), DRONES, port, rules=SectionRules(witnesses=2, window=30))
        with ThreadPoolExecutor(DRONES) as programs, running(homes):
            plans = list(programs.map(decide_goal, homes, links, attitudes, sightings))
    goals = np.array([goal for goal, _ in plans])

    # The second mean borrows the certified axes, and so shows the harm of the lie alone.
    odom_from_common = Rotation.concatenate([axes for _, axes in plans])
    aligned_mean = odom_from_common.inv().apply(sightings).mean(axis=0)
    aligned_goals = odom_from_common.apply(aligned_mean + SPOTS)
    return {
        "T-MESH": land_drones(drones, goals),
        "Plain mean": land_drones(launch_drones(), sightings.mean(axis=0) + SPOTS),
        "Mean in aligned frames": land_drones(launch_drones(), aligned_goals),
    }


def report_flights(tracks: dict[str, np.ndarray], picture: Path) -> None:
    flights = []
    for method, track in tracks.items():
        distances = np.linalg.norm((track[-1] - PAD)[:, :2], axis=1)
        score = f"{np.sum(distances < PAD_RADIUS)} of {DRONES} on the pad"
        caption = f"{score}, up to {distances.max():.1f} m from its centre"
        print(f"{method}: {caption}")
        flights.append((method, caption, track))
    roles = ["wrong heading" if error else "correct heading" for error in COMPASS_ERRORS]
    roles[LIAR] = "liar"
    picture.parent.mkdir(parents=True, exist_ok=True)
    draw_flights(picture, flights, roles, PAD, PAD_RADIUS, DECOY)
    print(f"picture: {picture}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=0, help="seed of the sensors' noise")
    parser.add_argument("--port", type=int, default=7300, help="the first of five UDP ports")
    parser.add_argument("--picture", type=Path, default="build/landing.png", help="PNG, SVG or PDF")
    options = parser.parse_args()
    try:
        report_flights(fly_missions(options.seed, options.port), options.picture)
    except (TMeshError, OSError, ValueError) as error:
        sys.exit(f"{parser.prog}: {error}")
