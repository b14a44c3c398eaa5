"""Runs the stages in turn: from the rotations of links to a frame for each agent."""

import dataclasses
from functools import partial
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion import states
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.collapse import FrameCollapse, collapse_mixtures
from tmesh.fusion.density.cycles.consistency import weigh_links
from tmesh.fusion.density.cycles.triangles import Triangles, check_triangles
from tmesh.fusion.density.gluing.levels import descend_levels, glue_sections
from tmesh.fusion.density.gossip.interference import fade_links, prune_links
from tmesh.fusion.density.gossip.qubits import draw_qubits
from tmesh.fusion.density.gossip.sweeps import QubitGossip
from tmesh.fusion.density.holding import mark_held
from tmesh.fusion.density.hypotheses.local_search import LocalSearch
from tmesh.fusion.density.hypotheses.selection import HypothesisScorer, ModelSelection
from tmesh.fusion.density.recording import StageRecorder
from tmesh.fusion.density.refinement.pruning import discount_noisy, prune_wide_links
from tmesh.fusion.density.thresholds import MAX_HYPEREDGE, THRESHOLDS
from tmesh.fusion.frame_mesh import Alignment, FrameMesh, RotationTable
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.sheaf.links import Links
from tmesh.support.progress import report_stage


class StageResults(NamedTuple):
    """The results of the stages."""

    triangles: Triangles
    selection: ModelSelection
    collapse: FrameCollapse
    is_ambiguous: bool


def run_protocol(
    links: Links,
    authors: BoolArray,
    faults: int,
    tolerance: int,
    core: CountingCore,
    recorder: StageRecorder | None = None,
) -> StageResults:
    """Find the frames of a connected mesh. The `tolerance` is in hundredths of a degree."""
    report_stage("sheaf check", 0)
    triangles = check_triangles(links, core)
    scorer = HypothesisScorer(links, authors, triangles.noise, faults)
    gossip = _gossip_as_one if links.agents <= MAX_HYPEREDGE else _gossip_on_hyperedges
    selection, doubtful, is_ambiguous = gossip(links, triangles, scorer, core, recorder)
    report_stage("collapse", 0.9)
    limit = states.compute_entropy_limit(tolerance, 4, core.f)
    collapse = collapse_mixtures(links, selection.winner, doubtful, limit, core)
    return StageResults(triangles, selection, collapse, is_ambiguous or collapse.is_unconfirmed)


def _gossip_as_one(
    links: Links,
    triangles: Triangles,
    scorer: HypothesisScorer,
    core: CountingCore,
    recorder: StageRecorder | None,
) -> tuple[ModelSelection, BoolArray, bool]:
    """Return the selection, the agents in doubt, and whether the whole is ambiguous."""
    gossip = QubitGossip(links, core, traced=bool(recorder))
    frames = gossip.settle_qubits(draw_qubits(links, core), triangles.trust)
    own = prune_links(gossip, links, fade_links(gossip, links, frames, triangles.trust))
    if recorder:
        recorder.moments = gossip.end_trace()
    selection = scorer.select_hypothesis(own, partial(prune_links, gossip, links), core)
    return selection, *scorer.find_doubts(selection)


def _gossip_on_hyperedges(
    links: Links,
    triangles: Triangles,
    scorer: HypothesisScorer,
    core: CountingCore,
    recorder: StageRecorder | None,
) -> tuple[ModelSelection, BoolArray, bool]:
    """Do the work of `_gossip_as_one` for a wide mesh."""
    weights = weigh_links(links, triangles, scorer.authors, core)
    report_stage("gluing", 0.2)
    levels = glue_sections(links, weights.trust, core)
    frames = descend_levels(levels, core)
    if recorder:
        recorder.add_levels(levels, frames)
    report_stage("local search", 0.4)
    search = LocalSearch(links, weights, triangles.noise, core)
    frames = search.move_outvoted(search.rejoin_blocks(frames))
    report_stage("refinement", 0.6)
    refine = partial(prune_wide_links, links, triangles, core)
    selection = ModelSelection(refine(frames), [], is_gossip=True)
    if recorder:
        recorder.add_refinement(frames, selection.winner)
    if (
        links.agents <= THRESHOLDS.max_selection_agents
        and len(links) <= THRESHOLDS.max_selection_links
    ):
        selection = scorer.select_hypothesis(selection.winner, refine, core, weights.votes)
    winner = selection.winner
    (doubtful, is_ambiguous) = scorer.find_doubts(selection)
    doubtful |= search.mark_doubtful(winner.frames)
    doubtful = ~mark_held(links, winner, weights.confirmed, doubtful)
    selection = selection._replace(winner=discount_noisy(links, winner, core))
    return selection, doubtful, is_ambiguous or winner.is_guess


def find_frames(
    mesh: FrameMesh, testimony: Testimony[RotationTable], core: CountingCore
) -> tuple[Alignment, Diagnostics]:
    """Run the protocol on the mesh of a swarm's reports."""
    recorder = StageRecorder(mesh, core) if testimony.traced else None
    triangles, selection, collapse, is_ambiguous = run_protocol(
        mesh.links, mesh.mark_authors(), testimony.faults, testimony.tolerance, core, recorder
    )
    winner = selection.winner
    withheld = np.flatnonzero(~collapse.granted)
    is_fragmented = collapse.is_fragmented(winner.kept)
    is_ambiguous |= (
        is_fragmented and mesh.links.agents > MAX_HYPEREDGE
    )  # a smaller mesh keeps its digest
    answer = mesh.build_alignment(winner.frames, collapse.granted, winner.kept, is_ambiguous)
    details = mesh.build_diagnostics(answer, winner.kept, collapse.entropies[collapse.firm], core.f)
    reasons = zip(
        mesh.agents[withheld].tolist(), collapse.name_reasons()[withheld].tolist(), strict=True
    )
    details = dataclasses.replace(
        details, withheld=dict(reasons), settled=winner.is_settled, unconfirmed=is_fragmented
    )
    if recorder:
        stages = recorder.collect_stages(triangles, selection, collapse, testimony.tolerance)
        details = dataclasses.replace(details, trace=stages.trace, stages=stages)
    return dataclasses.replace(answer, settled=winner.is_settled), details
