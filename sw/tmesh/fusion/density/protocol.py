"""Runs the six stages in turn: from the rotations of links to a frame for each agent."""

import dataclasses

from tmesh.fusion import states
from tmesh.fusion.core import CountingCore
from tmesh.fusion.density.collapse import collapse_mixtures
from tmesh.fusion.density.gossip import QubitGossip
from tmesh.fusion.density.interference import fade_links, prune_links
from tmesh.fusion.density.qubits import draw_qubits
from tmesh.fusion.density.recording import record_stages
from tmesh.fusion.density.rivals import Jury
from tmesh.fusion.density.triangles import check_triangles
from tmesh.fusion.frame_mesh import Alignment, FrameMesh, RotationTable
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.sheaf.doubt import is_unconfirmed


def find_frames(
    mesh: FrameMesh, testimony: Testimony[RotationTable], core: CountingCore
) -> tuple[Alignment, Diagnostics]:
    """Compute each agent's rotation against a common frame, from rotations between neighbours."""
    links, gossip = mesh.links, QubitGossip(mesh.links, core, testimony.traced)
    limit = states.compute_entropy_limit(testimony.tolerance, 4, core.f)
    # 1. States
    qubits = draw_qubits(links, core)
    # 2. Sheaf check
    triangles = check_triangles(links, core)
    # 3. Gossip
    frames = gossip.settle_qubits(qubits, triangles.trust)
    # 4. Interference
    own = prune_links(gossip, links, fade_links(gossip, links, frames, triangles.trust))
    moments = gossip.end_trace()
    # 5. Rivals, only in doubt
    jury = Jury(links, mesh.mark_authors(), triangles.noise, testimony.faults)
    contest = jury.hold_contest(own, gossip, core)
    winner, (doubtful, is_ambiguous) = contest.winner, jury.weigh_rivals(contest)
    # 6. Collapse
    collapse = collapse_mixtures(links, winner, doubtful, limit, core)

    is_ambiguous |= is_unconfirmed(links, winner.kept, doubtful)
    answer = mesh.build_alignment(winner.frames, collapse.granted, winner.kept, is_ambiguous)
    details = mesh.build_diagnostics(answer, winner.kept, collapse.entropies[collapse.firm], core.f)
    if testimony.traced:
        stages = record_stages(mesh, triangles, moments, contest, collapse, testimony, core)
        details = dataclasses.replace(details, trace=stages.trace, stages=stages)
    return answer, details
