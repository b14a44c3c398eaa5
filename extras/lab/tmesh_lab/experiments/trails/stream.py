"""The table of streams: real node processes track the drones of a simulated flight."""

import dataclasses
import math
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.fusion import Value
from tmesh.fusion.plain import describe_evidence
from tmesh.support.errors import ToolError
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
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.missions import FREE_SECONDS

#: The percentage of certified ticks at which a swarm sustains a rate.
SUSTAINED = 99

#: The short streams within which the nodes must have loaded their kernels.
WARM_UPS = 20

#: By name: the swarm, the rates to try in turn, and the seconds that each seed adds to a stream.
SWARMS = {
    "seven nodes": (live.LiveCase(kind="point"), (5,), 2),
    "seven nodes, 20 % lost": (live.LiveCase(kind="point", loss=0.2), (2,), 0.5),
    "seven nodes, highest rate": (live.LiveCase(kind="point"), (7, 10, 15, 20), 1.1),
}


def measure_stream(plan: Plan) -> Iterator[Row]:
    """Fly one mission with each swarm. A row shows its last sustained rate, or else its first."""
    names = plan.select(SWARMS)
    SwarmSetup(7, 2).run(range(1))  # compiles into the cache, so that the nodes need not
    for name, port in zip(names, live.PORTS, strict=False):
        swarm, rates, seconds_per_seed = SWARMS[name]
        seed, seconds = plan.seeds[0], math.ceil(seconds_per_seed * len(plan.seeds))
        with live.run_case(swarm, port) as (folders, _):
            if not any(_fly(folders, swarm, seed, 5, 1)[0] for _ in range(WARM_UPS)):
                raise ToolError("the nodes certify no trails")
            best: Row = {}
            for hertz in rates:
                certified, row = _fly(folders, swarm, seed, hertz, seconds)
                if certified < SUSTAINED:
                    break
                best = row
        yield {"swarm": name, **(best or row)}


def _fly(
    folders: Sequence[Path], swarm: live.LiveCase, seed: int, hertz: int, seconds: int
) -> tuple[float, Row]:
    """Run one stream. Return its percentage of certified ticks, and its cells of the table."""
    source = Replay(len(folders), seed, hertz, seconds)
    row = streams.measure_stream(
        folders, streams.StreamSetup(swarm, "trail"), hertz, seconds, source
    )
    runs = source.score()
    return row["certified"], {
        "ticks/s": format_figure(row["hertz"], 1),
        "certified, %": format_figure(row["certified"], 1),
        "certificate, ms": format_figure(row.get("certificate_ms", math.nan), 0),
        "CPU of a node, ms": format_figure(row.get("cpu_ms", math.nan), 0),
        "published, %": format_share(runs.placed if runs else math.nan),
        "RMSE, m": format_figure(runs.error),
    }


class Replay:
    """Gives each node its trail, with new odometry in each tick and new ranges in each second."""

    def __init__(self, drones: int, seed: int, hertz: int, seconds: int) -> None:
        end = FREE_SECONDS + seconds + (streams.WARM_UP + streams.COOL_DOWN) // hertz + 2
        self._flight, self._hertz = draw_flight(drones, seed, seconds=end + 1), hertz
        self._evidence: list[list[dict[str, Any]]] = []
        self._verdicts: dict[int, str] = {}
        for second, trails in enumerate(self._flight.replay()):
            for step in range(hertz if FREE_SECONDS <= second < end else 0):
                share = step / hertz
                poses = [1 - share, share] @ self._flight.odometry[:, second : second + 2]
                for trail, pose in zip(trails, poses, strict=True):
                    if trail is not None and step:
                        trail.add_odometry(second + share, pose)
                self._evidence.append([*map(describe_evidence, trails)])

    def draw(self, robot: int, tick: int = 0) -> dict[str, Any]:
        """Return a drone's trail at a tick."""
        return self._evidence[min(tick, len(self._evidence) - 1)][robot]

    def note(self, robot: int, certificate: dict[str, Any]) -> None:
        """Keep a value of the first node each second. Scoring it now would delay the stream."""
        second, step = divmod(certificate["number"], self._hertz)
        if robot == step == 0 and certificate["number"] < len(self._evidence):
            self._verdicts[FREE_SECONDS + second] = certificate["verdict"]

    def score(self) -> CaseRuns:
        """Judge each kept map. Its corrections carry a late node's pose up to the tick."""
        runs, trails = CaseRuns(), self._flight.to_trails()
        for second, digits in self._verdicts.items():
            value = Value.decode(bytes.fromhex(digits)).result
            if value is not None:
                newest = self._flight.odometry[:, second]
                turns = Rotation.from_rotvec(newest[:, 3:] * [0, 0, 1])
                odometry = RigidTransform.from_components(newest[:, :3].copy(), turns)
                poses = {i: motion * odometry[i] for i, motion in value.corrections.items()}
                places = {i: pose.translation for i, pose in poses.items()}
                value = dataclasses.replace(value, poses=poses, positions=places)
            runs.append(CaseRun.judge(Case(trails, self._flight.truth[:, second], 0), value, {}))
        return runs
