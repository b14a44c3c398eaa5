"""The first part of `tmesh measure speedup`: simulated boards for trails beside software.

Each fusion is simulated once, since 64 robots take minutes. The host's time for a datagram must be
known before, and comes from calls of a single sweep.
"""

import dataclasses
import functools
import itertools
import math
import os
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from unittest import mock

import numpy as np

from tmesh.core.config import CONFIGS
from tmesh.core.devices import Device, open_device
from tmesh.core.devices.relax import count_room
from tmesh.core.numeric import FloatArray
from tmesh.fusion import fuse
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.acquisition.starts import scatter_nodes
from tmesh.fusion.trails.graph.factor_graph import build_factor_graph
from tmesh.fusion.trails.graph.known import fix_anchors
from tmesh.fusion.trails.graph.poses import XYZ
from tmesh.fusion.trails.graph.window import Window
from tmesh.fusion.trails.kind import TrailKind
from tmesh.fusion.trails.recipe import RECIPE
from tmesh.fusion.trails.solver.bodies import Bodies
from tmesh.simulation.swarm.scores import OFF_METRES, score_places
from tmesh.support.errors import SimulationError
from tmesh_lab.experiments.trails.cases import Case, SwarmSetup, to_graph
from tmesh_lab.experiments.trails.chip_cycles import Call, list_calls, split_cycles
from tmesh_lab.experiments.trails.peers import FloatRelaxation, Marquardt
from tmesh_sim.board_time import HostTime, Recording, measure_host, record_call
from tmesh_sim.engine_cycles import ROWS, SWEEPS, TRANSFERS
from tmesh_sim.serial_time import time_serial_call

CONFIG, SERIAL = CONFIGS[TrailKind.config], "ulx3s-25f-trail"

#: Turns of which the fastest counts: on a shared machine the others measure the neighbours.
TURNS = 10

#: The search is a fusion's first calls of RELAX. They have only range rows, as the peers have.
SEARCH = slice(len(RECIPE.search))

C, MARQUARDT, MODEL, BOARD = "C", "Levenberg–Marquardt", "`model`", "board"


@dataclasses.dataclass(frozen=True)
class Race:
    """The figures of one swarm. Times are in seconds."""

    robots: int
    step: dict[str, float]  #: in the search, by method
    step_in_all_phases: dict[str, float]
    search: dict[str, float]
    right: dict[str, int]  #: the hypotheses or starts that the search gets right
    starts: int  #: of Levenberg–Marquardt
    fusion: dict[str, float]
    host: float  #: the processor time within the board's fusion
    cycles: dict[str, int]  #: of all calls of RELAX, by cause

    def tabulate(self, small_core: float, serial: float) -> dict[str, float]:
        """Return the figures by title. Both arguments are seconds, or NaN: a step's, a fusion's."""
        step, search, fusion, total = self.step, self.search, self.fusion, sum(self.cycles.values())
        fastest = min(search[peer] for peer in (C, MARQUARDT, MODEL))
        sweeps = sum(self.cycles[cause] for cause in SWEEPS)
        return {
            "clock of RELAX, MHz": round(CONFIG.clock_hz / 1e6),
            "step of the search: C, ns": 1e9 * step[C],
            "step of the search: `model`, ns": 1e9 * step[MODEL],
            "step of the search: `model` on a Cortex-A55, estimated, ns": 1e9 * small_core,
            "step of the search: chip alone, ns": 1e9 * step[BOARD],
            "step of all phases: `model`, ns": 1e9 * self.step_in_all_phases[MODEL],
            "step of all phases: chip alone, ns": 1e9 * self.step_in_all_phases[BOARD],
            "**speed of the chip alone, C = 1**": step[C] / step[BOARD],
            "right hypotheses of 32: `model` and board": self.right[MODEL],
            "right hypotheses of 32: C": self.right[C],
            f"right starts: {MARQUARDT}": self.right[MARQUARDT],
            f"all starts: {MARQUARDT}": self.starts,
            **{f"search: {name}, ms": 1e3 * seconds for name, seconds in search.items()},
            "**speed of the board's search, fastest peer = 1**": fastest / search[BOARD],
            "fusion: `model`, ms": 1e3 * fusion[MODEL],
            "fusion: board with link and host, ms": 1e3 * fusion[BOARD],
            "fusion: the host's processor time, ms": 1e3 * self.host,
            "**speed of the board's fusion, `model` = 1**": fusion[MODEL] / fusion[BOARD],
            "**the host's processor time, `model` = 1**": self.host / fusion[MODEL],
            "**fusion on the ULX3S 25F with its serial line, s**": serial,
            "cycles of the calls of RELAX, millions": total / 1e6,
            **{f"{cause}, %": 100 * cycles / total for cause, cycles in self.cycles.items()},
            "**lanes busy in the sweeps, %**": 100 * self.cycles[ROWS] / sweeps,
            "**lanes busy in the calls, with their transfers, %**": 100 * self.cycles[ROWS] / total,
        }


