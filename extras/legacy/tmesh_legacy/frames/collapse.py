"""The collapse: an agent gets its frame if its neighbours' predictions of it have a low entropy.

A neighbour's frame and the rotation of their link together predict an agent's frame. Each
prediction q is the pure 4×4 state q qᵀ. Their mixture is pure too only if all neighbours agree, so
its von Neumann entropy measures their disagreement.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import IntArray, quaternions
from tmesh.fusion import rays
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.cocycle import Cocycle
from tmesh.fusion.frame_mesh import RotationTable


class CollapsedFrames(NamedTuple):
    """The result of the collapse, by agent number."""

    frames: RotationTable  #: of the agents whose entropy is below the limit
    entropies: dict[int, int]  #: in Q(2, f), of all agents in the largest connected component


def collapse_frames(
    cocycle: Cocycle, frames: IntArray, limit: int, core: CountingCore
) -> CollapsedFrames:
    """Keep the `frames` (n, 4) of the agents whose entropy is below `limit`, in Q(2, f).

    Only the largest connected component of the links in `cocycle` takes part.
    """
    if not len(cocycle.pairs):
        return CollapsedFrames({}, {})
    part = cocycle.graph.find_largest_part()
    cocycle, frames = cocycle.select_agents(part), frames[part]
    entropies = measure_disagreement(cocycle, frames, core)
    # No link is pruned here, since that would cascade from agent to agent.
    granted = entropies < limit

    # The lowest agent with a frame defines the common frame.
    relative = quaternions.multiply(frames[granted], quaternions.invert(frames[granted][:1]))
    # Qubits precess a little out of their plane. Links that all turn about z justify no tilt.
    if not cocycle.rotations[:, 1:3].any():
        relative[:, 1:3] = 0
    table = dict(zip(cocycle.agents[granted].tolist(), rays.to_rays(relative), strict=True))
    return CollapsedFrames(table, dict(np.column_stack([cocycle.agents, entropies]).tolist()))


def measure_disagreement(cocycle: Cocycle, frames: IntArray, core: CountingCore) -> IntArray:
    """Return the entropy of each agent's mixture of predictions, (n,) in Q(2, f).

    `frames` has a quaternion for each agent, (n, 4). An agent without links gets 0.
    """
    low, high = cocycle.pairs.T
    totals = np.zeros((len(frames), 4, 4, 2), dtype=np.int64)
    inverses = quaternions.invert(cocycle.rotations)
    np.add.at(totals, low, core.carry_rotations(cocycle.rotations, frames[high]))
    np.add.at(totals, high, core.carry_rotations(inverses, frames[low]))
    degrees = np.bincount(cocycle.pairs.ravel(), minlength=len(frames))
    mixtures = quaternions.divide_nearest(totals, np.maximum(degrees, 1)[:, None, None, None])
    return core.measure_entropies(mixtures)
