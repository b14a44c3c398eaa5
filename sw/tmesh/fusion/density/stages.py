"""The record of one traced run of the protocol, and the figures that describe its stages.

Agents do not vote on these figures, so they are computed in floating point.

The recorded Bloch vectors are those that the device returned; a long gossip records only some
sweeps. A wide mesh records its frames after each level and after the refinement, as qubits.
Their common frame is arbitrary, until the collapse turns it into the lowest agent's.
"""

import dataclasses
import heapq
import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.density.cocycle import Cocycle
from tmesh.fusion.density.cycles.triangles import Triangles

if TYPE_CHECKING:
    from scipy.spatial.transform import Rotation

#: The equation of one step of gossip.
STEP = "ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†)"


@dataclasses.dataclass(frozen=True)
class GossipSnapshot:
    """The states of n agents after some sweeps of gossip, in Q(2, f)."""

    sweep: int
    qubits: IntArray  #: (n, 3, 2, 2, 2), as the device returned them
    entropies: IntArray  #: (n,): those that a collapse would find now, over the kept links
    weights: FloatArray  #: (m,): of each link in the last sweep


class HyperedgeLevel(NamedTuple):
    """One level of the gluing. Its hyperedges are the agents of the next."""

    agents: int
    links: int
    groups: IntArray  #: (n,): the hyperedge that holds each of the mesh's own agents


class Cycle(NamedTuple):
    """A closed path of links. Honest rotations along it compose nearly to the identity."""

    agents: tuple[int, ...]  #: in the order of the path
    degrees: float  #: the angle of the composed rotation, its *holonomy*
    obstructs: bool  #: whether that angle exceeds what the noise of its links explains


