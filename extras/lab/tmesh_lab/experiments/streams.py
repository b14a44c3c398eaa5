"""`tmesh measure streams`: times the ticks of real nodes, beside their slots and etcd's writes.

The swarms are those of the module `live`. One thread feeds all nodes over their control sockets.
A latency runs from a node's opening of a tick until that thread reads the result.
"""

import contextlib
import dataclasses
import itertools
import json
import selectors
import socket
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.node.client import Client
from tmesh.node.connection import open_socket_address
from tmesh.support import checks
from tmesh.support.errors import ToolError
from tmesh_lab.experiments import etcd, live

HERTZ = 10

#: The rates that the search for the highest one tries, and the share of ticks to be certified.
RATES, SUSTAINED = (2, 3, 5, 7, 10, 15, 20, 30, 45, 70), 0.9

#: The ticks before a measurement, and after it for the last certificates.
WARM_UP, COOL_DOWN = 5, 3

#: Slots and writes to etcd that are timed.
DECISIONS = 49

LANDMARKS = 4


class StreamSetup(NamedTuple):
    """A row of the table: a stream of a `kind` in a swarm, or with the kind "slot" its slots."""

    swarm: live.LiveCase
    kind: str = "point"
    finds_rate: bool = False
    dead: int = 0


_SEVEN, _SIXTEEN = live.LiveCase(), live.LiveCase(nodes=16)

#: Consecutive setups of one swarm share its processes.
SETUPS = {
    "points": StreamSetup(_SEVEN),
    "slots of points": StreamSetup(_SEVEN, "slot"),
    "maps": StreamSetup(_SEVEN, "map"),
    "points, highest rate": StreamSetup(_SEVEN, finds_rate=True),
    "maps, highest rate": StreamSetup(_SEVEN, "map", finds_rate=True),
    "points, two nodes dead": StreamSetup(_SEVEN, dead=2),
    "points, 20 % lost": StreamSetup(dataclasses.replace(_SEVEN, loss=0.2)),
    "points, two liars": StreamSetup(dataclasses.replace(_SEVEN, byzantine="selective")),
    "points, highest rate of 16 nodes": StreamSetup(_SIXTEEN, finds_rate=True),
    "maps, highest rate of 16 nodes": StreamSetup(_SIXTEEN, "map", finds_rate=True),
}
ETCD = "etcd, writes"

#: The columns after the name, each with its title and format.
COLUMNS = {
    "hertz": ("ticks/s", ".1f"),
    "certified": ("certified, %", ".1f"),
    "estimate_ms": ("estimate, ms", ".1f"),
    "certificate_ms": ("certificate, ms", ".1f"),
    "cpu_ms": ("CPU, ms", ".1f"),
    "growth_kb": ("growth, kB", ".0f"),
}

#: The row and column of each ratio's numerator and denominator.
RATIOS = {
    "estimate, beside etcd's write": (("points", "estimate_ms"), (ETCD, "certificate_ms")),
    "certificate, beside etcd's write": (("points", "certificate_ms"), (ETCD, "certificate_ms")),
    "certificate with two nodes dead, beside none": (
        ("points, two nodes dead", "certificate_ms"),
        ("points", "certificate_ms"),
    ),
    "CPU time of a tick, beside a slot's": (("points", "cpu_ms"), ("slots of points", "cpu_ms")),
}


def report(seconds: float, only: str) -> dict[str, dict[str, float]]:
    """Measure the setups that `only` selects, print their rows and ratios, and return the rows."""
    names, ports = checks.matching("only", only, [*SETUPS, ETCD]), iter(live.PORTS)
    print("| case |", " | ".join(title for title, _ in COLUMNS.values()), "|")
    print("|---|" + "--:|" * len(COLUMNS))
    rows = {}
    for name, row in _measure_setups(names, seconds, ports):
        rows[name] = row
        cells = (
            format(row[key], form) if key in row else "–" for key, (_, form) in COLUMNS.items()
        )
        print(f"| {name} |", " | ".join(cells), "|", flush=True)
    print("\n| ratio | × |\n|---|--:|")
    for name, ((upper, upper_key), (lower, lower_key)) in RATIOS.items():
        if upper_key in rows.get(upper, ()) and lower_key in rows.get(lower, ()):
            print(f"| {name} | {rows[upper][upper_key] / rows[lower][lower_key]:.2f} |")
    return rows