@mock.patch.dict(os.environ, TMESH_THREADS="1")  # the times are those of the calling thread
def race_swarm(robots: int, seed: int) -> Race:
    """Time the fusion of an honest flight on the simulated ECPIX-5, and its peers.

    Raises `SimulationError` if the board has other bits than `model` or leaves work to the host, or
    if a peer misplaces a robot.
    """
    flight, case = next(_choose_swarm(robots).draw_flights(range(seed, seed + 1)))
    model, run = open_device("model", CONFIG), functools.partial(_fuse, case)
    with list_calls(model) as planned:
        expected = run(model)
    graph, rng = to_graph(flight), np.random.default_rng(seed)
    in_c, marquardt = FloatRelaxation(graph, rng), Marquardt(graph, rng)
    right = {
        MODEL: sum(_judge(_search(case, model), case)),
        C: sum(_judge(_check_best(C, *in_c.run_all(), case), case)),
    }
    starts = _count_starts(_judge(marquardt.run(Marquardt.MAX_STARTS)[0], case), right[MODEL])
    right[MARQUARDT] = sum(_judge(_check_best(MARQUARDT, *marquardt.run(starts), case), case))
    calls, shares, recording = _simulate_board(run, expected, planned)

    # The methods take turns, so that a change of the machine's load affects all of them.
    turns, replays = [], list[HostTime]()
    for _ in range(TURNS):
        with list_calls(model) as timed:
            whole = _time_call(functools.partial(run, model))
        inside = [sum(call.seconds for call in part) for part in (timed[SEARCH], timed)]
        peers = _time_call(in_c.run_all), _time_call(functools.partial(marquardt.run, starts))
        turns.append([whole, *inside, *peers])
        replays += [measure_host(recording, run) for _ in range(2)]
    whole, search, phases, c_seconds, marquardt_seconds = np.min(turns, axis=0).tolist()
    host = min(replays, key=lambda replay: replay.total)

    def time_steps(part: slice, seconds: float) -> dict[str, float]:
        steps = sum(call.steps for call in calls[part])
        cycles = sum(share[cause] for share in shares[part] for cause in SWEEPS)
        return {MODEL: seconds / steps, BOARD: cycles / CONFIG.clock_hz / steps}

    cycles = {cause: sum(share[cause] for share in shares) for cause in shares[0]}
    on_board = sum(call.cycles for call in calls[SEARCH]) / CONFIG.clock_hz
    return Race(
        robots,
        step={C: c_seconds / in_c.steps, **time_steps(SEARCH, search)},
        step_in_all_phases=time_steps(slice(None), phases),
        search={C: c_seconds, MARQUARDT: marquardt_seconds, MODEL: search, BOARD: on_board},
        right=right,
        starts=starts,
        fusion={MODEL: whole, BOARD: host.alone + recording.board},
        host=host.total,
        cycles=cycles | {TRANSFERS: sum(call.cycles for call in calls) - sum(cycles.values())},
    )


