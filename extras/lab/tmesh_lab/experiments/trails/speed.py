"""The table of speed: an acquisition and a tracking tick on each computer, beside the peers."""

import math
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import cache, cached_property, partial

from tmesh.core.config import CoreConfig
from tmesh.support.errors import NotSupported, ToolError
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails import peer_times
from tmesh_lab.experiments.trails.cases import Plan, format_figure
from tmesh_lab.experiments.trails.computers import (
    ECPIX_5,
    K26,
    KRIA,
    PI_5,
    ULX3S,
    ZU7EV,
    ZYNQ,
    ArmHost,
)
from tmesh_lab.experiments.trails.tracking_speed import TimedMission, list_tracking_rows
from tmesh_lab.experiments.trails.workload import FusionSeries, KernelCall, record_acquisition
from tmesh_robots.poses.trails.recipe import RECIPE
from tmesh_robots.simulation.flights import draw_flight

SIZES = 16, 64, 256

#: The search is an acquisition's first calls of RELAX. Like the peers, it has only range rows.
_SEARCH = len(RECIPE.search)


class TimedSwarm:
    """The flights of honest robots of one number. Each part is measured when a row needs it."""

    def __init__(self, mission: TimedMission, seed: int) -> None:
        self.robots, self.mission = mission.robots, mission
        self.flight = draw_flight(self.robots, seed)

    @cached_property
    def acquisition(self) -> FusionSeries:
        return record_acquisition(self.flight)

    @property
    def search(self) -> Sequence[KernelCall]:
        return self.acquisition.time_model(1).calls[:_SEARCH]

    @cached_property
    def float_seconds(self) -> float:
        """The time of float32 C for the steps of the search."""
        return peer_times.time_float_step(self.flight) * sum(call.steps for call in self.search)

    @cached_property
    def marquardt_seconds(self) -> float:
        return peer_times.time_marquardt(self.flight)


#: The titles of a row's two halves, and the function that gives a swarm's figure in each.
_Titles = tuple[str, str]
_Measure = Callable[[TimedSwarm], tuple[float, float]]


def measure_speed(plan: Plan) -> Iterator[Row]:
    """Time the flights of the first seed. A row whose tool is missing has dashes."""
    seed = plan.seeds[0]
    find_mission = cache(partial(TimedMission, seed=seed))
    swarms = [TimedSwarm(find_mission(robots), seed) for robots in SIZES]
    rows = {
        name: partial(_measure_row, titles, measure, swarms)
        for name, titles, measure in _list_rows()
    } | list_tracking_rows(find_mission)
    for name in plan.select(rows):
        yield {"work": name, **rows[name]()}


def _list_rows() -> Iterator[tuple[str, _Titles, _Measure]]:
    times = "acquire {}, ms", "track {}, ms"
    for name, time_series in _list_computers().items():
        yield name, times, partial(_to_milliseconds, partial(_time_fusions, time_series))
    for name, time_peer in _PEERS.items():
        yield f"{name} (measured)", times, partial(_to_milliseconds, time_peer)
    configs = {engine.name: engine.config for engine in (ULX3S, ECPIX_5, ZYNQ, K26, ZU7EV)}
    for name, config in configs.items():
        yield f"`{name}` ties", ("C, {}, MHz", "LM, {}, MHz"), partial(_find_ties, config)
    for name, config in configs.items():
        yield f"`{name}` holds", ("acquire {}, %", "track {}, %"), partial(_find_shares, config)
    costs = "tick of {}, exchanges", "tick of {}, 1,000 cycles"
    for name, config in configs.items():
        yield f"`{name}` spends", costs, partial(_count_tick, config)


