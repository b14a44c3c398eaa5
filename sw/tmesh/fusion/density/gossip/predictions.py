"""The collapse of the closed loop: one call of the eigensolver gives frames and entropies.

A frame's pure 4×4 state is (I + K) / 4, where Davenport's matrix K is linear in its three Bloch
vectors. The mixture of an agent's predictions is therefore the state of their mean vectors.
"""

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.gossip.qubits import remove_phases
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.motions import Parts, add, get_vector, put_vector, scale
from tmesh.support.compiled import compiled_when_hot, inlined

#: The weight of an agent's own qubits. They decide only if no link predicts its frame.
_OWN_WEIGHT = 1 / 1024


def collapse_predictions(
    qubits: IntArray, rows: IntArray, rotations: FloatArray, weights: FloatArray, core: FusionCore
) -> tuple[FloatArray, IntArray]:
    """Return the frames (4, n) and the entropies (n,) of agents with purified `qubits`.

    `rows` (k, 4) are the links of a request, which have `weights` (k,), and index `rotations`.
    """
    agents = len(qubits)
    vectors, sums = np.empty((2, 3, AXES * agents))
    mixtures = np.zeros((agents, 4, 4, 2), np.int64)
    arrays = qubits, rows, np.ascontiguousarray(rotations), weights
    _mix_predictions(*arrays, 2.0**core.f, vectors, sums, np.empty(agents), mixtures)
    kets, entropies = core.find_dominant(mixtures)
    return remove_phases(kets), entropies


@compiled_when_hot
def _mix_predictions(
    qubits: IntArray,
    rows: IntArray,
    rotations: FloatArray,
    weights: FloatArray,
    one: float,
    vectors: FloatArray,
    sums: FloatArray,
    totals: FloatArray,
    mixtures: IntArray,
) -> None:
    for agent in range(len(qubits)):
        # A frame that is one step of the format too short would have as much entropy as noise.
        squares = 0.0
        for axis in range(AXES):
            vector = _read_vector(qubits, agent, axis)
            squares += motions.dot(vector, vector)
        gain = np.sqrt(AXES / max(squares, 1.0))
        for axis in range(AXES):
            vector = scale(_read_vector(qubits, agent, axis), gain)
            put_vector(vectors, AXES * agent + axis, vector)
            put_vector(sums, AXES * agent + axis, scale(vector, _OWN_WEIGHT))
        totals[agent] = _OWN_WEIGHT

    for row in range(len(rows)):
        rotation = motions.get_rotation(rotations, rows[row, 2])
        for end in range(2):
            own, other = rows[row, end], rows[row, 1 - end]
            for axis in range(AXES):
                predicted = motions.rotate(rotation, get_vector(vectors, AXES * other + axis))
                total = add(get_vector(sums, AXES * own + axis), scale(predicted, weights[row]))
                put_vector(sums, AXES * own + axis, total)
            totals[own] += weights[row]
            rotation = motions.invert(rotation)

    for agent in range(len(qubits)):
        xx, xy, xz = get_vector(sums, AXES * agent)
        yx, yy, yz = get_vector(sums, AXES * agent + 1)
        zx, zy, zz = get_vector(sums, AXES * agent + 2)
        unit = totals[agent]
        state = (
            (unit + xx + yy + zz, zy - yz, xz - zx, yx - xy),
            (zy - yz, unit + xx - yy - zz, xy + yx, zx + xz),
            (xz - zx, xy + yx, unit + yy - xx - zz, yz + zy),
            (yx - xy, zx + xz, yz + zy, unit + zz - xx - yy),
        )
        for i in range(4):
            for j in range(4):
                mixtures[agent, i, j, 0] = np.rint(state[i][j] * (one / 4 / unit))


@inlined
def _read_vector(qubits: IntArray, agent: int, axis: int) -> Parts:
    """Return a Bloch vector in steps of the format."""
    z = float(qubits[agent, axis, 0] - qubits[agent, axis, 1])
    return 2.0 * qubits[agent, axis, 2], -2.0 * qubits[agent, axis, 3], z
