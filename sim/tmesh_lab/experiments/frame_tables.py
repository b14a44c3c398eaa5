"""The tables lies, ablations, graphs and speed of `tmesh measure fusion`, for arithmetic 4."""

import contextlib
import math
import time
import timeit
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any
from unittest import mock

import numpy as np

from tmesh.core.config import CONFIGS
from tmesh.core.devices import open_device
from tmesh.core.numeric import FloatArray
from tmesh.fusion import Frames, fuse
from tmesh.fusion.density.rivals import Contest
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES
from tmesh_lab.experiments.frame_cases import MESHES, WIDE_MESHES, MeshTrial, ViewGraph
from tmesh_lab.experiments.frame_peers import FrameSolver, Planner, list_peers
from tmesh_lab.experiments.fusion import Row, compute_rms
from tmesh_lab.experiments.meshes import draw_mesh
from tmesh_lab.experiments.solvers import MeanLinks

#: For each rule, a name in `tmesh.fusion.density` and the stand-in that switches the rule off.
RULES: dict[str, tuple[str, Any]] = {
    "trust by triangles": ("triangles.POWERS", ()),
    "powers of the trust": ("triangles.POWERS", 8 * (1,)),
    "rescaling": ("gossip.rescale_qubits", lambda qubits, _: qubits),
    "a strong link for each agent": ("gossip.QubitGossip._balance_weights", lambda _, given: given),
    "interference": ("interference.WIDTHS", ()),
    "repeating the last gossip": ("interference.MAX_PASSES", 1),
    "soft weights": ("interference.SOFTNESS", math.inf),
    "rivals": ("rivals.Jury.hold_contest", lambda _, own, *__: Contest(own, [], True)),
    "strain": ("rivals.MAX_STRAIN", math.inf),
    "counting agents first": ("rivals.Jury.rank_links", lambda _, kept: (0, np.sum(~kept))),
    "doubt by equal rivals": (
        "rivals.Jury.weigh_rivals",
        lambda jury, _: (np.zeros(jury.links.agents, bool), False),
    ),
    "doubt by disputed bridges": (
        "collapse.mark_firm",
        lambda links, kept, doubtful: links.mark_largest_part(kept) & ~doubtful,
    ),
}

_ENGINE = "ecpix5-tensor"


def switch_off(rule: str | None) -> contextlib.AbstractContextManager[Any]:
    """Return a context in which arithmetic 4 lacks one of the `RULES`, or none."""
    if rule is None:
        return contextlib.nullcontext()
    name, stand_in = RULES[rule]
    return mock.patch(f"tmesh.fusion.density.{name}", stand_in)


def count_off(errors: Sequence[FloatArray]) -> int:
    """Count the runs in which a judged agent errs by more than the tolerance."""
    return sum(bool(run.max(initial=0) > DEFAULT_TOLERANCE_DEGREES) for run in errors)


def measure_lies(seeds: range, with_gtsam: bool) -> Iterator[Row]:
    """Yield, for each of `MESHES` and for all, each solver's runs off and T-MESH's accuracy."""
    totals: dict[str, int] = {}
    everything = []
    for label, draw in MESHES.items():
        trials = [MeshTrial(draw(seed)) for seed in seeds]
        scores = _score_trials(trials)
        counts = {"arithmetic 4": count_off([errors for _, errors, _ in scores])}
        with switch_off("rivals"):
            counts["without rivals"] = count_off([errors for _, errors, _ in _score_trials(trials)])
        older = [trial.measure_errors(fuse(trial.evidence, arithmetic=3).value) for trial in trials]
        counts["arithmetic 3"] = count_off(older)
        for name, plan in list_peers(with_gtsam).items():
            planned = [(trial, plan(trial.links)) for trial in trials]
            counts[name] = count_off([t.measure_errors(p.read(p.solve())) for t, p in planned])
        totals = {name: totals.get(name, 0) + count for name, count in counts.items()}
        everything += scores
        yield {"mesh": label, **counts, **_summarise_scores(scores)}
    yield {"mesh": "all", **totals, **_summarise_scores(everything)}


