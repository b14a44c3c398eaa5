"""What `tmesh.fuse` adds to a swarm's frames: a second opinion, reasons, and weights."""

import dataclasses
import itertools
import statistics
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.cycles.triangles import check_triangles
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.hypotheses.selection import HypothesisScore, HypothesisScorer
from tmesh.fusion.density.refinement.multigrid import fit_weighted
from tmesh.fusion.density.thresholds import MAX_HYPEREDGE
from tmesh.fusion.density.weights import sum_weights
from tmesh.fusion.frame_mesh import FrameMesh, RotationTable, average_rotations, build_mesh
from tmesh.fusion.frames import ENGINE
from tmesh.fusion.kind import Link, Testimony
from tmesh.fusion.kinds import KINDS, Evidence
from tmesh.fusion.reports import Decoded, round_evidence
from tmesh.fusion.section import Fused, choose_question, collapse_decoded
from tmesh.fusion.sheaf import motions
from tmesh.fusion.value import Value

if TYPE_CHECKING:
    from scipy.spatial.transform import Rotation

    from tmesh.core.devices import TensorCore

_CORRECTED = (
    "the frames are those of arithmetic 4, since those of the default arithmetic 1 differ grossly "
    "and fit the links worse"
)


def correct_frames(fused: Fused, reports: Decoded, agents: int, faults: int) -> Fused:
    """Check frames of arithmetic 1, and return those of arithmetic 4 if they are clearly better.

    Arithmetic 1 can keep a false link against true ones, and drifts in a wide mesh.
    """
    from tmesh.core.devices import open_device

    framed = len(fused.verdict.answer.frames)
    if not (framed > MAX_HYPEREDGE or (framed and fused.contested)):
        return fused
    with open_device("model", ENGINE) as device:
        second = collapse_decoded(reports, agents, faults, device, fused.stages is not None)
        doubted = tuple(agent for agent in second.withheld if agent in fused.verdict.answer.frames)
        is_unconfirmed = fused.unconfirmed or second.unconfirmed or 2 * len(doubted) > framed
        fused = dataclasses.replace(fused, doubted=doubted, unconfirmed=is_unconfirmed)
        core = CountingCore(device)
        mesh = _rebuild_mesh(reports, core)
        (old, had), (new, has) = _read_frames(mesh, fused), _read_frames(mesh, second)
        # An agent whose links support two frames, as a liar's may, proves neither result wrong.
        lost = _mark_kept(mesh, fused) & ~_mark_kept(mesh, second)
        clear = had & has & (sum_weights(mesh.links.ends, lost, len(had)) < 2)
        if _measure_gap(old[:, clear], new[:, clear]) <= mesh.links.limit:
            return fused
        scorer = HypothesisScorer(
            mesh.links, mesh.mark_authors(), check_triangles(mesh.links, core).noise, faults
        )

    def score(result: Fused, frames: FloatArray) -> tuple[HypothesisScore, float]:
        kept = _mark_kept(mesh, result)
        residuals = mesh.links.measure_residuals(frames) * (had & has)[mesh.links.ends].all(axis=0)
        return scorer.score_frames(FrameEstimate(frames, residuals, kept)), motions.sum_all(
            residuals[kept]
        )

    if score(second, new) < score(fused, old):
        return explain_frames(dataclasses.replace(second, corrected=True), agents, reports)
    return fused


def describe_check(fused: Fused, names: Sequence[object]) -> str:
    """Say what `correct_frames` has found, with the agents' `names`; "" if nothing."""
    if fused.corrected or not fused.doubted:
        return _CORRECTED * fused.corrected
    listed = ", ".join(str(names[agent]) for agent in fused.doubted[:5])
    more = f" and {len(fused.doubted) - 5:,} more" * (len(fused.doubted) > 5)
    return f"some frames are guesses, which arithmetic 4 withholds: those of {listed}{more}"


def explain_frames(fused: Fused, agents: int, reports: Decoded) -> Fused:
    """Complete `Fused.withheld`, so that it has a reason for each agent without a frame."""
    if not (missing := set(range(agents)).difference(fused.verdict.answer.frames)):
        return fused
    stated = {
        (min(i, j), max(i, j))
        for i, report in choose_question(reports)[2].items()
        for j in report.reading
    }
    reasons = dict.fromkeys(sorted(missing), "unlinked")
    for reason, links in (
        ("unmatched", fused.unmatched),
        ("disconnected", stated.difference(fused.unmatched)),
        ("disputed" if fused.pruned else "scattered", fused.links + fused.pruned),
    ):
        reasons |= dict.fromkeys(missing.intersection(itertools.chain(*links)), reason)
    return dataclasses.replace(fused, withheld={**reasons, **fused.withheld})


def refit_frames(
    fused: Fused,
    evidence: Sequence[Evidence | None],
    weights: Mapping[Link, tuple[float, "Rotation"]],
    device: "TensorCore",
) -> Fused:
    """Fit the frames to their kept links again, by the `weights` and weighted mean of each.

    No swarm does that.
    """
    if not fused.verdict.answer.frames:
        return fused
    core = CountingCore(device)
    mesh = _rebuild_mesh(round_evidence(evidence), core)
    frames, has = _read_frames(mesh, fused)
    used = _mark_kept(mesh, fused) & has[mesh.links.ends].all(axis=0)
    given = [weights[link] for link in mesh.list_links(used)]
    means = np.reshape([mean.as_quat(scalar_first=True) for _, mean in given], (-1, 4)).T
    links = dataclasses.replace(mesh.links.select(used), rotations=means)
    frames, is_settled = fit_weighted(
        links, np.array([weight for weight, _ in given]), frames, core
    )
    table = mesh.build_alignment(frames, has, used, False).frames
    answer = dataclasses.replace(fused.verdict.answer, frames=table)
    verdict = Value.from_answer(KINDS["frames"], answer, fused.verdict.backed and is_settled)
    return dataclasses.replace(fused, verdict=verdict, settled=fused.settled and is_settled)


def gather_testimony(reports: Decoded, faults: int) -> Testimony[RotationTable]:
    """Return the input that a swarm would fuse, given its `reports` of frames."""
    _, options, witnesses = choose_question(reports)
    readings = {author: report.reading for author, report in witnesses.items()}
    tolerance = statistics.median_low(report.tolerance for report in witnesses.values())
    return Testimony(readings, options, tolerance, faults, traced=False)


def _rebuild_mesh(reports: Decoded, core: CountingCore) -> FrameMesh:
    testimony = gather_testimony(reports, faults=0)
    return build_mesh(testimony, any(testimony.options), core).drop_unlinked()


def _read_frames(mesh: FrameMesh, fused: Fused) -> tuple[FloatArray, BoolArray]:
    """Return the frames (4, n) of the mesh's agents, and mark those that have one."""
    table = fused.verdict.answer.frames
    rays = np.array([table.get(agent, (1, 0, 0, 0)) for agent in mesh.agents.tolist()], float)
    frames = motions.invert(motions.normalise(rays.reshape(-1, 4).T))
    return np.array(frames), np.isin(mesh.agents, list(table))


def _mark_kept(mesh: FrameMesh, fused: Fused) -> BoolArray:
    kept, every = set(fused.links), np.ones(len(mesh.links), np.bool_)
    return np.array([link in kept for link in mesh.list_links(every)], np.bool_)


def _measure_gap(frames: FloatArray, others: FloatArray) -> float:
    """Return the greatest squared chord between two sets of frames, after their mean rotation."""
    if not frames.size:
        return 0
    offsets = np.array(motions.multiply(frames, motions.invert(others)))
    return average_rotations(offsets)[1]
