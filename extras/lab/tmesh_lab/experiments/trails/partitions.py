"""The table of partitions: seven real nodes split for two minutes, while their drones fly on."""

import contextlib
import math
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from tmesh.fusion import Value
from tmesh.node.client import Client
from tmesh.node.home import SWARM
from tmesh.node.streams.client import ClientStream, ClientTick
from tmesh.node.testnet import folders, running
from tmesh.simulation.network.channel import Channel, Medium
from tmesh.support.errors import ToolError
from tmesh_lab.experiments import live
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import Plan, format_figure, format_share
from tmesh_robots.simulation.flights import Flight, draw_flight
from tmesh_robots.simulation.levels import compare_levels
from tmesh_robots.simulation.missions import FREE_SECONDS

NODES, HERTZ, SPEED = 7, 1, 4.0

#: The seconds of the flight at which the network splits and heals, and its length.
SPLIT, HEALING, END = 50, 170, 190

#: The seconds within which the nodes must have compiled their kernels, and certified a map.
WARM_UP = 300

#: By name: the mission, and the size of the larger side. The formation is a ring with gaps of 5 m.
CASES = {
    f"{name}, {larger} : {NODES - larger}": (mission, larger)
    for name, mission in (("wander", "wander"), ("formation", "ring"))
    for larger in (4, 5)
}


class SplitChannel(Channel):
    """Loses all datagrams between the first `larger` agents and the others while a file exists."""

    larger: int
    switch: str

    @property
    def mean(self) -> float:
        return self.minimum

    def open(self, rng: np.random.Generator) -> Medium:
        return self

    def transmit(self, source: int, target: int) -> list[float]:
        """Return the delays of a datagram's copies."""
        is_cut = (source < self.larger) != (target < self.larger) and Path(self.switch).exists()
        return [] if is_cut else [self.minimum]


class _Result(NamedTuple):
    second: float  # of the flight, when the node gave it
    verdict: Value
    is_certified: bool


def measure_partitions(plan: Plan) -> Iterator[Row]:
    """Fly each case once, in real time. Only messages are cut off, and the ranges go on."""
    for name, port in zip(plan.select(CASES), live.PORTS, strict=False):
        mission, larger = CASES[name]
        seed = plan.seeds[0]
        flight = draw_flight(NODES, seed, mission=mission, speed=SPEED, seconds=END, heights=True)
        with tempfile.TemporaryDirectory() as place:
            homes, switch = folders(place, NODES, port), Path(place, "split")
            channel = f'model = "{__name__}:SplitChannel", minimum = {live.DELAY}'
            for home in homes:
                with (home / "node.toml").open("a", encoding="utf-8") as settings:
                    settings.write(f"\nchannel = {{{channel}, {larger = }, switch = '{switch}'}}\n")
            with running(homes):
                results = _fly(homes, flight, switch)
            yield {"case": name, **_judge(flight, results, larger), "tracks": _verify(homes[-1])}


def _fly(homes: Sequence[Path], flight: Flight, switch: Path) -> list[list[_Result]]:
    """Feed the nodes each second, and return each one's estimates and certified values."""
    results, start = [list[_Result]() for _ in homes], math.inf

    def read(stream: ClientStream, own: list[_Result]) -> None:
        for tick in stream:
            own.append(_Result(time.monotonic() - start, tick.estimate.verdict, False))
            threading.Thread(target=await_end, args=(tick, own), daemon=True).start()

    def await_end(tick: ClientTick, own: list[_Result]) -> None:
        if certificate := tick.certificate():
            own.append(_Result(time.monotonic() - start, certificate.verdict, True))

    with contextlib.ExitStack() as stack:
        streams = [
            stack.enter_context(
                Client(home).stream("poses", HERTZ, max_age=WARM_UP, record=home / "ticks")
            )
            for home in homes
        ]
        for arguments in zip(streams, results, strict=True):
            threading.Thread(target=read, args=arguments, daemon=True).start()
        for second, trails in enumerate(flight.replay()):
            if second > FREE_SECONDS:
                time.sleep(max(0, start + second - time.monotonic()))
            for stream, trail in zip(streams, trails, strict=True):
                stream.update(trail if second >= FREE_SECONDS else None, second)
            if second == FREE_SECONDS:
                _await_first_map(results)
                start = time.monotonic() - second
            elif second == SPLIT:
                switch.touch()
            elif second == HEALING:
                switch.unlink()
    return results


def _await_first_map(results: Sequence[list[_Result]]) -> None:
    deadline = time.monotonic() + WARM_UP
    while not all(any(each.is_certified and each.verdict.track for each in own) for own in results):
        if time.monotonic() > deadline:
            raise ToolError("the nodes certify no trails")
        time.sleep(0.1)


def _judge(flight: Flight, results: Sequence[list[_Result]], larger: int) -> Row:
    """Return the cells of a row. A side's poses count in its own nodes' estimates."""
    kept, delays, sides = list[bool](), list[float](), np.arange(NODES) < larger
    for node, own in enumerate(results):
        side, delay = np.flatnonzero(sides == sides[node]).tolist(), math.inf
        for second, verdict, is_certified in own:
            poses = verdict.answer.fixes if verdict.kind else {}
            if SPLIT < second < HEALING and not is_certified:
                kept += [drone in poses for drone in side]
            elif second > HEALING and is_certified and len(poses) == NODES:
                is_current = min(fix.time for fix in poses.values()) > 1000 * (HEALING - 2)
                delay = min(delay, second - HEALING if is_current else math.inf)
        delays.append(delay)
    broken, greatest = 0, 0.0
    for verdict in {each.verdict for own in results for each in own if each.verdict.result}:
        seconds = [round(verdict.result.times.get(drone, 0)) for drone in range(NODES)]
        truth = flight.truth[range(NODES), seconds]
        levels, errors = compare_levels(verdict.answer, truth, np.ones(NODES, np.bool_))
        broken += int((errors > levels).any(axis=1).sum())
        greatest = max(greatest, float(np.nan_to_num(errors[:, :2]).max()))
    return {
        "poses in the partition, %": format_share(float(np.mean(kept))),
        "all certified after, s": format_figure(max(delays), 1),
        "greatest error, m": format_figure(greatest, 2),
        "broken levels": broken,
    }


def _verify(home: Path) -> int:
    """Count the tracks that `tmesh verify` lists for a node's recording."""
    command = [sys.executable, "-m", "tmesh", "verify", f"{home}/ticks", f"--swarm={home / SWARM}"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise ToolError(f"tmesh verify refuses the recording: {done.stderr.strip()}")
    return sum(line.startswith("track ") for line in done.stdout.splitlines())