def time_serial_board(robots: int, seed: int) -> float:
    """Return the seconds of the same fusion on the simulated ULX3S 25F; NaN if it does not fit.

    Raises `SimulationError` as `race_swarm` does. Only the collapse may be the host's.
    """
    case = next(_choose_swarm(robots).draw_cases(range(seed, seed + 1)))
    config, model = CONFIGS[SERIAL], open_device("model", SERIAL)
    with list_calls(model) as calls:
        expected = _fuse(case, model)
    if not all(count_room(config, call.framework) for call in calls):
        return math.nan

    def run_checked(board: Device) -> None:
        _check_board(board, _fuse(case, board), expected, allowed=["eigenvalues"])

    return time_serial_call(SERIAL, run_checked)


def _simulate_board(
    run: Callable[[Device], bytes], expected: bytes, planned: Sequence[Call]
) -> tuple[list[Call], list[Counter[str]], Recording]:
    """Simulate the fusion `run` once. Return its calls of RELAX, their shares, and a recording."""
    if not all(count_room(CONFIG, call.framework) for call in planned):
        raise SimulationError(f"the swarm exceeds {TrailKind.config}, which leaves it to the host")

    def probe(board: Device) -> None:
        for call in planned:
            call.repeat(board, 1)

    _, probing = record_call(CONFIG, probe)
    pace = min((measure_host(probing, probe) for _ in range(TURNS)), key=lambda host: host.total)

    def run_checked(board: Device) -> list[Call]:
        with list_calls(board) as calls:
            _check_board(board, run(board), expected)
        return calls

    calls, recording = record_call(CONFIG, run_checked, pace)
    return calls, split_cycles(CONFIG, planned), recording


def _check_board(board: Device, value: bytes, expected: bytes, allowed: Iterable[str] = ()) -> None:
    if value != expected:
        raise SimulationError("the simulated board fuses other bits than the model")
    if causes := sorted(board.fallbacks.keys() - allowed):
        raise SimulationError(f"the simulated board left calls to the host: {', '.join(causes)}")


def _choose_swarm(robots: int) -> SwarmSetup:
    return SwarmSetup(robots, min((robots - 1) // 3, 9))  # as in `tmesh measure trail`


def _fuse(case: Case, device: Device) -> bytes:
    return fuse(case.trails, case.faults, device).verdict.encoded


def _search(case: Case, model: Device) -> FloatArray:
    """Return the newest positions (hypotheses, robots, 3) after the product's search."""
    reports = {robot: trail.to_report() for robot, trail in enumerate(case.trails)}
    window = Window(reports, case.faults)
    graph = build_factor_graph(window, fix_anchors(window), RECIPE)
    rigid = Bodies(graph, np.ones_like(graph.votes), 1, RECIPE)
    relaxed = rigid.relax(scatter_nodes(graph, RECIPE), RECIPE.search, CountingCore(model))
    return relaxed.poses[: window.robots, XYZ].transpose(2, 0, 1)


def _judge(answers: FloatArray, case: Case) -> Iterator[bool]:
    """Tell for each of `answers` whether all its places (robots, 3) lie near the truth."""
    return (score_places(dict(enumerate(each)), case.truth)[1] <= OFF_METRES for each in answers)


def _check_best(name: str, answers: FloatArray, losses: FloatArray, case: Case) -> FloatArray:
    """Return a peer's `answers` if the one with the least loss is right, as a user would need."""
    if not next(_judge(answers[[losses.argmin()]], case)):
        raise SimulationError(f"{name} misplaces a robot in its best answer")
    return answers


def _count_starts(verdicts: Iterable[bool], wanted: int) -> int:
    """Count the first `verdicts` that include `wanted` right ones and at least one, or else all."""
    totals = itertools.accumulate(verdicts)
    enough = (starts for starts, right in enumerate(totals, 1) if right >= max(wanted, 1))
    return next(enough, Marquardt.MAX_STARTS)


def _time_call(call: Callable[[], object]) -> float:
    start = time.thread_time()
    call()
    return time.thread_time() - start
