"""The eigensolver and the entropy as programs for the vector machine.

The solver is recorded from its golden model, `tmesh.core.tensor.golden.real_jacobi`.
The other functions restate `tmesh.core.tensor.golden.jacobi` and
`tmesh.core.tensor.golden.entropy`, which explain the mathematics.
"""

import functools
import itertools
from collections.abc import Sequence

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.calls.spectra import ENGINE_SIZES
from tmesh.core.tensor.commands import PACKED
from tmesh.core.tensor.golden import entropy, jacobi, operations, real_jacobi
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh.core.tensor.golden.sized_jacobi import CONVERGED_BITS, JacobiForm
from tmesh.core.tensor.operands.packing import Spectra, get_order
from tmesh.core.tensor.twin.programs import ProgramRecorder, ProgramWord, VectorProgram

#: The upper triangle of a Hermitian matrix, by (row, column, part). Part 1 is the imaginary part.
Triangle = dict[tuple[int, int, int], ProgramWord]

#: An eigenvalue, followed by the real and imaginary part of each entry of its eigenvector.
Eigenpair = list[ProgramWord]


def solve(x: IntArray, n: int, f: int, *, vectors: bool) -> operations.Reply:
    """Answer an eigensolver's command for the leading n×n blocks of `x` (m, 4, 4, 2)."""
    program = _record_command(n, f, vectors, entropies=True, is_packed=False)
    values, notes, y = program.run(x.reshape(-1, 32))
    return operations.Reply(
        y=y.reshape(x.shape) if vectors else np.zeros(x.shape, dtype=np.int64),
        weight=np.zeros(len(x), dtype=np.int64),
        values=values,
        entropy=notes[:, 0],
        saturated=notes[:, 1] != 0,
        vanished=np.zeros(len(x), dtype=np.bool_),
    )


def solve_triangles(x: IntArray, f: int, *, vectors: bool, entropy: bool) -> Spectra:
    """Return the eigenvalues of packed triangles, and the other results if wanted.

    For a size that no engine has, `saturated` also marks the matrices that have not converged.
    """
    n = get_order(x)
    program = record_triangles(n, f, vectors, entropy)
    values, notes, y = program.run(x, 2.0**-f)
    return Spectra(notes[:, 1] != 0, values[:, :n], y.reshape(-1, n, n, 2), notes[:, 0])


def record_triangles(n: int, f: int, vectors: bool, entropy: bool) -> VectorProgram:
    """Return the program of `solve_triangles`."""
    return _record_command(n, f, vectors, entropy, is_packed=True)


@functools.cache
def _record_command(
    n: int, f: int, vectors: bool, entropies: bool, is_packed: bool
) -> VectorProgram:
    """Record a command. Its results are the eigenvalues; entropy and flag; and perhaps Y.

    Its operands are triangles if it `is_packed`. Otherwise operands and results are padded to 4×4.
    """
    size = n if is_packed else 4
    solver = Solver(f) if n in ENGINE_SIZES else _SizedSolver(JacobiForm(n, f, vectors))
    matrix = {
        (i, j, part): solver.read(k if is_packed else 8 * i + 2 * j + part) << solver.extra_bits
        for k, (i, j, part) in enumerate(PACKED[n])
    }
    pairs = solver.diagonalise(matrix, n, vectors=vectors)
    values = [solver.clip(solver.round(pair[0]), f) for pair in pairs] + [solver.zero] * (size - n)
    nats = solver.measure_entropy([pair[0] for pair in pairs]) if entropies else solver.zero
    y = [
        solver.round(pairs[j][1 + 2 * i + part]) if max(i, j) < n else solver.zero
        for i, j, part in itertools.product(range(size * vectors), range(size), range(2))
    ]
    values += [solver.zero] * (size % 2)  # a table has pairs of columns
    return solver.recorder.finish(values, [nats, solver.saturated], y)


def sort_eigenpairs(pairs: list[Eigenpair]) -> list[Eigenpair]:
    """Sort `pairs` by eigenvalue in place. A bubble sort is stable, and needs no branch."""
    for end in reversed(range(len(pairs))):
        for lower, upper in itertools.pairwise(pairs[: end + 1]):
            swap = upper[0].is_below(lower[0])
            for k, (a, b) in enumerate(zip(lower, upper, strict=True)):
                lower[k], upper[k] = swap.recorder.swap(a, b, swap)
    return pairs


