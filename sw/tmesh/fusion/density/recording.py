"""Builds the record of a traced run. A software core measures it, so the device counts no more."""

import numpy as np

from tmesh.core.golden import quaternions
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion import states
from tmesh.fusion.averaging import measure_entropies
from tmesh.fusion.core import CountingCore
from tmesh.fusion.density.cocycle import Cocycle
from tmesh.fusion.density.collapse import FrameCollapse
from tmesh.fusion.density.gossip import Moment
from tmesh.fusion.density.qubits import read_frames
from tmesh.fusion.density.rivals import Contest
from tmesh.fusion.density.stages import GossipSnapshot, Stages
from tmesh.fusion.density.triangles import Triangles
from tmesh.fusion.frame_mesh import FrameMesh, RotationTable
from tmesh.fusion.kind import Testimony
from tmesh.fusion.sheaf import motions


def record_stages(
    mesh: FrameMesh,
    triangles: Triangles,
    moments: list[Moment],
    contest: Contest,
    collapse: FrameCollapse,
    testimony: Testimony[RotationTable],
    core: CountingCore,
) -> Stages:
    """Collect what the stages passed to each other."""
    observer, links, winner, one = core.open_model(), mesh.links, contest.winner, 2**core.f
    consistent, snapshots = winner.select_links(links), []
    for sweep, qubits, weights in moments:
        entropies = measure_entropies(consistent, read_frames(qubits, observer), observer)
        snapshots.append(GossipSnapshot(sweep, qubits, entropies, weights))
    misses = links.measure_misses(read_frames(moments[-1].qubits, observer))  # also if a rival won
    agents, entropies = mesh.agents[collapse.firm], collapse.entropies[collapse.firm] / one
    return Stages(
        links=Cocycle(mesh.agents, links.ends.T, _to_integers(links.rotations)),
        gossiped=moments[0].weights > 0,
        kept=winner.kept,
        snapshots=snapshots,
        frames=_to_integers(np.array(motions.invert(winner.frames))),
        final_entropies=dict(zip(agents.tolist(), entropies.tolist(), strict=True)),
        entropy_limit=states.compute_entropy_limit(testimony.tolerance, 4, core.f) / one,
        tolerance_degrees=testimony.tolerance / 100,
        f=core.f,
        triangles=triangles,
        misses=np.degrees(2 * np.arcsin(np.sqrt(misses.clip(0, 4)) / 2)),
        fitted=misses <= links.limit,
        rivals=len(contest.entrants[1:]),
        by_gossip=contest.is_gossip,
    )


def _to_integers(rotations: FloatArray) -> IntArray:
    return np.rint(rotations.T * quaternions.ONE).astype(np.int64)
