"""Plans the passes of TILES for a circuit. The layout of the axes changes no bit.

Each joint state has a *block* of the state memory, and the blocks of a batch follow each other from
the address 0. One qubit's axis lies within the quads. Each other axis has two bits of the address.
"""

from collections.abc import Sequence

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import TRANSPOSED, Pass, TileRun
from tmesh.core.tensor.golden.joint import Gates, Pair
from tmesh.core.tensor.operands.gates import reverse_inputs

# Operations on an enumeration's members are slow, and each gate needs several.
_MIX = Pass.MIX.value
_TRANSPOSE = Pass.TRANSPOSE.value


class PassPlan:
    """The runs of one joint state of so many `qubits`, on which `gates` act.

    `joined` lists the qubits that the state has at first, in the order of NumPy's axes. Without
    any, the gates must be connected, and each qubit joins at its first gate.

    Each run names its gate's number as its operator, and the numbers of qubits as `line` and
    `qubit`. Its mask has all bits above the block, so that a longer run covers a batch.
    """

    def __init__(self, gates: Gates, qubits: int, joined: Sequence[int] = ()) -> None:
        self.block = 4 ** (qubits - 1)
        self._fields: list[int] = []
        #: The qubit within the quads, and those of the address from its lowest bits on.
        self._inner, *self._outer = reversed(joined or gates.pairs[0][:1])
        #: The bits of the address that the state uses.
        self._used = 4 ** len(self._outer) - 1
        following = [*gates.pairs[1:], gates.pairs[-1]]
        is_reversed = list(map(self._add_gate, range(len(following)), gates.pairs, following))
        self.operators = reverse_inputs(gates.operators, is_reversed)

    def tabulate_runs(self) -> IntArray:
        """Return a new array with the fields of a `TileRun` in each row."""
        return np.fromiter(self._fields, np.int64).reshape(-1, len(TileRun._fields))

    def list_axes(self) -> list[int]:
        """List the state's qubits after the last gate, in the order of NumPy's axes."""
        return [*reversed(self._outer), self._inner]

    def add_splits(self, members: Sequence[int], identity: int) -> None:
        """Reduce the state to each of `members`, with the operator of the number `identity`.

        Each split leaves two smaller states. That in row 1 keeps the inner qubit, and that in
        row 0 has the qubit of the split axis in its place.
        """
        lines = {self._inner: 0}
        for axis, qubit in enumerate(self._outer):
            row = 1 << 2 * axis
            self._add_run(Pass.SPLIT, identity, axis)
            self._used &= ~(2 * row)
            lines = {kept: line | row for kept, line in lines.items()} | {qubit: 0}
        for member in members:
            self._fields += TileRun(Pass.NORMALISE, identity, 0, 0, lines[member], qubit=member)

    def _add_gate(self, number: int, pair: Pair, following: Pair) -> bool:
        """Add a gate's runs, and tell whether its tiles have the qubits in reverse order."""
        first, second = pair
        outer = self._outer
        if self._inner not in pair:
            axis = outer.index(first if first in outer else second)
            self._add_run(_TRANSPOSE, number, axis)
            self._inner, outer[axis] = outer[axis], self._inner

        inner = self._inner
        other = second if inner == first else first
        joins = other not in outer
        kind: int = _MIX
        if joins:
            kind = Pass.JOIN if outer else Pass.PAIR
            outer.append(other)
            self._used = 4 ** len(outer) - 1
        axis = outer.index(other)
        outer[axis], self._inner = pair
        if first in following:  # this saves the next gate its transposition
            kind |= TRANSPOSED
            self._inner, outer[axis] = pair
        self._add_run(kind, number, axis, inner, other)
        # The inner qubit is the left factor of a join, but the right one of a tile.
        return inner == (second if joins else first)

    def _add_run(self, kind: int, operator: int, axis: int, line: int = 0, qubit: int = 0) -> None:
        mask = self._used & ~(3 << 2 * axis)
        last = (1 << mask.bit_count()) - 1
        self._fields += kind, operator, axis, mask | -self.block, 0, last, line, qubit