class Solver:
    """Records the eigensolver for Q(2, f). It offers the operations of `real_jacobi.Units`."""

    def __init__(self, f: int, fmt: CordicFormat | None = None) -> None:
        self.recorder = ProgramRecorder(fmt or CordicFormat(f))
        self.read, self._f, self._fraction = self.recorder.read, f, CordicFormat(f).fraction
        self.extra_bits = self._fraction - f
        self.zero, self.one = map(self.recorder.constant, (0, 1 << self.recorder.format.fraction))
        self._limit = jacobi.RANGE << self._fraction
        self._overflow = self.zero  # the unsigned maximum of all checked words, each plus the limit
        self._checked: set[ProgramWord] = set()
        self._units = {self.zero, self.one}  # entries of unit vectors, which cannot overflow

    @property
    def saturated(self) -> ProgramWord:
        """The mask of the matrices for which a number has left its range so far."""
        return _mark_outside(self._overflow, 2 * self._limit)

    def diagonalise(self, matrix: Triangle, n: int, *, vectors: bool) -> list[Eigenpair]:
        """Return the eigenpairs of an n×n `matrix` in ascending order, as `jacobi.eigh` does."""
        entries = [matrix[entry] for entry in real_jacobi.list_entries(n)]
        steps = real_jacobi.STEPS[n][vectors]
        values, columns = real_jacobi.solve(self, entries, n, steps, vectors=vectors)
        self.check_range(*values)
        pairs = [[values[j], *itertools.chain(*columns[j] if vectors else ())] for j in range(n)]
        return [[word & ~self.saturated for word in pair] for pair in sort_eigenpairs(pairs)]

    def vector(self, x: ProgramWord, y: ProgramWord) -> tuple[ProgramWord, ProgramWord]:
        self.check_range(x, y)
        return self.recorder.vector(x, y)

    def rotate(
        self, x: ProgramWord, y: ProgramWord, *angles: ProgramWord, halve: bool = False
    ) -> tuple[ProgramWord, ProgramWord]:
        self.check_range(x, y)
        angle = sum(angles[1:], angles[0])
        turned = self.recorder.rotate(x, y, angle >> 1 if halve else angle)
        if {x, y} <= self._units:
            self._units.update(turned)
        return turned

    def butterfly(
        self, a: ProgramWord, b: ProgramWord, *, halve: bool = False
    ) -> tuple[ProgramWord, ProgramWord]:
        self.check_range(a, b)
        return ((a + b) >> 1, (a - b) >> 1) if halve else (a + b, a - b)

    def route(self, a: ProgramWord, b: ProgramWord) -> tuple[ProgramWord, ProgramWord]:
        self.check_range(a, b)
        return a & ~(b >> 31), a & (b >> 31)

    def round(self, word: ProgramWord) -> ProgramWord:
        """Round a result of the solver to f fraction bits."""
        return self.recorder.round_even(word, self.extra_bits)

    def clip(self, word: ProgramWord, fraction: int) -> ProgramWord:
        """Clip `word` to Q(2, `fraction`), and note in `saturated` if that changes it."""
        is_outside = _mark_outside(word + (2 << fraction), 4 << fraction)
        self._overflow |= is_outside
        return is_outside.choose((word >> 31) ^ ((2 << fraction) - 1), word)

    def measure_entropy(self, values: Sequence[ProgramWord]) -> ProgramWord:
        """Return the entropy of the eigenvalues `values`, as `entropy.entropy` does."""
        total = sum(map(self._find_entropy_term, values), self.zero)
        return self.recorder.round_even(total, entropy.SUM_FRACTION - self._f)

    def check_range(self, *words: ProgramWord) -> None:
        """Note in `saturated` if one of `words` lies outside the solver's range."""
        for word in words:
            if word not in self._checked and word not in self._units:
                self._checked.add(word)
                self._overflow = self.recorder.raise_peak(self._overflow, word, self._limit)

    def _find_entropy_term(self, value: ProgramWord) -> ProgramWord:
        """Return −λ ln λ for the eigenvalue λ = `value`, as `entropy.terms` does."""
        look_up = self.recorder.look_up
        # The term is 0 for λ ≤ 0 as for λ ≥ 1.
        one = self.recorder.constant(1 << self._fraction)
        inside = self.zero.is_below(value) & value.is_below(one)
        m, shift = inside.choose(value, one) << (30 - self._fraction), self.zero
        for bits in (16, 8, 4, 2, 1):
            step = m.is_below(1 << (31 - bits)) & bits
            m, shift = m << step, shift + step
        segment = (m >> (30 - entropy.SEGMENT_BITS)) - (1 << entropy.SEGMENT_BITS)
        place = m >> (30 - entropy.SEGMENT_BITS - entropy.PLACE_BITS)
        place &= (1 << entropy.PLACE_BITS) - 1
        start, rise = (look_up(table, segment) for table in entropy.logarithms())
        log = look_up(entropy.doublings(self._f), shift) - start
        log -= (rise * place) >> entropy.PLACE_BITS
        log >>= entropy.LOG_FRACTION - entropy.FACTOR
        # The whole product would overflow a word, so the bits that it loses are multiplied apart.
        mantissa = m >> (30 - entropy.MANTISSA)
        lost = entropy.MANTISSA + entropy.FACTOR - entropy.SUM_FRACTION
        low = ((mantissa & ((1 << lost) - 1)) * log) >> lost
        return ((mantissa >> lost) * log + low) >> shift


class _SizedSolver(Solver):
    """Records `sized_jacobi.eigh`, whose flag `unconverged` it notes in `saturated`."""

    def __init__(self, form: JacobiForm) -> None:
        super().__init__(form.f, form.format)
        self._form = form

    def check_range(self, *words: ProgramWord) -> None:
        """Record nothing: a device has checked that the norms are below 2."""

    def diagonalise(self, matrix: Triangle, n: int, *, vectors: bool) -> list[Eigenpair]:
        guard = self._form.guard_bits
        entries = [matrix[entry] << guard for entry in real_jacobi.list_entries(n)]
        values, columns, norm = real_jacobi.solve_with_norm(
            self, entries, n, self._form.steps, vectors=vectors
        )
        limit = 1 << CONVERGED_BITS + guard
        self._overflow |= _mark_outside(norm + limit, 2 * limit)
        pairs = ([values[j], *itertools.chain(*columns[j] if vectors else ())] for j in range(n))
        return sort_eigenpairs([[word >> guard for word in pair] for pair in pairs])


def _mark_outside(word: ProgramWord, end: int) -> ProgramWord:
    """Return the mask of `word` < 0 or `word` ≥ `end`."""
    return (word | ~(word - end)) >> 31
