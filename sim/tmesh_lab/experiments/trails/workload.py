"""The cost of an acquisition or a tick: measured on `model`, and counted for the engines."""

import copy
import dataclasses
import functools
import itertools
import os
from collections.abc import Callable, Sequence
from typing import NamedTuple
from unittest import mock

from tmesh.core.config import CoreConfig
from tmesh.core.devices import Device
from tmesh.core.devices.model import ModelDevice
from tmesh.core.devices.relax_operands import Operands
from tmesh.core.devices.requests import Script
from tmesh.core.isa.relax import HYPOTHESES, RelaxReply
from tmesh.fusion import fuse
from tmesh.fusion.trails.kind import TrailKind
from tmesh.simulation.swarm.flights import Flight
from tmesh.simulation.swarm.missions import FIRST_KEYFRAME
from tmesh_lab.experiments.trails.stopwatch import time_call
from tmesh_sim.engine_cycles import CountingDevice

#: Turns of which the fastest counts: on a shared machine the others measure the neighbours.
TURNS = 3


class KernelCall(NamedTuple):
    """A run of the kernel of RELAX."""

    steps: int
    seconds: float
    reply: RelaxReply


class TimedModel(ModelDevice):
    """A `model` that lists its runs of RELAX."""

    def __init__(self) -> None:
        super().__init__(TrailKind.config)
        self.calls: list[KernelCall] = []

    def _run_relax(self, operands: Operands) -> RelaxReply:
        framework, _, _, schedule, *_ = operands
        seconds, reply = time_call(functools.partial(super()._run_relax, operands))
        steps = HYPOTHESES * len(framework.rows) * len(schedule)
        self.calls.append(KernelCall(steps, seconds, reply))
        return reply


class ReplayedEngine(CountingDevice):
    """An engine whose RELAX answers from the `calls` of `model`, so only its host takes time."""

    def __init__(self, config: CoreConfig, calls: Sequence[KernelCall]) -> None:
        super().__init__(config)
        self._calls = iter(calls)
        #: The calls that exceed the chip, which the host must compute.
        self.left_over: list[KernelCall] = []
        #: The engine's cycles at the end of each call.
        self.cycles_after: list[int] = []
        self.counting_seconds = 0.0

    def _run_relax(self, operands: Operands) -> RelaxReply:
        call = next(self._calls)
        if self.fallbacks["capacity"] > len(self.left_over):
            self.left_over.append(call)
        self.cycles_after.append(self.cycles)
        return call.reply

    def _count_script(self, script: Script) -> None:
        self.counting_seconds += time_call(functools.partial(super()._count_script, script))[0]


@dataclasses.dataclass(frozen=True)
class HostWork:
    """A processor's part of some fusions, as measured here."""

    python_seconds: float  #: all but the kernel of RELAX
    calls: Sequence[KernelCall]

    @property
    def seconds(self) -> float:
        """The time of the whole."""
        return self.python_seconds + sum(call.seconds for call in self.calls)


class FusionSeries:
    """Fusions that can run again on any device. Each measurement is made once, and kept."""

    def __init__(self, fusions: Sequence[Callable[[Device], object]]) -> None:
        self.fusions = fusions
        self.time_model = functools.cache(self._time_model)
        self.count_engine = functools.cache(self._count_engine)

    def _time_model(self, threads: int) -> HostWork:
        turns = []
        with mock.patch.dict(os.environ, TMESH_THREADS=str(threads)):
            for _ in range(TURNS):
                seconds = self._time_fusions(model := TimedModel())
                in_kernel = sum(call.seconds for call in model.calls)
                turns.append(HostWork(seconds - in_kernel, model.calls))
        return min(turns, key=lambda work: work.seconds)

    def _count_engine(self, config: CoreConfig) -> tuple[HostWork, ReplayedEngine]:
        turns = []
        for _ in range(TURNS):
            engine = ReplayedEngine(config, self.time_model(1).calls)
            turns.append(self._time_fusions(engine) - engine.counting_seconds)
        return HostWork(min(turns), engine.left_over), engine

    def _time_fusions(self, device: Device) -> float:
        return sum(time_call(functools.partial(fusion, device))[0] for fusion in self.fusions)


def record_acquisition(flight: Flight, faults: int) -> FusionSeries:
    """Return the fusion of a flight's trails from nothing."""
    return FusionSeries([functools.partial(fuse, flight.to_trails(), faults)])


def record_ticks(flight: Flight, faults: int, skipped: int) -> FusionSeries:
    """Return a tick for each keyframe after a flight's first map, but for the first `skipped`."""
    replay, ticks = itertools.islice(flight.replay(), FIRST_KEYFRAME, None), []
    fused = fuse(next(replay), faults)
    for trails in replay:
        previous, fused = fused, fuse(trails, faults, previous=fused)
        # Each trail now holds its report, which a shallow copy keeps while the trail records on.
        ticks.append(functools.partial(fuse, [*map(copy.copy, trails)], faults, previous=previous))
    return FusionSeries(ticks[skipped:])
