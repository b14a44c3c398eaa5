"""The computers of the table of speed, with all that its estimates assume."""

import dataclasses
import functools

import numpy as np

from tmesh.core.config import CONFIGS, CoreConfig
from tmesh_lab.experiments.trails.small_core import A53, A76, ArmCore, estimate_step
from tmesh_lab.experiments.trails.stopwatch import time_call
from tmesh_lab.experiments.trails.workload import FusionSeries, HostWork
from tmesh_robots.relax.commands import HYPOTHESES, MAX_ROWS
from tmesh_robots.relax.tuned.relax import MIN_SHARED_STEPS, relax
from tmesh_robots.relax.tuned.short_lanes import NeonEmitter
from tmesh_robots.sim.relax_operands import draw_operands

#: No tool has timed the Xilinx parts. Their rows show what this clock of RELAX would give.
ASSUMED_CLOCK_HZ = 200e6


@dataclasses.dataclass(frozen=True)
class ArmHost:
    """A robot's computer with four cores."""

    core: ArmCore
    python_slowdown: float  #: assumed, beside a server's core

    def estimate_seconds(self, work: HostWork, *, threaded: bool = True) -> float:
        """Scale the `work` of one thread here. Raises `ToolError` without llvm-mca."""
        wide, narrow = NeonEmitter.widths
        alone = estimate_step(self.core, wide)
        shared = estimate_step(self.core, narrow) * narrow / HYPOTHESES if threaded else alone
        kernel = sum(
            call.seconds / _time_step() * (shared if call.steps >= MIN_SHARED_STEPS else alone)
            for call in work.calls
        )
        return self.python_slowdown * work.python_seconds + kernel


PI_5, KRIA = ArmHost(A76, 2.5), ArmHost(A53, 12)


@dataclasses.dataclass(frozen=True)
class FpgaSetup:
    """An engine with its link. Host, link and chip are assumed never to work at the same time."""

    name: str  #: of its configuration
    clock_hz: float = ASSUMED_CLOCK_HZ
    byte_seconds: float = 0  #: beyond the engine's own cycles for transfers, which cover a DMA
    exchange_seconds: float = 1e-4

    @property
    def config(self) -> CoreConfig:
        """The engine at this clock, which also sets the slower clock of its other units."""
        return dataclasses.replace(CONFIGS[self.name], clock_hz=self.clock_hz)

    def estimate_seconds(self, series: FusionSeries, host: ArmHost | None = None) -> float:
        """Return the time of a `series`, by default with one thread of this processor as host."""
        work, engine = series.count_engine(self.config)
        link = self.byte_seconds * (engine.sent + engine.received)
        link += self.exchange_seconds * engine.exchanges
        on_host = host.estimate_seconds(work) if host else work.seconds
        return on_host + link + engine.cycles / self.clock_hz


ULX3S = FpgaSetup("ulx3s-25f-trail", CONFIGS["ulx3s-25f-trail"].clock_hz, 10 / 3e6, 3e-3)
ECPIX_5 = FpgaSetup("ecpix5-trail", CONFIGS["ecpix5-trail"].clock_hz, 8 / 1e9)
ZYNQ, K26, ZU7EV = map(FpgaSetup, ("zynq7020-trail", "k26-trail", "zu7ev-trail"))


@functools.cache
def _time_step() -> float:
    """Time a step here on the longest links, where only the loops that llvm-mca sees count."""
    drawn, start, silenced, schedule = draw_operands(
        np.random.default_rng(0), extreme=False, sweeps=50
    )
    drawn.links["planar"], drawn.links["rows"] = False, MAX_ROWS
    rows = np.resize(drawn.rows, MAX_ROWS * len(drawn.links))
    operands = dataclasses.replace(drawn, rows=rows), start, silenced, schedule, False
    seconds = min(time_call(lambda: relax(*operands, threads=1))[0] for _ in range(30))
    return seconds / (HYPOTHESES * len(rows) * len(schedule))
