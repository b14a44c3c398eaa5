"""The entropy of the opinions that each agent's neighbours have of its rotation."""

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion import states
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.support.compiled import compiled_when_hot

_BATCH = 1 << 14


def measure_entropies(links: Links, rotations: FloatArray, core: FusionCore) -> IntArray:
    """Mix the rotations that each agent's neighbours predict for it. Return the entropies (n,).

    A prediction counts by its link's precision, so that a vague link cannot cost an agent its pose.
    """
    weights, mixtures = 1 / links.turn_variances, np.zeros((links.agents, 4, 4))
    totals = np.bincount(links.ends.ravel(), np.tile(weights, 2))
    frames = core.quantise(rotations)
    for side, sign in (0, -1), (1, 1):
        agents, others = links.ends[side], links.ends[1 - side]
        for batch in (slice(start, start + _BATCH) for start in range(0, len(links), _BATCH)):
            turns = core.quantise(links.rotations[:, batch] * [[1], [sign], [sign], [sign]])
            predictions = core.run_compose(frames.take(others[batch], axis=0), turns)
            own, predictions = agents[batch].copy(), np.ascontiguousarray(predictions)
            _mix_predictions(own, predictions, weights[batch] / totals[own], mixtures)
    return core.measure_entropies(states.to_complex(core.quantise(mixtures.transpose(2, 0, 1))))


@compiled_when_hot
def _mix_predictions(
    agents: IntArray, predictions: motions.Parts, shares: FloatArray, mixtures: FloatArray
) -> None:
    for index in range(len(agents)):
        q = motions.normalise(motions.get_rotation(predictions.T, index))
        motions.add_projector(mixtures[agents[index]], q, shares[index])
