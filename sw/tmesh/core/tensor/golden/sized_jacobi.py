"""The golden model of `tmesh verilog 'tensor-jacobi n=… f=…'`, equal to it bit for bit.

It runs `real_jacobi` for a size from 2 to 8, and for 8 to 24 fraction bits. Sizes 2 and 4 in
Q(2,16) have the bits of the tensor engine's solver.
"""

import dataclasses
from typing import Self

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, Q
from tmesh.core.tensor.golden import cordic, real_jacobi
from tmesh.core.tensor.golden.cordic import CordicFormat, WideCordicFormat
from tmesh.core.tensor.golden.jacobi import RANGE, Spectrum
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

SIZES = range(2, 9)
FRACTIONS = range(8, 25)

#: Results have this many fraction bits more than the input, up to those of Q(4,28), a whole word.
EXTRA_BITS = 6
MAX_RESULT_FRACTION = 28

#: A result is `unconverged` if its off-diagonal norm lies outside [−2ᵇ, 2ᵇ) for this b, in units of
#: 2^−(f + 6). That is ¼ LSB of the input, of which rounding alone leaves a fifth.
CONVERGED_BITS = 4

#: The Jacobi steps for eigenvalues and for eigenvectors, by size, for up to 16 fraction bits. They
#: suffice for all but rare matrices. Sizes 5 and 7 take the steps of the next size, whose pairs
#: they share.
STEPS = {**real_jacobi.STEPS, 3: (9, 9), 5: (25, 25), 6: (25, 25), 7: (42, 42), 8: (42, 42)}


@dataclasses.dataclass(frozen=True)
class JacobiForm:
    """The parameters of a solver: n×n matrices in Q(2, f), with or without their eigenvectors."""

    n: int
    f: int
    vectors: bool

    def __post_init__(self) -> None:
        checks.integer("n", self.n, least=SIZES[0], most=SIZES[-1])
        checks.integer("f", self.f, least=FRACTIONS[0], most=FRACTIONS[-1])
        checks.flag("vectors", self.vectors)

    @property
    def guard_bits(self) -> int:
        """The further bits of the CORDIC. Only the engine's own sizes and formats have none."""
        return int(self.n not in real_jacobi.STEPS or self.f > CordicFormat.MAX_F)

    @property
    def format(self) -> WideCordicFormat:
        """The word lengths inside the solver."""
        return WideCordicFormat(self.f + self.guard_bits)

    @property
    def result_fraction(self) -> int:
        """The fraction bits of the eigenvalues and the eigenvectors."""
        return min(self.f + EXTRA_BITS, MAX_RESULT_FRACTION)

    @property
    def cut_bits(self) -> int:
        """The last bits of the CORDIC's numbers, which a result lacks."""
        return self.format.fraction - self.result_fraction

    @property
    def sweep(self) -> int:
        """The number of Jacobi steps that rotate each pair of rows once."""
        return self.n - 1 + self.n % 2

    @property
    def steps(self) -> int:
        """The number of Jacobi steps. Formats above 16 fraction bits take a further sweep."""
        is_wide = self.f > CordicFormat.MAX_F and self.n > 2
        return STEPS[self.n][self.vectors] + self.sweep * is_wide


def check_matrices(x: IntArray, f: int, vectors: bool) -> tuple[IntArray, JacobiForm]:
    """Return `x` as integers, and its solver's form. Raises `InvalidInput` if there is none."""
    x = checks.integers("x", x, " (..., n, n, 2)")
    if x.ndim < 3 or x.shape[-3:] != (x.shape[-2], x.shape[-2], 2):
        raise InvalidInput(f"x must be integers (..., n, n, 2), not {x.shape}")
    form = JacobiForm(x.shape[-2], f, vectors)
    return Q(2, f).fitting("x", x), form


def eigh(x: IntArray, f: int, *, vectors: bool, steps: int | None = None) -> Spectrum:
    """Compute the ascending eigenvalues of Hermitian matrices, and perhaps their eigenvectors.

    `x` (..., n, n, 2) is in Q(2, f), with real and imaginary parts on the last axis. Only the upper
    triangle is read. The results have f + 6 fraction bits, but at most 28. `steps` overrides the
    number of Jacobi steps. Raises `InvalidInput` for another shape, or numbers outside Q(2, f).

    A result that is `unconverged` keeps its numbers, but they may break `bounds.SIZED_JACOBI`.
    """
    x, form = check_matrices(x, f, vectors)
    steps = checks.integer("steps", form.steps if steps is None else steps, least=1)
    units = _FlaggingUnits(form.format, x.shape[:-3])
    x = x << form.format.fraction - f
    entries = [_Word(x[..., *at], units.zero.flag) for at in real_jacobi.list_entries(form.n)]
    values, columns, norm = real_jacobi.solve_with_norm(
        units, entries, form.n, steps, vectors=vectors
    )
    saturated = units.join_flags(*values)
    excess = norm.number >> CONVERGED_BITS + form.guard_bits
    unconverged = (norm.flag | (excess < -1) | (excess > 0)) & ~saturated

    def gather(words: list[_Word]) -> IntArray:
        return np.stack([word.number for word in words], axis=-1) >> form.cut_bits

    parts = [part for row in zip(*columns, strict=True) for entry in row for part in entry]
    basis = gather(parts).reshape(x.shape) if vectors else None
    return Spectrum(gather(values), basis, saturated, unconverged).sort()


@dataclasses.dataclass(frozen=True)
class _Word:
    """A number for each matrix, with a flag if it depends on an operand out of range."""

    number: IntArray
    flag: BoolArray

    def __invert__(self) -> Self:
        return type(self)(~self.number, self.flag)


class _FlaggingUnits:
    """The operations of `real_jacobi.Units`, on numbers that carry their flags as in the gateware.

    The microcode omits the last steps' unused rotations. One flag for a whole matrix, as in
    `real_jacobi.IntegerUnits`, would count their overflows too.
    """

    def __init__(self, fmt: WideCordicFormat, shape: tuple[int, ...]) -> None:
        self._format = fmt
        self.zero = _Word(np.zeros(shape, np.int64), np.zeros(shape, np.bool_))
        self.one = _Word(self.zero.number + (1 << fmt.fraction), self.zero.flag)

    def join_flags(self, *words: _Word) -> BoolArray:
        """Flag each matrix for which one of `words` has its flag, or is out of range."""
        limit, flag = RANGE << self._format.fraction, self.zero.flag
        for word in words:
            flag = flag | word.flag | (word.number < -limit) | (word.number >= limit)
        return flag

    def vector(self, x: _Word, y: _Word) -> tuple[_Word, _Word]:
        length, angle = cordic.vector(x.number, y.number, self._format)
        return _Word(length, self.join_flags(x, y)), _Word(angle, self.zero.flag)

    def rotate(
        self, x: _Word, y: _Word, *angles: _Word, halve: bool = False
    ) -> tuple[_Word, _Word]:
        total = sum((angle.number for angle in angles), self.zero.number) >> int(halve)
        new_x, new_y = cordic.rotate(x.number, y.number, total, self._format)
        flag = self.join_flags(x, y)
        return _Word(new_x, flag), _Word(new_y, flag)

    def butterfly(self, a: _Word, b: _Word, *, halve: bool = False) -> tuple[_Word, _Word]:
        flag = self.join_flags(a, b)
        total, difference = a.number + b.number, a.number - b.number
        return _Word(total >> int(halve), flag), _Word(difference >> int(halve), flag)
