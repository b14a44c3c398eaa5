"""The gossip of `golden.sweeps`, by the steps of `tmesh.core.tensor.twin.pairs`.

Each sweep builds a link's U from its rotation, for all qubits of its ends. No operator is stored.
"""

from collections.abc import Callable, Sequence

import numpy as np

from tmesh.core.compiler.emitting import EmittedKernel, Routine, Symbol
from tmesh.core.compiler.helpers import copy_aligned
from tmesh.core.compiler.tracing import BatchRow, Real, for_each_row, round_small, until_true
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands.results import warn_of_vanished
from tmesh.core.tensor.twin import formulas
from tmesh.core.tensor.twin.formulas import ComplexLanes, add_squares
from tmesh.core.tensor.twin.levels import sort_pairs
from tmesh.core.tensor.twin.pairs import evolve_carefully, evolve_quickly, repeat_steps


def are_hermitian(states: IntArray) -> bool:
    """Tell whether all `states` (..., 2, 2, 2) are Hermitian."""
    return not _find_skew(states.size, np.ascontiguousarray(states, np.int64).ravel())


def run_sweeps(
    states: IntArray, links: ColouredLinks, couplings: IntArray, f: int
) -> tuple[IntArray, int]:
    """Run `TensorEngine.run_sweeps` on Hermitian `states`; also count the steps that saturate."""
    agents, qubits = states.shape[:2]
    swept = states.astype(np.int64, order="C")
    packed = np.empty((agents, qubits, 4), np.int64)
    _pack_states(agents * qubits, swept, packed)
    packed, saturations = plan_sweeps(agents, qubits, links, f)(packed, couplings)
    _unpack_states(agents * qubits, packed, swept)
    return swept.astype(states.dtype, copy=False), saturations


def plan_sweeps(
    agents: int, qubits: int, links: ColouredLinks, f: int
) -> Callable[[IntArray, IntArray], tuple[IntArray, int]]:
    """Schedule checked `links` between `agents` of so many `qubits`, as `PlannedSweeps`."""
    schedule = sort_pairs(links.pairs, agents, stride=qubits)
    if links.weights is None:
        weights = np.zeros(len(schedule.rows), np.int32)
    else:
        weights = links.weights.astype(np.int32).take(schedule.rows)

    def sweep(packed: IntArray, couplings: IntArray) -> tuple[IntArray, int]:
        rotations = np.ascontiguousarray(links.rotations, np.int64)
        angles = couplings.astype(np.float64, order="C").reshape(-1, 2)
        choices = 1 if links.weights is None else couplings.shape[1]
        operands = 2.0**f, choices, qubits, rotations, schedule.rows, angles, weights
        rows = copy_aligned(packed.reshape(-1, 4))
        kernels = _sweep_quickly, _sweep_carefully
        saturations, vanished = repeat_steps(kernels, operands, rows, schedule, len(couplings))
        warn_of_vanished(vanished)
        return rows.reshape(packed.shape), saturations

    return sweep


def step_quickly(one: Real, choices: Symbol, qubits: Symbol, *tables: BatchRow) -> Real:
    """Step along a link without clipping, and return whether that is in doubt.

    G has only ten different numbers up to their signs, which rounding keeps.
    """
    (w, x, y, z, cosine, sine), lsb = _read_link(choices, tables), 1 / one
    # For the first column (α, β) of u, these are |α|², |β|², αβ, αβ*, α² and β².
    exact = [w * w + z * z, x * x + y * y, w * y - x * z, -w * x - y * z, w * y + x * z]
    exact += [w * x - y * z, w * w - z * z, -2 * w * z, y * y - x * x, -2 * x * y]
    g, c, sine = [round_small(part * lsb) for part in exact], cosine * lsb, sine * lsb
    a, b, p, pi, q, qi, s, si, t, ti = (round_small(part * sine) * lsb for part in g)
    parts = [  # cos η · I − i sin η · G
        [(c, -a), (pi, p), (qi, -q), (ti, t)],
        [(-pi, p), (c, -b), (si, -s), (-qi, q)],
        [(-qi, -q), (-si, -s), (c, -b), (-pi, -p)],
        [(-ti, t), (qi, q), (pi, -p), (c, -a)],
    ]
    u = [[ComplexLanes(*entry) for entry in row] for row in parts]
    gain = np.maximum(add_squares([a, t, ti]), add_squares([b, s, si]))
    gain = gain + add_squares([c, p, pi, q, qi])
    may_clip = np.maximum(g[0], g[1]) >= 2 * one  # no entry of G exceeds both
    return evolve_quickly(one, gain, u, _visit_qubits(qubits, tables)) | may_clip


_sweep_quickly = until_true(step_quickly)


@for_each_row
def _sweep_carefully(one: Real, choices: Symbol, qubits: Symbol, *tables: BatchRow) -> Real:
    (w, x, y, z, cosine, sine), lsb = _read_link(choices, tables), 1 / one
    turn = [[ComplexLanes(w, -z), ComplexLanes(-y, -x)], [ComplexLanes(y, -x), ComplexLanes(w, z)]]
    product, _ = formulas.narrow(
        formulas.kron(formulas.scale(turn, lsb), formulas.dagger(turn)), one
    )

    def build_entry(i: int, j: int) -> ComplexLanes:
        re, im = (np.rint(part * (sine * lsb)) for part in product[i][(0, 2, 1, 3)[j]])
        return ComplexLanes((im + cosine if i == j else im) * lsb, -re * lsb)

    u = formulas.build_matrix(4, build_entry)
    return evolve_carefully(one, u, _visit_qubits(qubits, tables))


def _read_link(choices: Symbol, tables: Sequence[BatchRow]) -> list[Real]:
    """Return a link's quaternion, and its coupling among the `choices` of the present sweep."""
    rotations, links, angles, weights = tables[:4]
    coupling = angles.select(weights, offset=angles.loops.repeat * choices)
    return rotations.select(links).read(4) + coupling.read(2)


def _visit_qubits(qubits: Symbol, tables: Sequence[BatchRow]) -> list[BatchRow]:
    """Repeat the rest of the formula for each qubit, and return its rows at the link's ends."""
    states, *ends = tables[4:]
    qubit = states.loops.repeat_rest(qubits)
    return [states.select(end, offset=qubit) for end in ends]


@EmittedKernel
def _find_skew(code: Routine, size: Symbol, matrices: Symbol) -> None:
    with code.loop(0, size, 8) as start:
        x = matrices.skip(start)
        code.return_if(x[1] | x[7] | (x[2] - x[4]) | (x[3] + x[5]))


@EmittedKernel
def _pack_states(code: Routine, count: Symbol, matrices: Symbol, rows: Symbol) -> None:
    with code.loop(0, count) as n:
        for column, part in enumerate((0, 6, 2, 3)):
            rows[n * 4 + column] = matrices[n * 8 + part]


@EmittedKernel
def _unpack_states(code: Routine, count: Symbol, rows: Symbol, matrices: Symbol) -> None:
    with code.loop(0, count) as n:
        x, (top, bottom, re, im) = matrices.skip(n * 8), (rows[n * 4 + k] for k in range(4))
        x[0], x[2], x[3], x[4], x[5], x[6] = top, re, im, re, im * -1, bottom
