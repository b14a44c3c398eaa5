"""The table lies of `tmesh measure fusion`, and the host's share of its work."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from unittest import mock

import numpy as np

from tmesh.fusion import Fused, fuse
from tmesh.fusion.density import protocol
from tmesh.fusion.density.protocol import StageResults
from tmesh_lab.experiments.frame_cases import MESHES, MeshTrial
from tmesh_lab.experiments.frame_peers import list_peers, plan_plain_c
from tmesh_lab.experiments.frame_rules import switch_off
from tmesh_lab.experiments.frame_scores import FrameCount, summarise_frames
from tmesh_lab.experiments.frame_tables import TrialScore, count_off, score_trial, summarise_scores
from tmesh_lab.experiments.fusion import Row


def measure_lies(seeds: range, with_gtsam: bool) -> Iterator[Row]:
    """Yield four tables: the misled runs, the host's share, the accuracy, and the wrong frames."""
    peers = list_peers(with_gtsam) | {"plain C": plan_plain_c}
    misled = defaultdict[str, Counter[str]](Counter)
    shares = defaultdict[str, Counter[str]](Counter)
    scores = defaultdict[str, list[TrialScore]](list)
    frames = defaultdict[str, list[FrameCount]](list)
    for label, draw in MESHES.items():
        for seed in seeds:
            trial = MeshTrial(draw(seed))
            fused, stages = _fuse_with_stages(trial)
            solutions = {"T-MESH": fused.value}
            with switch_off("rivals"):
                solutions["T-MESH without the search"] = fuse(trial.evidence).value
            for name, plan in peers.items():
                solve, read = plan(trial.links)
                solutions[name] = read(solve())
            misled[label]["runs"] += 1
            for name, solution in solutions.items():
                misled[label][name] += count_off([trial.measure_errors(solution)])
                frames[name].append(trial.count_frames(solution))
            scores[label].append(score_trial(trial, fused.value))
            if stages.is_looped:
                shares[label].update(_count_host_share(fused, stages))

    yield from _list_with_total(misled)
    yield from _list_with_total(shares)
    scores["all"] = [score for own in scores.values() for score in own]
    for label, own in scores.items():
        yield {"mesh": label, **summarise_scores(own)}
    for name, runs in frames.items():
        yield {"solver": name, "runs": len(runs), **summarise_frames(runs)}


def _fuse_with_stages(trial: MeshTrial) -> tuple[Fused, StageResults]:
    """Fuse, and keep the stages. A trace would also show them, but takes far longer."""
    with mock.patch.object(protocol, "StageResults", wraps=StageResults) as build:
        fused = fuse(trial.evidence)
    return fused, StageResults(*build.call_args.args)


def _count_host_share(fused: Fused, stages: StageResults) -> dict[str, int]:
    reasons = stages.collapse.name_reasons()
    return {
        "runs": 1,
        "runs with a search": int(fused.searched),
        "runs that the search won": int(not stages.selection.is_gossip),
        "frames withheld by the host": int(np.sum(reasons == "disputed")),
        "frames withheld by the entropy": int(np.sum(reasons == "scattered")),
    }


def _list_with_total(counts: Mapping[str, Counter[str]]) -> Iterator[Row]:
    total = Counter[str]()
    for label, own in counts.items():
        total.update(own)
        yield {"mesh": label, **own}
    yield {"mesh": "all", **total}
