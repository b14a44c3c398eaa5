"""Runs the stages in turn: from the rotations of links to a frame for each agent."""

import dataclasses
from functools import partial
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion import states
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.collapse import FrameCollapse, collapse_mixtures
from tmesh.fusion.density.gluing import MAX_HYPEREDGE, descend_levels, glue_sections
from tmesh.fusion.density.gossip import QubitGossip
from tmesh.fusion.density.holding import mark_held
from tmesh.fusion.density.interference import fade_links, prune_links
from tmesh.fusion.density.mending import Mender
from tmesh.fusion.density.pruning import discount_noisy, prune_wide_links
from tmesh.fusion.density.qubits import draw_qubits
from tmesh.fusion.density.recording import StageRecorder
from tmesh.fusion.density.rivals import Contest, Jury
from tmesh.fusion.density.standing import credit_links
from tmesh.fusion.density.triangles import Triangles, check_triangles
from tmesh.fusion.frame_mesh import Alignment, FrameMesh, RotationTable
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.sheaf.links import Links
from tmesh.support.progress import report_stage

#: Rivals for the whole mesh compete up to so many agents and links. Beyond, each errs somewhere.
MAX_CONTEST = 512, 8192


class StageResults(NamedTuple):
    """The results of the stages."""

    triangles: Triangles
    contest: Contest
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
    jury = Jury(links, authors, triangles.noise, faults)
    gossip = _gossip_as_one if links.agents <= MAX_HYPEREDGE else _gossip_on_hyperedges
    contest, doubtful, is_ambiguous = gossip(links, triangles, jury, core, recorder)
    report_stage("collapse", 0.9)
    limit = states.compute_entropy_limit(tolerance, 4, core.f)
    collapse = collapse_mixtures(links, contest.winner, doubtful, limit, core)
    return StageResults(triangles, contest, collapse, is_ambiguous or collapse.is_unconfirmed)


def _gossip_as_one(
    links: Links,
    triangles: Triangles,
    jury: Jury,
    core: CountingCore,
    recorder: StageRecorder | None,
) -> tuple[Contest, BoolArray, bool]:
    """Return the contest, the agents in doubt, and whether the whole is ambiguous."""
    gossip = QubitGossip(links, core, traced=bool(recorder))
    frames = gossip.settle_qubits(draw_qubits(links, core), triangles.trust)
    own = prune_links(gossip, links, fade_links(gossip, links, frames, triangles.trust))
    if recorder:
        recorder.moments = gossip.end_trace()
    contest = jury.hold_contest(own, partial(prune_links, gossip, links), core)
    return contest, *jury.weigh_rivals(contest)


def _gossip_on_hyperedges(
    links: Links,
    triangles: Triangles,
    jury: Jury,
    core: CountingCore,
    recorder: StageRecorder | None,
) -> tuple[Contest, BoolArray, bool]:
    """Do the work of `_gossip_as_one` for a wide mesh."""
    credit = credit_links(links, triangles, jury.authors, core)
    report_stage("gluing", 0.2)
    levels = glue_sections(links, credit.trust, core)
    frames = descend_levels(levels, core)
    if recorder:
        recorder.add_levels(levels, frames)
    report_stage("rivals", 0.4)
    mender = Mender(links, credit, triangles.noise, core)
    frames = mender.move_outvoted(mender.rejoin_blocks(frames))
    report_stage("polish", 0.6)
    polish = partial(prune_wide_links, links, triangles, core)
    contest = Contest(polish(frames), [], is_gossip=True)
    if recorder:
        recorder.add_polish(frames, contest.winner)
    if links.agents <= MAX_CONTEST[0] and len(links) <= MAX_CONTEST[1]:
        contest = jury.hold_contest(contest.winner, polish, core, credit.votes)
    winner, (doubtful, is_ambiguous) = contest.winner, jury.weigh_rivals(contest)
    doubtful |= mender.mark_doubtful(winner.frames)
    doubtful = ~mark_held(links, winner, credit.confirmed, doubtful)
    contest = contest._replace(winner=discount_noisy(links, winner, core))
    return contest, doubtful, is_ambiguous or winner.is_guess


def find_frames(
    mesh: FrameMesh, testimony: Testimony[RotationTable], core: CountingCore
) -> tuple[Alignment, Diagnostics]:
    """Run the protocol on the mesh of a swarm's reports."""
    recorder = StageRecorder(mesh, core) if testimony.traced else None
    triangles, contest, collapse, is_ambiguous = run_protocol(
        mesh.links, mesh.mark_authors(), testimony.faults, testimony.tolerance, core, recorder
    )
    winner, withheld = contest.winner, np.flatnonzero(~collapse.granted)
    is_torn = collapse.is_torn(winner.kept)
    is_ambiguous |= is_torn and mesh.links.agents > MAX_HYPEREDGE  # a smaller mesh keeps its digest
    answer = mesh.build_alignment(winner.frames, collapse.granted, winner.kept, is_ambiguous)
    details = mesh.build_diagnostics(answer, winner.kept, collapse.entropies[collapse.firm], core.f)
    reasons = zip(
        mesh.agents[withheld].tolist(), collapse.name_reasons()[withheld].tolist(), strict=True
    )
    details = dataclasses.replace(
        details, withheld=dict(reasons), settled=winner.is_settled, unconfirmed=is_torn
    )
    if recorder:
        stages = recorder.collect_stages(triangles, contest, collapse, testimony.tolerance)
        details = dataclasses.replace(details, trace=stages.trace, stages=stages)
    return dataclasses.replace(answer, settled=winner.is_settled), details