@dataclasses.dataclass(frozen=True)
class Stages:
    """The data that a traced fusion of frames passed from stage to stage, for n agents.

    The s snapshots are those of `Fused.trace`.
    """

    links: Cocycle  #: the m links whose ends agree, before the sheaf check
    kept: BoolArray  #: (m,): the links that `frames` keep
    snapshots: Sequence[GossipSnapshot]
    frames: IntArray  #: (n, 4): the agents' quaternions before the collapse
    final_entropies: dict[int, float]  #: in nats, of each agent that took part in the collapse
    entropy_limit: float  #: ε, in nats
    tolerance_degrees: float
    f: int
    triangles: Triangles  #: the sheaf check
    misses: FloatArray  #: (m,): the residuals of the gossip's frames, in degrees
    fitted: BoolArray  #: (m,): the links that the gossip's frames keep
    rivals: int  #: the hypotheses of the search; none if the gossip raised no doubt
    by_gossip: bool  #: whether `frames` are the gossip's, and not the search's
    levels: tuple[HyperedgeLevel, ...]  #: of a mesh with over 64 agents, the lowest first
    mended: int  #: in such a mesh, the links that the local search won back
    is_looped: bool = False  #: whether the closed loop has run

    @property
    def trace(self) -> tuple[tuple[int, float], ...]:
        """The number of each snapshot's sweep, with the agents' mean entropy in nats."""
        return tuple(zip(self.sweeps, self.read_entropies().mean(axis=1).tolist(), strict=True))

    @property
    def sweeps(self) -> list[int]:
        """The number of sweeps before each snapshot."""
        return [snapshot.sweep for snapshot in self.snapshots]

    def read_entropies(self) -> FloatArray:
        """Return each agent's entropy in each snapshot, (s, n) in nats."""
        entropies = [snapshot.entropies for snapshot in self.snapshots]
        return np.reshape(entropies, (-1, len(self.frames))) / 2**self.f

    def read_weights(self) -> FloatArray:
        """Return each link's weight in each snapshot, (s, m)."""
        return np.array([snapshot.weights for snapshot in self.snapshots])

    def read_bloch_vectors(self, *, common: bool) -> FloatArray:
        """Return the Bloch vectors of the agents' three qubits in each snapshot, (s, n, 3, 3).

        Each is in its agent's own frame. With `common`, the final `frames` turn all into one.
        """
        shape = (-1, len(self.frames), 3, 2, 2, 2)
        rho = np.reshape([snapshot.qubits for snapshot in self.snapshots], shape) / 2**self.f
        z = rho[..., 0, 0, :1] - rho[..., 1, 1, :1]
        vectors = np.concatenate([2 * rho[..., 1, 0, :], z], axis=-1)
        return vectors @ _to_rotations(self.frames).as_matrix() if common else vectors

    def measure_coherence(self) -> FloatArray:
        """Return the length of the mean of the agents' unit Bloch vectors in each snapshot, (s,).

        The vectors are taken in the common frame, and the three axes are averaged. The coherence is
        1 if all agents hold the same axes.
        """
        vectors = self.read_bloch_vectors(common=True)
        lengths = np.linalg.norm(vectors, axis=-1, keepdims=True)
        means = (vectors / np.maximum(lengths, 2.0**-self.f)).mean(axis=1)
        return np.asarray(np.linalg.norm(means, axis=-1).mean(axis=-1))

    def measure_unpruned_entropies(self) -> FloatArray:
        """Return the entropies (n,) of the final frames, with the pruned links' predictions."""
        low, high = self.links.pairs.T
        rotations = _to_rotations(self.links.rotations)
        frames = _to_rotations(self.frames)
        predictions = rotations * frames[high], rotations.inv() * frames[low]
        agents = np.concatenate([low, high])
        kets = np.vstack([q.as_quat() for q in predictions])
        mixtures = np.zeros((len(frames), 4, 4))
        np.add.at(mixtures, agents, kets[:, :, None] * kets[:, None])
        spectra = np.linalg.eigvalsh(mixtures) / np.bincount(agents)[:, None]
        spectra[spectra <= 0] = 1  # 0 ln 0 = 1 ln 1
        return np.asarray(-(spectra * np.log(spectra)).sum(axis=1))

    def list_cycles(self, *, pruned: bool) -> list[Cycle]:
        """List a basis of the mesh's cycles, before or after pruning, the greatest holonomy first.

        Frames that fit all links, a *global section*, exist exactly if no cycle of a basis has a
        holonomy. With the tolerance τ, a cycle of L links obstructs if its own exceeds τ √(L/2).
        """
        selected = self.kept if pruned else np.ones_like(self.kept)
        links = self.links.select_links(selected)
        if not (paths := _find_cycle_basis(links, self.kept[selected])):
            return []
        cycles = []
        matrices = _to_rotations(links.rotations).as_matrix()
        for path in paths:
            product = np.eye(3)
            for agent, following in zip(path, [*path[1:], path[0]], strict=True):
                matrix = matrices[links.graph.neighbours[agent][following]]
                product = product @ (matrix if agent < following else matrix.T)
            degrees = math.degrees(math.acos(np.clip((product.trace() - 1) / 2, -1, 1)))
            limit = self.tolerance_degrees * math.sqrt(len(path) / 2)
            cycles.append(Cycle(tuple(links.agents[path].tolist()), degrees, degrees > limit))
        return sorted(cycles, key=lambda cycle: -cycle.degrees)

    def to_dict(self) -> dict[str, Any]:
        """Return the figures of all stages as a dict for JSON."""
        return {
            "agents": self.links.agents.tolist(),
            "sweeps": self.sweeps,
            "bloch_vectors": self.read_bloch_vectors(common=True).tolist(),
            "coherence": self.measure_coherence().tolist(),
            "entropies": self.read_entropies().tolist(),
            "cycles_before": [cycle._asdict() for cycle in self.list_cycles(pruned=False)],
            "cycles_after": [cycle._asdict() for cycle in self.list_cycles(pruned=True)],
            "unpruned_entropies": self.measure_unpruned_entropies().tolist(),
            "entropy_limit": self.entropy_limit,
            "links": self.links.list_links(),
            "triangles": self.triangles.total.tolist(),
            "closed_triangles": self.triangles.closed.tolist(),
            "trust": self.triangles.trust.tolist(),
            "weights": self.read_weights().tolist(),
            "miss_degrees": self.misses.tolist(),
            "rivals": self.rivals,
            "by_gossip": self.by_gossip,
            "mended": self.mended,
            "levels": [
                level._asdict() | {"groups": level.groups.tolist()} for level in self.levels
            ],
        }


def _find_cycle_basis(links: Cocycle, kept: BoolArray) -> list[list[int]]:
    """Return the cycle that each further link closes in a shallow spanning forest.

    The forest prefers the `kept` links. A pruned link thus closes its own cycle, and spoils no
    other.
    """
    to_root: dict[int, list[int]] = {}
    for root in range(len(links.agents)):
        queue = [(False, 0, [root])]
        while queue:
            _, _, path = heapq.heappop(queue)
            if to_root.setdefault(path[0], path) is path:
                for neighbour, link in links.graph.neighbours[path[0]].items():
                    heapq.heappush(queue, (not kept[link], len(path), [neighbour, *path]))
    cycles = []
    for low, high in links.pairs.tolist():
        left, right = to_root[low], to_root[high]
        if left[1:] != right and right[1:] != left:
            shared = len(set(left) & set(right))
            cycles.append([*left[::-1][shared - 1 :], *right[:-shared]])
    return cycles


def _to_rotations(quaternions: IntArray) -> "Rotation":
    from scipy.spatial.transform import Rotation  # importing fusion must not load SciPy

    return Rotation.from_quat(quaternions.astype(np.float64), scalar_first=True)