def measure_ablations(seeds: range, paths: Sequence[Path]) -> Iterator[Row]:
    """Yield the results over all meshes, and on the view graphs, without each of the `RULES`."""
    trials = [MeshTrial(draw(seed)) for draw in (MESHES | WIDE_MESHES).values() for seed in seeds]
    graphs = {path.stem: ViewGraph.read(path) for path in paths}
    for rule in (None, *RULES):
        with switch_off(rule):
            scores = _score_trials(trials)
            off = count_off([errors for _, errors, _ in scores])
            row: Row = {"without": rule or "nothing", "runs off": off, **_summarise_scores(scores)}
            with switch_off("rivals"):
                shares, errors_alone, _ = zip(*_score_trials(trials), strict=True)
            row["no rivals: runs off"] = count_off(errors_alone)
            row["no rivals: with a frame, %"] = 100 * float(np.mean(shares))
            for name, graph in graphs.items():
                errors = graph.measure_errors(fuse(graph.evidence, arithmetic=4).value)
                row[f"{name}: cameras"] = len(errors)
                row[f"{name}: median, °"] = float(np.median(errors))
        yield row


def measure_graphs(paths: Sequence[Path], with_gtsam: bool) -> Iterator[Row]:
    """Yield the errors and the time of each solver on each view graph."""
    for path in paths:
        graph = ViewGraph.read(path)
        for name, plan in {
            "T-MESH": _plan_fusion(graph.evidence, 4),
            **list_peers(with_gtsam),
        }.items():
            solve, read = plan(graph.links)
            errors = graph.measure_errors(read(solve()))
            yield {
                "graph and solver": f"{path.stem}, {name}",
                "cameras, %": 100 * len(errors) / len(graph.truth),
                "median, °": float(np.median(errors)),
                "mean, °": float(errors.mean()),
                "time, ms": round(1e3 * _time_best(plan, graph.links, 1 if name == "GTSAM" else 3)),
            }


def measure_speed(seeds: range, agents: int = 1000) -> Iterator[Row]:
    """Yield each solver's time for a mesh with 14 % of deceivers, from the first of the `seeds`."""
    from tmesh_sim import board_time

    trial = MeshTrial(draw_mesh(agents, seeds[0], agents * 14 // 100, "deceive"))
    call, model = partial(fuse, trial.evidence, None), open_device("model", _ENGINE)
    _, recording = board_time.record_call(CONFIGS[_ENGINE], call)
    hosts = [board_time.measure_host(recording, call) for _ in range(5)]
    plans = {f"arithmetic {n} on `model`": _plan_fusion(trial.evidence, n) for n in (4, 3, 1)}
    plans |= list_peers(with_gtsam=False)
    times = {name: _time_best(plan, trial.links, 5) for name, plan in plans.items()}
    times["arithmetic 4 on `model`, in the core's commands"] = min(
        _time_commands(model, call) for _ in range(5)
    )
    host = min(hosts, key=lambda each: each.total)
    board = board_time.time_call(CONFIGS[_ENGINE], call, host)
    for name, seconds in {f"arithmetic 4 on `{_ENGINE}`": board, **times}.items():
        yield {"solver": name, "time, ms": round(1e3 * seconds), "board = 1": seconds / board}


def _score_trials(trials: Sequence[MeshTrial]) -> list[tuple[float, FloatArray, FloatArray]]:
    """Return for each run the share of honest agents with a frame, their errors, and the least."""
    scores = []
    for trial in trials:
        frames = fuse(trial.evidence, arithmetic=4).value or {}
        share = float(np.mean([agent in frames for agent in trial.case.honest]))
        scores.append((share, trial.measure_errors(frames), trial.least_errors))
    return scores


def _summarise_scores(scores: Sequence[tuple[float, FloatArray, FloatArray]]) -> Row:
    right = [score[1:] for score in scores if len(score[1]) and not count_off(score[1:2])]
    ours, least = (
        (compute_rms(np.concatenate(each)) for each in zip(*right, strict=True))
        if right
        else (math.inf, 1)
    )
    framed = 100 * float(np.mean([share for share, _, _ in scores]))
    return {"with a frame, %": framed, "error, least squares = 1": ours / least}


def _plan_fusion(evidence: Sequence[Frames | None], arithmetic: int) -> Planner:
    solver = FrameSolver(partial(fuse, evidence, arithmetic=arithmetic), lambda fused: fused.value)
    return lambda _: solver


def _time_best(plan: Planner, links: MeanLinks, turns: int) -> float:
    clock = time.process_time
    return min(timeit.timeit(plan(links).solve, "gc.enable()", clock, 1) for _ in range(turns))


def _time_commands(device: Any, call: Callable[[Any], object]) -> float:
    """Return the seconds that `call` spends in the commands of `device`."""
    spent = []

    def run_timed(command: Callable[..., Any], *operands: Any) -> Any:
        start = time.process_time()
        result = command(*operands)
        spent.append(time.process_time() - start)
        return result

    names = "run_command", "run_compose", "run_sweeps"
    timed: Any = {name: partial(run_timed, getattr(device, name)) for name in names}
    with mock.patch.multiple(device, **timed):
        call(device)
    return sum(spent)
