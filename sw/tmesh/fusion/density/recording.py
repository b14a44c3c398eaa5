"""Builds the record of a traced run. A software core measures it, so the device counts no more."""

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray, quaternions
from tmesh.core.tensor.operands.packing import expand
from tmesh.fusion import states
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.cocycle import Cocycle
from tmesh.fusion.density.collapse import FrameCollapse
from tmesh.fusion.density.cycles.triangles import Triangles
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.gluing.levels import LocalSections
from tmesh.fusion.density.gossip.qubits import encode_frames, read_frames
from tmesh.fusion.density.gossip.sweeps import Moment
from tmesh.fusion.density.hypotheses.selection import ModelSelection
from tmesh.fusion.density.stages import GossipSnapshot, HyperedgeLevel, Stages
from tmesh.fusion.frame_mesh import FrameMesh
from tmesh.fusion.opinions import measure_entropies
from tmesh.fusion.sheaf import motions


class StageRecorder:
    """Collects the moments of a gossip, and in a wide mesh its levels."""

    def __init__(self, mesh: FrameMesh, core: FusionCore) -> None:
        self._mesh = mesh
        self._core = core
        self.moments: list[Moment] = []
        self._levels: list[HyperedgeLevel] = []
        self._glued = np.zeros((4, 0))
        self._mended = 0

    def add_levels(self, levels: list[LocalSections], glued: FloatArray) -> None:
        """Record each agent's frame within its hyperedge of each level, and the `glued` frames."""
        agents = self._mesh.links.agents
        trust = levels[0].trust
        f = self._core.f
        groups = np.arange(agents)
        frames = motions.make_identities(agents)
        self.moments.append(Moment(0, encode_frames(frames, f), trust))
        for level in levels:
            frames = np.array(motions.multiply(level.frames[:, groups], frames))
            groups = level.groups[groups]
            self.moments.append(Moment(level.sweeps, encode_frames(frames, f), trust))
            self._levels.append(HyperedgeLevel(level.links.agents, len(level.links), groups))
        self._glued = glued

    def add_refinement(self, searched: FloatArray, refined: FrameEstimate) -> None:
        """Record the frames after the local search, and after the refinement."""
        links = self._mesh.links
        qubits = encode_frames(refined.frames, self._core.f)
        before, after = (links.measure_residuals(x) <= links.limit for x in (self._glued, searched))
        self._mended = int(np.count_nonzero(after & ~before))
        self.moments.append(Moment(self._core.sweeps, qubits, refined.kept.astype(np.float64)))

    def collect_stages(
        self,
        triangles: Triangles,
        selection: ModelSelection,
        collapse: FrameCollapse,
        tolerance: int,
    ) -> Stages:
        """Return what the stages passed to each other."""
        mesh = self._mesh
        core = self._core
        moments = self.moments
        observer = core.open_model()
        links = mesh.links
        winner = selection.winner
        one = 2**core.f
        consistent = winner.select_links(links)
        snapshots = []
        for sweep, qubits, weights in moments:
            entropies = measure_entropies(consistent, read_frames(qubits, observer), observer)
            snapshots.append(GossipSnapshot(sweep, expand(qubits, 2), entropies, weights))
        residuals = links.measure_residuals(read_frames(moments[-1].qubits, observer))
        agents = mesh.agents[collapse.firm]
        entropies = collapse.entropies[collapse.firm] / one
        return Stages(
            links=Cocycle(mesh.agents, links.ends.T, _to_integers(links.rotations)),
            kept=winner.kept,
            snapshots=snapshots,
            frames=_to_integers(np.array(motions.invert(winner.frames))),
            final_entropies=dict(zip(agents.tolist(), entropies.tolist(), strict=True)),
            entropy_limit=states.compute_entropy_limit(tolerance, 4, core.f) / one,
            tolerance_degrees=tolerance / 100,
            f=core.f,
            triangles=triangles,
            misses=np.degrees(2 * np.arcsin(np.sqrt(residuals.clip(0, 4)) / 2)),
            fitted=residuals <= links.limit,
            rivals=len(selection.hypotheses[1:]),
            by_gossip=selection.is_gossip,
            levels=tuple(self._levels),
            mended=self._mended,
        )


def _to_integers(rotations: FloatArray) -> IntArray:
    return np.rint(rotations.T * quaternions.ONE).astype(np.int64)
