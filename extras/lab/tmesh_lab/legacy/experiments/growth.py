"""`tmesh measure growth`: how the core's gossip scales with agents, events and lanes.

An event combines the states of two agents, and a lane is a hardware pipeline that executes events.
The experiment also measures how busy the lanes are, and the cycles that each command takes.
"""

import dataclasses
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Literal

import numpy as np
from matplotlib.figure import Figure

from tmesh.core.config import CoreConfig
from tmesh.core.devices import Device, open_device
from tmesh.core.devices.engine import EngineDevice
from tmesh.core.isa.packets import Counter
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.reference import SYMMETRIC, partial_swap
from tmesh.support.figures import write
from tmesh_legacy.resident import schedule
from tmesh_legacy.resident.client import EVENTS as PACKET

#: Agents at a fixed number of events, and events at a fixed number of agents.
AGENTS, EVENTS = (100, 1_000, 10_000, 100_000), (20_000, 40_000, 80_000, 160_000)

#: Multipliers of a lane, and the contracting ones among them: a new state takes 45.
MULTIPLIERS, USEFUL = 48, 45

#: The commands in a batch, for the throughput of back-to-back commands.
ROUNDS = 2_000

#: The reasons for an idle lane: see `Use`.
CAUSES = ("empty", "held", "starved", "other")

#: Devices that are compared.
DEVICES = ("reference", "model", "verilator")


@dataclasses.dataclass(frozen=True)
class GrowthPoint:
    """One measurement of gossip: the mean nanoseconds and clock cycles to combine two states.

    The `device` had `lanes` lanes, and combined `events` random pairs among `agents` agents.
    """

    device: str
    lanes: int
    agents: int
    events: int
    nanoseconds: float
    cycles: float | None


def points(seed: int) -> Iterator[GrowthPoint]:
    """Time several runs of gossip, and yield each run's nanoseconds and cycles per pair of states.

    The runs vary first the number of agents, then the number of pairs to combine, then the lanes.
    """
    for agents in AGENTS:
        yield from (_point(device, 1, agents, EVENTS[0], seed) for device in DEVICES)
    for events in EVENTS:
        yield from (_point(device, 1, 4096, events, seed) for device in DEVICES)
    for lanes in (2, 3):
        yield _point("verilator", lanes, 4096, EVENTS[-1], seed)


def _point(name: str, lanes: int, agents: int, events: int, seed: int) -> GrowthPoint:
    pairs = _draw_pairs(agents, events, seed)
    with open_device(name, _config(lanes, agents)) as device:
        device.load(np.zeros((agents, 3)))
        seconds = []
        for _ in range(3):
            before, start = device.cycles, time.perf_counter()
            device.gossip(pairs, partial_swap(0.5))
            seconds.append(time.perf_counter() - start)
        cycles = None if device.cycles is None else (device.cycles - (before or 0)) / events
    return GrowthPoint(name, lanes, agents, events, min(seconds) / events * 1e9, cycles)


def _draw_pairs(agents: int, events: int, seed: int) -> IntArray:
    rng = np.random.default_rng(seed)
    first = rng.integers(0, agents, events)
    return np.stack([first, (first + rng.integers(1, agents, events)) % agents], axis=1)


def _config(lanes: int, agents: int) -> CoreConfig:
    link = 64 if lanes == 1 else 128
    return CoreConfig(lanes=0, gossip_lanes=lanes, agents=agents, link=link, cordics=0)


def rounds(seed: int) -> Iterator[tuple[str, int, float]]:
    """Time the core's commands in clock cycles, and yield (name, latency, interval) for each.

    The latency is that of a single command. The interval is the mean cycles per command in a batch.
    """
    rng = np.random.default_rng(seed)
    agents, heard = rng.integers(0, 4096, ROUNDS), rng.integers(0, 4096, (ROUNDS, 8))
    pairs = np.arange(4096).reshape(-1, 2)[:ROUNDS]

    def update(kappa: int) -> Callable[[Device, int], object]:
        return lambda device, n: device.update(agents[:n], heard[:n], kappa)

    opinions = rng.uniform(-1, 1, (ROUNDS, 10))

    def audit(device: Device, n: int) -> object:
        own, *heard, claimed = opinions[:n].T
        return device.audit(own, np.transpose(heard), claimed, 4)

    works: dict[str, Callable[[Device, int], object]] = {
        **{f"round, k = 8, κ = {kappa}": update(kappa) for kappa in (1, 2, 4, 8)},
        "observe": lambda device, n: device.observe(agents[:n]),
        "swap test": lambda device, n: device.swap_test(pairs[:n]),
        "audit, d = 8, κ = 4": audit,
        "weighted operation, first written": lambda device, n: device.gossip(pairs[:n], SYMMETRIC),
        "weighted operation, both written": lambda device, n: device.gossip(
            pairs[:n], SYMMETRIC, "both"
        ),
    }
    with open_device("verilator", "sim-gossip") as device:
        device.load(np.zeros((4096, 3)))
        for work, call in works.items():
            cycles = []
            for count in (1, ROUNDS):
                before = device.cycles or 0
                call(device, count)
                cycles.append((device.cycles or 0) - before)
            yield work, cycles[0], cycles[1] / ROUNDS


