"""The order in which hyperedges run, and their plain version on integers.

As with pairs, a hyperedge waits only for the earlier ones that share a state with it. Those of one
*level* are independent, and run as one batch.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray, any_flag
from tmesh.core.tensor.golden import joint
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh.core.tensor.operands.joint_states import FORMAT
from tmesh.core.tensor.operands.results import MINIMUM_WEIGHT
from tmesh.support.errors import InvalidInput

#: The hyperedges that NumPy takes at a time, to bound its memory.
BATCH = 256


def list_batches(hyperedges: IntArray, states: int, size: int) -> list[list[int]]:
    """List the rows of `hyperedges` level by level, in batches of at most that `size`."""
    ready = [0] * states
    levels: list[list[int]] = []
    for row, members in enumerate(hyperedges.tolist()):
        level = max(map(ready.__getitem__, members))
        for member in members:
            ready[member] = level + 1
        if level == len(levels):
            levels.append([])
        levels[level].append(row)
    return [rows[start : start + size] for rows in levels for start in range(0, len(rows), size)]


def run_hyperedges(
    gates: joint.Gates, states: IntArray, hyperedges: IntArray, repeats: int
) -> tuple[IntArray, bool]:
    """Step along `hyperedges`, `repeats` times over, with connected `gates`.

    Returns the new packed `states` (n, 4), and whether any tile saturated. Raises `InvalidInput`
    if a weight vanishes.
    """
    states = states.copy()
    batches = list_batches(hyperedges, len(states), BATCH)
    saturated = False
    for _ in range(repeats):
        for rows in batches:
            saturated |= step_batch(gates, states, hyperedges, rows)
    return states, saturated


def step_batch(gates: joint.Gates, states: IntArray, hyperedges: IntArray, rows: list[int]) -> bool:
    """Do the work of `run_hyperedges` in place, once, for some independent `rows`."""
    batch = hyperedges[rows]
    step = joint.step_hyperedges(gates, states[batch])
    refuse_weights(FORMAT.value(step.weight[:, 0]), any_flag(step.vanished, (1,)), rows)
    states[batch[:, gates.members]] = pack_hermitian(step.states[:, :, 0])
    return bool(step.saturated.any())


def refuse_weights(weights: FloatArray, vanished: BoolArray, rows: list[int]) -> None:
    """Raise `InvalidInput` for the first of some `rows` of hyperedges whose weight `vanished`."""
    if vanished.any():
        n = int(vanished.argmax())
        weight = np.clip(weights[n], 0, MINIMUM_WEIGHT - FORMAT.lsb)
        raise InvalidInput(
            f"gates: the weight {weight:.3g} of hyperedges[{rows[n]}] is below 2⁻⁸: "
            "the gates leave too little of these states to normalise"
        )
