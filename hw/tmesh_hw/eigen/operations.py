"""The operations of `tmesh.golden.real_jacobi`, recorded while the hardware is generated."""

import dataclasses
from collections.abc import Sequence
from typing import Self

from tmesh.golden import real_jacobi


@dataclasses.dataclass(frozen=True)
class Operand:
    """An operand of a recorded operation of the eigensolver.

    source: the memory bank that holds it, or the constant ``zero`` or ``one``. number: the index of
    the operation that computes it, or its position in the bank ``input``. inverted: use its bitwise
    complement.
    """

    source: str
    number: int = 0
    inverted: bool = False

    def __invert__(self) -> Self:
        return dataclasses.replace(self, inverted=not self.inverted)


@dataclasses.dataclass(frozen=True)
class UnitOperation:
    """One recorded operation of the eigensolver, for the ``cordic`` unit or the ``adder``.

    It has its operands by port name, and the control bits that it sets.
    """

    unit: str
    operands: dict[str, Operand]
    flags: dict[str, bool]


class Recording:
    """The operations that diagonalise one n×n matrix, recorded in dependency order.

    It implements `tmesh.golden.real_jacobi.Units`, and records each call that the golden model's
    algorithm makes to those units.

    Attributes
    ----------
    operations: All operations.
    values: The eigenvalues, unsorted.
    columns: The eigenvector of each, as real and imaginary parts; empty without `vectors`.
    """

    zero, one = Operand("zero"), Operand("one")

    def __init__(self, n: int, vectors: bool) -> None:
        self.operations: list[UnitOperation] = []
        self.inputs = [Operand("input", number) for number in range(n * n)]
        self.values, self.columns = real_jacobi.solve(
            self, self.inputs, n, real_jacobi.STEPS[n][vectors], vectors=vectors
        )

    def vector(self, x: Operand, y: Operand) -> tuple[Operand, Operand]:
        """Record a CORDIC vectoring of (x, y), and return operands for its length and angle."""
        return self._append(UnitOperation("cordic", {"x": x, "y": y}, {"vectoring": True}), "xz")

    def rotate(
        self, x: Operand, y: Operand, *angles: Operand, halve: bool = False
    ) -> tuple[Operand, Operand]:
        """Record a CORDIC rotation of (x, y) by `angles`, and return operands for the result."""
        operands = {"x": x, "y": y, **dict(zip(("phi", "psi"), angles, strict=False))}
        return self._append(UnitOperation("cordic", operands, {"halve_angle": halve}), "xy")

    def butterfly(self, a: Operand, b: Operand, *, halve: bool = False) -> tuple[Operand, Operand]:
        """Record the adder's a + b and a − b, and return operands for both results."""
        operation = UnitOperation("adder", {"a": a, "b": b}, {"halve": halve})
        return self._append(operation, ("sum", "difference"))

    def _append(self, operation: UnitOperation, banks: Sequence[str]) -> tuple[Operand, Operand]:
        number = len(self.operations)
        self.operations.append(operation)
        return Operand(banks[0], number), Operand(banks[1], number)