def _measure_setups(
    names: Sequence[str], seconds: float, ports: Iterator[int]
) -> Iterator[tuple[str, dict[str, float]]]:
    chosen = [name for name in SETUPS if name in names]
    for case, group in itertools.groupby(chosen, key=lambda name: SETUPS[name].swarm):
        with live.run_case(case, next(ports)) as (swarm, processes):
            for name in group:
                setup = SETUPS[name]
                for dead in processes[len(processes) - setup.dead :]:
                    dead.kill()
                running = swarm[: len(swarm) - setup.dead]
                if setup.kind == "slot":
                    yield name, _time_slots(swarm)
                elif setup.finds_rate:
                    yield name, _find_highest_rate(running, setup, seconds / 5)
                else:
                    yield name, measure_stream(running, setup, HERTZ, seconds)
    if ETCD in names and etcd.found():
        writes = etcd.writes(live.NODES, DECISIONS, live.DELAY, next(ports))
        yield ETCD, {"certificate_ms": 1e3 * float(np.median(writes))}


def _time_slots(swarm: Sequence[Path]) -> dict[str, float]:
    """Do a stream's job with slots: ten times a second, each node states a point and waits."""
    sensors, latencies = _Sensors("point", len(swarm)), list[float]()
    before, began = _read_costs(swarm), time.monotonic()
    for number in range(DECISIONS):
        time.sleep(max(0, began + number / HERTZ - time.monotonic()))
        with contextlib.ExitStack() as stack:
            selector = stack.enter_context(selectors.DefaultSelector())
            for robot, folder in enumerate(swarm):
                connection = stack.enter_context(_connect(folder))
                selector.register(connection, selectors.EVENT_READ, time.monotonic())
                slot = {"resource": "paced", "number": number}
                _send(connection, {"decide": slot | sensors.draw(robot)})
            while selector.get_map():
                if not (ready := selector.select(etcd.DEADLINE)):
                    raise ToolError("a slot got no certificate")
                for key, _ in ready:
                    latencies.append(time.monotonic() - key.data)
                    selector.unregister(key.fileobj)
    cpu_seconds, _ = _read_costs(swarm) - before
    return {
        "certificate_ms": 1e3 * float(np.median(latencies)),
        "cpu_ms": 1e3 * cpu_seconds / DECISIONS,
    }


def _find_highest_rate(
    swarm: Sequence[Path], setup: StreamSetup, seconds: float
) -> dict[str, float]:
    """Go up from 10 Hz while nearly all ticks are certified, or else down until they are."""

    def try_rates(rates: Sequence[int]) -> Iterator[dict[str, float]]:
        return (measure_stream(swarm, setup, rate, max(seconds, 10 / rate)) for rate in rates)

    def is_sustained(row: dict[str, float]) -> bool:
        return row["certified"] >= 100 * SUSTAINED

    start = RATES.index(HERTZ)
    rows = list(itertools.takewhile(is_sustained, try_rates(RATES[start:])))
    rows = rows or [next(filter(is_sustained, try_rates(RATES[:start][::-1])), {"hertz": 0.0})]
    return max(rows, key=lambda row: row["hertz"])