def _list_computers() -> dict[str, Callable[[FusionSeries], float]]:
    """Return the function that gives each computer's seconds, by the name of its row."""
    return {
        "server, 1 thread (measured)": lambda series: series.time_model(1).seconds,
        "server, 2 threads (measured)": lambda series: series.time_model(2).seconds,
        "server + ULX3S 25F (simulated)": ULX3S.estimate_seconds,
        "server + ECPIX-5 (simulated)": ECPIX_5.estimate_seconds,
        "server + Zynq-7020 (simulated, assumed clock)": ZYNQ.estimate_seconds,
        "server + K26 (simulated, assumed clock)": K26.estimate_seconds,
        "server + ZU7EV (simulated, assumed clock)": ZU7EV.estimate_seconds,
        "Pi 5, 1 thread (estimated)": partial(_estimate_model, PI_5, threaded=False),
        "Pi 5, 4 threads (estimated)": partial(_estimate_model, PI_5, threaded=True),
        "Pi 5 + ECPIX-5 (estimated)": partial(ECPIX_5.estimate_seconds, host=PI_5),
        "Kria's A53, 1 thread (estimated)": partial(_estimate_model, KRIA, threaded=False),
        "Kria's A53, 4 threads (estimated)": partial(_estimate_model, KRIA, threaded=True),
        "Kria's A53 + K26 (estimated, assumed clock)": partial(K26.estimate_seconds, host=KRIA),
    }


_PEERS: dict[str, _Measure] = {
    "search alone: `model`": lambda swarm: (sum(call.seconds for call in swarm.search), math.nan),
    "search alone: float32 C": lambda swarm: (swarm.float_seconds, math.nan),
    "search alone: Levenberg–Marquardt": lambda swarm: (swarm.marquardt_seconds, math.nan),
    "from the truth: EKF": lambda swarm: (math.nan, swarm.mission.ekf_seconds),
    "from the truth: bank of 32 EKFs": lambda swarm: (math.nan, swarm.mission.bank_seconds),
    "from the truth: GTSAM": lambda swarm: (
        peer_times.time_gtsam_batch(swarm.flight),
        peer_times.time_gtsam_update(swarm.mission.tracked_flight),
    ),
}


def _measure_row(titles: _Titles, measure: _Measure, swarms: Sequence[TimedSwarm]) -> Row:
    try:
        figures = [measure(swarm) for swarm in swarms]
    except (NotSupported, ToolError) as error:
        print(f"tmesh: {error}", file=sys.stderr)
        figures = [(math.nan, math.nan)] * len(swarms)
    return {
        title.format(swarm.robots): format_figure(figure, 1 if 0 < figure < 10 else 0)
        for title, half in zip(titles, zip(*figures, strict=True), strict=True)
        for swarm, figure in zip(swarms, half, strict=True)
    }


def _to_milliseconds(measure: _Measure, swarm: TimedSwarm) -> tuple[float, float]:
    acquisition, tick = measure(swarm)
    return 1e3 * acquisition, 1e3 * tick


def _time_fusions(
    time_series: Callable[[FusionSeries], float], swarm: TimedSwarm
) -> tuple[float, float]:
    return time_series(swarm.acquisition), time_series(swarm.mission.series) / swarm.mission.ticks


def _estimate_model(host: ArmHost, series: FusionSeries, *, threaded: bool) -> float:
    return host.estimate_seconds(series.time_model(1), threaded=threaded)


def _find_ties(config: CoreConfig, swarm: TimedSwarm) -> tuple[float, float]:
    """Return the MHz at which an engine searches as fast as each peer, if the search fits it."""
    _, engine = swarm.acquisition.count_engine(config)
    if any(call is left for call in swarm.search for left in engine.left_over):
        return math.nan, math.nan
    megacycles = engine.cycles_after[_SEARCH - 1] / 1e6
    return megacycles / swarm.float_seconds, megacycles / swarm.marquardt_seconds


def _find_shares(config: CoreConfig, swarm: TimedSwarm) -> tuple[float, float]:
    """Return the per cent of the steps that run on the chip, in an acquisition and in ticks."""

    def find_share(series: FusionSeries) -> float:
        left_over = sum(call.steps for call in series.count_engine(config)[1].left_over)
        return 100 - 100 * left_over / sum(call.steps for call in series.time_model(1).calls)

    return find_share(swarm.acquisition), find_share(swarm.mission.series)


def _count_tick(config: CoreConfig, swarm: TimedSwarm) -> tuple[float, float]:
    """Return the exchanges and the thousands of cycles of a mean tick on an engine."""
    _, engine = swarm.mission.series.count_engine(config)
    return engine.exchanges / swarm.mission.ticks, engine.cycles / swarm.mission.ticks / 1e3
