"""The order in which `TensorEngine.evolve_pairs` runs its steps, and its plain version on integers.

A step must wait only for the earlier pairs that share one of its states. Its *level* is the length
of the longest such chain. The pairs of one level are independent, so they can run as one batch.
"""

import itertools
from collections.abc import Callable

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, Q
from tmesh.core.tensor.golden import fixed, instructions
from tmesh.core.tensor.golden.instructions import LoopReply, LoopRequest
from tmesh.core.tensor.golden.operations import Reply, block_diagonal, reply_to_step
from tmesh.core.tensor.golden.sweeps import ColouredLinks, build_exchanges, build_operators
from tmesh.core.tensor.operands.matrices import find_state_limit
from tmesh.core.tensor.operands.packing import compress, expand
from tmesh.core.tensor.operands.results import refuse_vanished, warn_of_vanished

#: A function that does the work of `run_pairs`, from its other arguments.
PairRunner = Callable[[IntArray, IntArray, IntArray, int], tuple[IntArray, int, int]]


def find_levels(pairs: IntArray, states: int) -> IntArray:
    """Return the level of each of `pairs` (m, 2) among so many `states`, counted from 0."""
    ready, levels = [0] * states, []
    for first, second in zip(*pairs.T.tolist(), strict=True):
        level = ready[first] if ready[first] > ready[second] else ready[second]  # `max` is slow
        ready[first] = ready[second] = level + 1
        levels.append(level)
    return np.array(levels, dtype=np.int64)


def split_levels(pairs: IntArray, states: int) -> list[IntArray]:
    """Return the rows of `pairs` in each level, from the first level to the last."""
    levels = find_levels(pairs, states)
    order, ends = np.argsort(levels, kind="stable"), np.cumsum(np.bincount(levels))
    return [order[start:end] for start, end in itertools.pairwise([0, *ends])]


def run_pairs(
    evolve: Callable[[IntArray, IntArray], Reply],
    operators: IntArray,
    states: IntArray,
    pairs: IntArray,
    repeats: int,
) -> tuple[IntArray, int, int]:
    """Step along `pairs` (m, 2), `repeats` times over, with one command `evolve` for each level.

    `operators` (1 or m, 4, 4, 2) and the triangles `states` (n, 4) are in Q(2, f). All arrays are
    checked and contiguous, and stay unchanged. There is at least one step.

    Returns the new states, and the numbers of steps that saturated and that vanished.
    """
    states, saturated, vanished = expand(states, 2), 0, 0
    batches = [
        (np.broadcast_to(_select(operators, rows), (len(rows), 4, 4, 2)), *pairs[rows].T)
        for rows in split_levels(pairs, len(states))
    ]
    for _ in range(repeats):
        for u, first, second in batches:
            reply = evolve(u, block_diagonal(states[first], states[second]))
            states[first], states[second] = reply.y[:, :2, :2], reply.y[:, 2:, 2:]
            saturated += int(np.count_nonzero(reply.saturated))
            vanished += int(np.count_nonzero(reply.vanished))
    return compress(states), saturated, vanished


def run_colours(
    evolve: Callable[[IntArray, IntArray], Reply],
    states: IntArray,
    links: ColouredLinks,
    couplings: IntArray,
    f: int,
) -> tuple[IntArray, int]:
    """Sweep with one command `evolve` for each colour, and count the saturations.

    Operands within the format can give numbers beyond it: the operator of a far too long rotation,
    or the conjugate of an entry that clipped at −2i. No command takes them, so the host does.
    """
    q = Q(2, f)
    are_valid = all(map(q.holds, (compress(states), links.rotations, couplings)))
    vanished = 0
    states, exchanges, saturated = states.copy(), build_exchanges(links.rotations, f), 0
    batches = [np.flatnonzero(links.colours == colour) for colour in np.unique(links.colours)]
    for sweep in couplings:
        cosine, sine = links.select_couplings(sweep).T
        operators = build_operators(exchanges, cosine, sine, f)
        for batch in batches:
            first, second = links.pairs[batch].T
            u = np.repeat(operators[batch], states.shape[1], axis=0)
            x = block_diagonal(states[first], states[second])
            flat = x.reshape(u.shape)
            if are_valid and not (q.holds(u) and q.holds(x)):
                reply = reply_to_step(fixed.evolve(u, flat[:, :2, :2], flat[:, 2:, 2:], f))
            else:
                reply = evolve(u, flat)
            y = reply.y.reshape(x.shape)
            states[first], states[second] = y[:, :, :2, :2], y[:, :, 2:, 2:]
            saturated += int(np.count_nonzero(reply.saturated))
            vanished += int(np.count_nonzero(reply.vanished))
    warn_of_vanished(vanished)
    return states, saturated


def run_request(run_sweeps: Callable[..., tuple[IntArray, int]], request: LoopRequest) -> LoopReply:
    """Execute a checked `request`, with a unit's `run_sweeps` for each of its sweeps."""

    def sweep(qubits: IntArray, links: IntArray, couplings: IntArray) -> tuple[IntArray, int]:
        if not len(links):
            return qubits, 0
        colours = find_levels(links[:, :2], len(qubits))
        order = np.argsort(colours, kind="stable")
        links = links[order]
        rotations = request.rotations[links[:, 2]]
        coloured = ColouredLinks(links[:, :2], rotations, colours[order], links[:, 3])
        states, saturations = run_sweeps(expand(qubits, 2), coloured, couplings)
        return compress(states), saturations

    return instructions.run_request(request, sweep)


def refuse_pair(
    run: PairRunner, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int, q: Q
) -> None:
    """Find the first step whose weight vanishes, and raise the error that names its pair.

    A device reports only the number of such steps, so `run` repeats the work to bisect the repeats.
    No error is raised if that step's states had strayed, since U is then not at fault.
    """
    while repeats > 1:
        later, _, vanished = run(operators, states, pairs, repeats // 2)
        states, repeats = (states, repeats // 2) if vanished else (later, repeats - repeats // 2)
    states = expand(states, 2)
    for rows in split_levels(pairs, len(states)):
        first, second = pairs[rows].T
        step = fixed.evolve(_select(operators, rows), states[first], states[second], q.f)
        if step.vanished.any():
            is_lost = step.vanished & ~mark_strays(compress(states[pairs[rows]]), q).any(axis=1)
            refuse_vanished(q.value(step.weight[is_lost]), rows[is_lost], (len(pairs),), q)
            return
        states[first], states[second] = step.states[:, 0], step.states[:, 1]


def mark_strays(states: IntArray, q: Q) -> BoolArray:
    """Mark the triangles `states` (..., 4) that lie too far outside the Bloch ball."""
    top, bottom, re, im = (states[..., k] for k in range(4))
    limit = find_state_limit(q) / q.lsb
    return np.asarray((top + limit) * (bottom + limit) < re * re + im * im)


def _select(operators: IntArray, rows: IntArray) -> IntArray:
    return operators if len(operators) == 1 else operators[rows]