def measure_stream(
    swarm: Sequence[Path], setup: StreamSetup, hertz: float, seconds: float
) -> dict[str, float]:
    """Run a stream for `seconds`, and return its row: medians and means over the honest nodes.

    A tick counts as certified if its value is also backed. One that a node skips counts as not.
    The robots stand still and measure the setup's kind.
    """
    honest = swarm[: setup.swarm.honest]
    evidence = _Sensors(setup.kind, setup.swarm.nodes)
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        name = f"{setup.kind} {time.monotonic()}"  # a new stream has no stored bound to skip
        tracks = [_Track(stack, folder, name, hertz, evidence, a) for a, folder in enumerate(swarm)]
        for track in tracks:
            selector.register(track.connection, selectors.EVENT_READ, track)

        def listen(seconds: float) -> float:
            end = time.monotonic() + seconds
            while (left := end - time.monotonic()) > 0:
                for key, _ in selector.select(left):
                    key.data.read()
            return time.monotonic()

        listen(WARM_UP / hertz + 0.2)
        before, start = _read_costs(honest), listen(0)
        listen(seconds / 2)
        halfway, end = _read_costs(honest), listen(seconds / 2)
        after = _read_costs(honest)
        listen(COOL_DOWN / hertz)
    estimates, certificates, ticks = list[float](), list[float](), 0
    for track in tracks[: len(honest)]:
        opened = {tick: at for tick, at in track.opened.items() if start <= at < end}
        ticks += max(opened, default=-1) - min(opened, default=0) + 1
        estimates += [track.estimated[tick] - at for tick, at in opened.items()]
        certificates += [
            track.certified[t] - at for t, at in opened.items() if t in track.certified
        ]
    if not certificates:
        return {"hertz": ticks / len(honest) / (end - start), "certified": 0.0}
    return {
        "hertz": ticks / len(honest) / (end - start),
        "certified": 100 * len(certificates) / ticks,
        "estimate_ms": 1e3 * float(np.median(estimates)),
        "certificate_ms": 1e3 * float(np.median(certificates)),
        "cpu_ms": 1e3 * (after - before)[0] * len(honest) / ticks,
        "growth_kb": (after - halfway)[1] / 1e3,
    }


def _read_costs(swarm: Sequence[Path]) -> np.ndarray:
    """Return a node's mean processor seconds, and the bytes of its peak memory and its files."""
    costs = []
    for folder in swarm:
        status, files = Client(folder).status(), filter(Path.is_file, folder.iterdir())
        size = status["memory_bytes"] + sum(path.stat().st_size for path in files)
        costs.append((status["cpu_seconds"], size))
    return np.mean(costs, axis=0)


@contextlib.contextmanager
def _connect(folder: Path) -> Iterator[socket.socket]:
    with socket.socket(socket.AF_UNIX) as connection:
        with open_socket_address(folder) as address:
            connection.connect(address)
        yield connection


def _send(connection: socket.socket, fields: dict[str, Any]) -> None:
    connection.sendall(json.dumps(fields).encode() + b"\n")


class _Sensors:
    """Draws evidence with 3 cm of noise: one point, or all robots and landmarks in a yard."""

    def __init__(self, kind: str, robots: int) -> None:
        self._kind, self._robots, self._rng = kind, robots, np.random.default_rng(0)
        places = self._rng.uniform(0, [20, 20, 5], (robots + LANDMARKS, 3))
        turns = Rotation.random(robots, rng=self._rng)
        self._views = [turns[robot].apply(places - places[robot]) for robot in range(robots)]

    def draw(self, robot: int) -> dict[str, Any]:
        points = self._rng.normal(self._views[robot if self._kind == "map" else 0], 0.03).tolist()
        if self._kind == "point":
            return {"kind": "point", "evidence": points[-1]}
        agents = {other: points[other] for other in range(self._robots) if other != robot}
        landmarks = {f"mark {n}": point for n, point in enumerate(points[self._robots :])}
        return {"kind": "map", "evidence": {"agents": agents, "landmarks": landmarks}}


class _Track:
    """The command `track` at one node. It answers each tick's end with new evidence."""

    def __init__(
        self,
        stack: contextlib.ExitStack,
        folder: Path,
        resource: str,
        hertz: float,
        sensors: _Sensors,
        robot: int,
    ) -> None:
        self.connection = stack.enter_context(_connect(folder))
        self._sensors, self._robot, self._rest = sensors, robot, b""
        #: Times of `time.monotonic`, by tick.
        self.opened, self.estimated, self.certified = (dict[int, float]() for _ in range(3))
        _send(self.connection, {"track": {"resource": resource, "hertz": hertz}})
        _send(self.connection, sensors.draw(robot))

    def read(self) -> None:
        data, now = self.connection.recv(1 << 16), time.monotonic()
        *lines, self._rest = (self._rest + data).split(b"\n")
        for reply in filter(None, map(json.loads, lines if data else ['{"error": "it stopped"}'])):
            if "error" in reply:
                raise ToolError(f"node {self._robot}: {reply['error']}")
            if reply["final"]:
                _send(self.connection, self._sensors.draw(self._robot))
                if reply["certificate"] and reply["backed"]:
                    self.certified[reply["number"]] = now
            elif not reply["count"]:
                self.opened[reply["number"]], self.estimated[reply["number"]] = reply["opened"], now
