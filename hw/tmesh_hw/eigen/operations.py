"""Records the CORDIC and adder operations of the eigensolver, so that they can be scheduled.

The algorithm is `tmesh.core.tensor.golden.real_jacobi`. It is recorded once, when the gateware is
generated.
"""

import dataclasses
from collections.abc import Sequence
from typing import Self

from tmesh.core.tensor.golden import real_jacobi


@dataclasses.dataclass(frozen=True)
class Operand:
    """Says where an operation of the eigensolver's CORDIC or adder gets one of its inputs.

    source: the name of the memory bank that holds the value, or ``zero`` or ``one`` for a constant.
    number: the index of the operation that computes the value. In the bank ``input``, which holds
       the input matrix, it is the value's position instead.
    inverted: use the value's bitwise complement.
    """

    source: str
    number: int = 0
    inverted: bool = False

    @property
    def is_computed(self) -> bool:
        """Whether the value is the result of an operation."""
        return self.source not in ("zero", "one", "input")

    def __invert__(self) -> Self:
        return dataclasses.replace(self, inverted=not self.inverted)


@dataclasses.dataclass(frozen=True)
class UnitOperation:
    """One operation in the eigensolver's program, such as a CORDIC rotation or an addition.

    unit: the unit that executes it. ``cordic`` and ``adder`` compute. ``value`` outputs an
       eigenvalue, ``entry`` part of an eigenvector, and ``norm`` the off-diagonal norm.
    operands: the inputs, by the name of the unit's port.
    flags: the unit's control bits, by name.
    """

    unit: str
    operands: dict[str, Operand]
    flags: dict[str, bool]


class OperationList:
    """The list of CORDIC and adder operations that diagonalise one n×n matrix.

    The constructor runs the algorithm `tmesh.core.tensor.golden.real_jacobi` with this object in
    place of the arithmetic units. Each call to a unit is recorded instead of computed. The matrix's
    numbers arrive in the given `order`, by default that of `real_jacobi.list_entries`. `steps`
    replaces the number of Jacobi steps. Operations whose results are never used are left out.

    Attributes
    ----------
    operations: All operations, in dependency order.
    values: The `Operand` that holds each eigenvalue, unsorted.
    columns: The operands that hold each eigenvector's real and imaginary parts. It is empty if the
       constructor's argument `vectors` is false.
    norm: The operand with the final off-diagonal norm, or `zero` unless the list is `with_norm`.
    """

    zero, one = Operand("zero"), Operand("one")
    norm = zero

    def __init__(
        self,
        n: int,
        vectors: bool,
        order: Sequence[tuple[int, int, int]] = (),
        steps: int = 0,
        *,
        with_norm: bool = False,
    ) -> None:
        self.operations: list[UnitOperation] = []
        self.inputs = [Operand("input", number) for number in range(n * n)]
        wanted = real_jacobi.list_entries(n)
        entries = [self.inputs[(order or wanted).index(entry)] for entry in wanted]
        self.values, self.columns, norm = real_jacobi.solve_with_norm(
            self, entries, n, steps or real_jacobi.STEPS[n][vectors], vectors=vectors
        )
        if with_norm:
            self.norm = norm
        self._drop_unused()

    def _drop_unused(self) -> None:
        """Remove the operations that no result depends on, and number the others again."""
        parts = (part for column in self.columns for entry in column for part in entry)
        used = {word.number for word in (*self.values, *parts, self.norm) if word.is_computed}
        for number, operation in reversed(list(enumerate(self.operations))):
            if number in used:
                used |= {word.number for word in operation.operands.values() if word.is_computed}
        numbers = {old: new for new, old in enumerate(sorted(used))}

        def renumber(word: Operand) -> Operand:
            if not word.is_computed:
                return word
            return dataclasses.replace(word, number=numbers[word.number])

        self.operations = [self.operations[number] for number in numbers]
        for operation in self.operations:
            operation.operands.update({port: renumber(x) for port, x in operation.operands.items()})
        self.norm = renumber(self.norm)
        self.values = [renumber(word) for word in self.values]
        self.columns = [[(renumber(re), renumber(im)) for re, im in each] for each in self.columns]

    def vector(self, x: Operand, y: Operand) -> tuple[Operand, Operand]:
        """Add to the eigensolver's program a CORDIC operation: find length and angle of (x, y).

        Returns references to that length and angle, which later operations can take as inputs.
        """
        return self._append(UnitOperation("cordic", {"x": x, "y": y}, {"vectoring": True}), "xz")

    def rotate(
        self, x: Operand, y: Operand, *angles: Operand, halve: bool = False
    ) -> tuple[Operand, Operand]:
        """Append a CORDIC rotation of (x, y) to the eigensolver's list of operations.

        It rotates by the sum of one or two `angles`, or by half that sum if `halve` is set. Returns
        references to the new x and y, which later operations can take as inputs.
        """
        operands = {"x": x, "y": y, **dict(zip(("phi", "psi"), angles, strict=False))}
        return self._append(UnitOperation("cordic", operands, {"halve_angle": halve}), "xy")

    def butterfly(self, a: Operand, b: Operand, *, halve: bool = False) -> tuple[Operand, Operand]:
        """Append an operation that computes a + b and a − b to the eigensolver's operation list.

        With `halve`, both results are halved. Returns references to the two results, which later
        operations can take as inputs.
        """
        operation = UnitOperation("adder", {"a": a, "b": b}, {"halve": halve})
        return self._append(operation, ("sum", "difference"))

    def route(self, a: Operand, b: Operand) -> tuple[Operand, Operand]:
        """Append an operation of the adder that gives (a, 0), or (0, a) if b is negative."""
        operation = UnitOperation("adder", {"a": a, "b": b}, {"route": True})
        return self._append(operation, ("sum", "difference"))

    def _append(self, operation: UnitOperation, banks: Sequence[str]) -> tuple[Operand, Operand]:
        number = len(self.operations)
        self.operations.append(operation)
        return Operand(banks[0], number), Operand(banks[1], number)
