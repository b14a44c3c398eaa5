"""A helper of tests: robots follow real tracks, and map each other in a simulated stream.

Only the motion is real. At each sample of the motion capture, each honest robot's newest map is
compared with the present truth, so the error includes the delay.
"""

import dataclasses
import functools
import gzip
from collections import defaultdict
from pathlib import Path
from typing import Any

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.streams import Estimate, Settled, StreamName
from tmesh.consensus.wire import KeySet
from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.core.devices import open_core
from tmesh.fusion import Sensor, Sightings, Value
from tmesh.simulation.adversaries.stream_liars import SelectiveStreamLiar
from tmesh.simulation.streams import Computer, StreamSimulation
from tmesh.support.errors import InvalidInput

STREAM = StreamName.of("where", 10)

#: The seconds of a message and of a collapse, and the radio's range in metres.
DELAY, COLLAPSE_SECONDS, RANGE = 0.005, 0.01, 7.0

#: The noise of a sighting in each axis, in metres, and the liar's shift of all robots that it sees.
NOISE, LIE = 0.05, (2.0, 0.0, 0.0)


@dataclasses.dataclass(frozen=True)
class Tracks:
    """Times (samples,) in seconds from 0, places (samples, robots, 3), and headings in radians."""

    times: np.ndarray
    places: np.ndarray
    headings: np.ndarray


def read_tracks(path: Path) -> Tracks:
    """Read the ground truth of a PyFG file, in which a pose's first letter names its robot."""
    rows = defaultdict[str, list[list[float]]](list)
    try:
        for words in map(str.split, gzip.decompress(path.read_bytes()).decode().splitlines()):
            if words[:1] == ["VERTEX_SE2"]:
                rows[words[2][0]].append([float(word) for word in (words[1], *words[3:6])])
        table = np.stack([sorted(track) for track in rows.values()], axis=1)
        times, east, north, headings = np.moveaxis(table, -1, 0)
    except (OSError, EOFError, IndexError, ValueError) as error:
        raise InvalidInput(f"{path}: no tracks of equal length: {error}") from None
    return Tracks(times[:, 0] - times[0, 0], np.stack([east, north, 0 * east], -1), headings)


class _Radio:
    def __init__(self, robots: int) -> None:
        self.in_range = np.ones((robots, robots), bool)

    def transmit(self, source: int, target: int) -> list[float]:
        return [DELAY] if self.in_range[source, target] else []


def follow(tracks: Tracks, has_liar: bool, seed: int) -> dict[str, float]:
    """Run the stream along the tracks, and return the row of the honest robots."""
    rng, robots = np.random.default_rng(seed), tracks.places.shape[1]
    honest, radio = robots - has_liar, _Radio(robots)
    low, high = tracks.places.min(axis=(0, 1)), tracks.places.max(axis=(0, 1))
    corners = np.array([(x, y, 2.0) for x in (low[0], high[0]) for y in (low[1], high[1])])
    names = [f"corner {number}" for number in range(len(corners))]
    keys, signers = KeySet.simulated(robots, seed)
    genesis = Genesis(keys, (robots - 1) // 3, sections=SectionRules())
    computers = [Computer(s.within(genesis.id), collapse_seconds=COLLAPSE_SECONDS) for s in signers]
    if has_liar:
        computers[-1].agent_class = SelectiveStreamLiar
    newest: dict[tuple[str, int], Any] = {}
    is_certified = list[bool]()

    def note(robot: int, event: Estimate | Settled) -> None:
        if robot < honest and isinstance(event, Estimate):
            newest["estimate", robot] = event
        elif robot < honest and isinstance(event, Settled):
            is_certified.append(event.certificate is not None)
            if event.certificate is not None:
                newest["certificate", robot] = event.certificate

    @functools.lru_cache(maxsize=32)
    def locate(verdict: Value) -> dict[int, np.ndarray]:
        """Move a map's honest robots into the frame of the motion capture, by its landmarks."""
        marks = np.array([verdict.result.landmarks[name] for name in names])
        turn, _ = Rotation.align_vectors(corners - corners.mean(0), marks - marks.mean(0))
        poses = {robot: pose for robot, pose in verdict.result.poses.items() if robot < honest}
        origin = corners.mean(0) - turn.apply(marks.mean(0))
        return {robot: origin + turn.apply(pose.translation) for robot, pose in poses.items()}

    swarm = StreamSimulation(genesis, computers, radio, open_core("model"), note)
    agents = [swarm.boot(robot) for robot in range(robots)]
    for robot in range(robots):
        swarm.start(robot, STREAM)
    sensor, errors, ages = Sensor(NOISE, 0, bearing_degrees=0), defaultdict(list), []
    for time, places, headings in zip(tracks.times, tracks.places, tracks.headings, strict=True):
        swarm.run_until(time)
        radio.in_range = np.linalg.norm(places[:, None] - places, axis=-1) < RANGE
        for robot, agent in enumerate(agents):
            agent.connect(bitmap(np.flatnonzero(radio.in_range[robot]).tolist()))
            points = (
                np.vstack([places + np.multiply(LIE, robot >= honest), corners]) - places[robot]
            )
            view = Rotation.from_euler("z", -headings[robot]).apply(rng.normal(points, NOISE))
            seen: dict[Any, Any] = dict(zip([*range(robots), *names], view, strict=True))
            del seen[robot]
            swarm.update(robot, STREAM, Sightings(seen, sensor=sensor))
        for (source, _), result in newest.items():
            ages += [time - result.time] * (source == "certificate")
            for robot, place in locate(result.verdict).items():
                errors[source].append(np.linalg.norm(place - places[robot]))
    return {
        "certified": 100 * float(np.mean(is_certified)),
        "age_ms": 1e3 * float(np.median(ages)),
        "estimate_cm": 100 * float(np.sqrt(np.mean(np.square(errors["estimate"])))),
        "certificate_cm": 100 * float(np.sqrt(np.mean(np.square(errors["certificate"])))),
        "worst_cm": 100 * float(np.max(errors["certificate"])),
    }
