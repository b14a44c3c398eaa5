"""The table of streams: real node processes certify the trails of a simulated flight."""

import dataclasses
import math
from collections.abc import Iterator
from typing import Any

from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.fusion import Value
from tmesh.fusion.plain import describe_evidence
from tmesh.simulation.swarm.flights import draw_flight
from tmesh_lab.experiments import live, streams
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import (
    Case,
    CaseRun,
    CaseRuns,
    Plan,
    SwarmSetup,
    format_figure,
    format_share,
)

HERTZ = 2

#: The seconds of a trail, and those that each seed adds to the stream.
TRAIL_SECONDS, SECONDS_PER_SEED = 30, 2

SWARMS = {
    "seven nodes": live.LiveCase(kind="point"),
    "seven nodes, 20 % lost": live.LiveCase(kind="point", loss=0.2),
}


def measure_stream(plan: Plan) -> Iterator[Row]:
    """Run one flight through each swarm, and score the maps that its first node gets certified."""
    names = plan.select(SWARMS)
    SwarmSetup(7, 2).run(range(1))  # compiles into the cache, so that the nodes need not
    for name, port in zip(names, live.PORTS, strict=False):
        with live.run_case(SWARMS[name], port) as (folders, _):
            seconds, setup = (
                SECONDS_PER_SEED * len(plan.seeds),
                streams.StreamSetup(SWARMS[name], "trail"),
            )
            # A node loads the kernels at its first trail, so a short stream goes first.
            streams.measure_stream(folders, setup, HERTZ, 2, Replay(len(folders), plan.seeds[0], 2))
            source = Replay(len(folders), plan.seeds[0], seconds)
            row = streams.measure_stream(folders, setup, HERTZ, seconds, source)
        runs = source.score()
        yield {
            "swarm": name,
            "ticks/s": format_figure(row["hertz"], 1),
            "certified, %": format_figure(row["certified"], 1),
            "certificate, ms": format_figure(row.get("certificate_ms", math.nan), 0),
            "CPU of a node, ms": format_figure(row.get("cpu_ms", math.nan), 0),
            "placed, %": format_share(runs.placed if runs else math.nan),
            "error, m": format_figure(runs.error),
        }


class Replay:
    """Gives each node its newest trail, which advances by an instant every second."""

    def __init__(self, drones: int, seed: int, seconds: int) -> None:
        windows = seconds + streams.WARM_UP + streams.COOL_DOWN
        flight = draw_flight(drones, seed, seconds=TRAIL_SECONDS + windows)
        self._windows = [flight.cut(start, start + TRAIL_SECONDS) for start in range(windows)]
        self._trails = [window.to_trails() for window in self._windows]
        self._evidence = [[*map(describe_evidence, trails)] for trails in self._trails]
        self._verdicts: dict[int, str] = {}

    def draw(self, robot: int, tick: int = 0) -> dict[str, Any]:
        """Return a drone's trail at a tick."""
        return self._evidence[self._find_window(tick)][robot]

    def note(self, robot: int, certificate: dict[str, Any]) -> None:
        """Keep the first node's value for later, since scoring it now would delay the stream."""
        if robot == 0:
            self._verdicts[certificate["number"]] = certificate["verdict"]

    def score(self) -> CaseRuns:
        """Judge each certified map. Its corrections carry a late node's pose up to the tick."""
        runs = CaseRuns()
        for tick, digits in self._verdicts.items():
            index, value = self._find_window(tick), Value.decode(bytes.fromhex(digits)).result
            flight = self._windows[index]
            if value is not None:
                newest = flight.odometry[:, -1]
                turns = Rotation.from_rotvec(newest[:, 3:] * [0, 0, 1])
                odometry = RigidTransform.from_components(newest[:, :3].copy(), turns)
                poses = {i: motion * odometry[i] for i, motion in value.corrections.items()}
                places = {i: pose.translation for i, pose in poses.items()}
                value = dataclasses.replace(value, poses=poses, positions=places)
            runs.append(CaseRun.judge(Case(self._trails[index], flight.truth[:, -1], 0), value, {}))
        return runs

    def _find_window(self, tick: int) -> int:
        return min(tick // HERTZ, len(self._windows) - 1)