@dataclasses.dataclass(frozen=True)
class Use:
    """How the core's lanes spent their cycles during gossip, as shares that sum to 1.

    - useful: combining a pair of states.
    - empty: idle in a cycle in which other lanes work.
    - held: waiting for an earlier result.
    - starved: waiting for the link to the host, or for the pipeline to drain.
    - other: loading the unitary, and handling headers and replies.
    """

    lanes: int
    write: str
    useful: float
    empty: float
    held: float
    starved: float
    other: float


def uses(seed: int, most: int = 3, events: int = EVENTS[-1]) -> Iterator[Use]:
    """Measure how busy cores with 1 to `most` lanes are, in gossip among 4,096 agents.

    `events` is the number of random pairs of states to combine. Each core is measured in two modes:
    writing back only the first state of each pair, and writing back both.
    """
    kinds: tuple[Literal["first", "both"], ...] = ("first", "both")
    pairs = _draw_pairs(4096, events, seed)
    for lanes in range(1, most + 1):
        with open_device("verilator", _config(lanes, 4096)) as device:
            assert isinstance(device, EngineDevice)
            device.load(np.zeros((4096, 3)))
            for kind in kinds:
                before, start = device.counters(), device.cycles
                device.gossip(pairs, partial_swap(0.5), kind)
                spent = {k: count - before[k] for k, count in device.counters().items()}
                cycles = device.cycles - start
                useful = spent[Counter.EVENTS] / lanes / cycles
                held, starved = (spent[k] / cycles for k in (Counter.HELD, Counter.STARVED))
                # For second halves of events the core may take fewer bundles than were scheduled.
                filled = max(useful, sum(_count_bundles(pairs, kind == "both", lanes)) / cycles)
                rest = 1 - filled - held - starved
                yield Use(lanes, kind, useful, filled - useful, held, starved, rest)


def _count_bundles(pairs: IntArray, both: bool, lanes: int) -> Iterator[int]:
    """Yield how many bundles (cycles of the lanes) the core needs for each packet of gossip.

    `pairs` lists the agents to combine, and is split into packets of `PACKET` pairs. `both` says
    whether both states of a pair are written back.
    """
    from tmesh_legacy.hw.resident import distance

    for first in range(0, len(pairs), PACKET):
        part = pairs[first : first + PACKET]
        yield int(schedule.bundles(part, both, 4096, lanes, distance(lanes)).max()) + 1


def picture(measured: list[GrowthPoint], path: Path) -> None:
    """Plot the gossip measurements, and save the figure at `path`.

    One panel shows multiplications per cycle against the lanes' number of hardware multipliers. It
    counts only the multiplications that compute a new state. The other panel shows the time per
    pair of states against the number of agents.
    """
    figure = Figure(figsize=(9, 3.8), layout="constrained")
    roof, cost = figure.subplots(1, 2)
    # For each number of lanes, keep the last point, which has the most events.
    widest = {p.lanes: p for p in measured if p.cycles is not None}
    multipliers = [MULTIPLIERS * lanes for lanes in widest]
    useful = [USEFUL / (p.cycles or 1) for p in widest.values()]
    roof.plot([0, 156], [0, 156], color="grey", label="every multiplier, every cycle")
    roof.plot(multipliers, useful, "o", label="random pairs, 1 to 3 lanes")
    roof.set(xlabel="multipliers (156 on an LFE5U-85F)", ylabel="useful multiplications per cycle")
    for name in DEVICES:
        row = [p for p in measured if p.device == name and p.events == EVENTS[0] and p.lanes == 1]
        row = sorted({p.agents: p for p in row}.values(), key=lambda p: p.agents)
        cost.plot([p.agents for p in row], [p.nanoseconds for p in row], "o-", label=name)
    cost.set(xscale="log", yscale="log", xlabel="agents", ylabel="ns per meeting")
    for axes in (roof, cost):
        axes.grid(alpha=0.3)
        axes.legend(frameon=False)
    write(figure, path)


def report(seed: int, path: Path) -> dict[str, Any]:
    """Measure how gossip on the core scales, print tables, and save plots at `path`.

    Returns the measurements as JSON values.
    """
    measured = []
    print("| device | lanes | agents | events | ns per event | cycles per event |")
    print("|---|--:|--:|--:|--:|--:|")
    for p in points(seed):
        measured.append(p)
        cycles = "" if p.cycles is None else f"{p.cycles:.3f}"
        figures = f"{p.lanes} | {p.agents:,} | {p.events:,} | {p.nanoseconds:,.0f}"
        print(f"| {p.device} | {figures} | {cycles} |", flush=True)
    columns = ("lanes", "written", "useful slots", "useful multiplications", *CAUSES)
    print(f"\n| {' | '.join(columns)} |\n|--:|---|{'--:|' * (len(columns) - 2)}")
    slots = []
    for use in uses(seed):
        slots.append(use)
        shares = [use.useful, use.useful * USEFUL / MULTIPLIERS]
        shares += [getattr(use, cause) for cause in CAUSES]
        row = " | ".join(f"{share:.4f}" for share in shares)
        print(f"| {use.lanes} | {use.write} | {row} |", flush=True)
    print("\n| command | cycles alone | one after another |\n|---|--:|--:|")
    commands = []
    for work, alone, following in rounds(seed):
        commands.append({"command": work, "alone": alone, "following": following})
        print(f"| {work} | {alone} | {following:.0f} |", flush=True)
    picture(measured, path)
    return {
        "events": [dataclasses.asdict(entry) for entry in measured],
        "slots": [dataclasses.asdict(entry) for entry in slots],
        "commands": commands,
    }
