"""The cycles of one step of the parallel eigensolver."""

import itertools

from tmesh.core.tensor.golden.jacobi import order
from tmesh.core.tensor.golden.sized_jacobi import JacobiForm
from tmesh_hw.eigen.parallel.angles import AngleUnit
from tmesh_hw.eigen.parallel.formats import SolverShapes
from tmesh_hw.eigen.parallel.rotator import count_rotator_cycles

#: The cycles from a pivot's turn to its stored rotation.
CHOSEN = 1 + AngleUnit.latency + 1


class StepSchedule:
    """Gives each 2×2 block its *turn*, the cycle of a step in which it leaves for the rotator.

    The blocks on which the next pivots depend come first. The eigenvectors' blocks come last, and
    so fill the wait for the next rotations. For n = 8 and f = 16::

        cycle      0         10  14          26
        rotator    matrix....eigenvectors....matrix....
        angles                   0 1 23     0 1 23
                                 pivots     rotations

    Attributes
    ----------
    padding: 1 if index 0 only makes the size even. pairs: half of that even size.
    moves: the index that each index had before the step
    matrix_turns, vector_turns: each block's turn, by its pairs of rows and of columns
    pivot_turns: the cycle in which each pair's next pivot is read
    rotated: the cycles from a block's turn to its result
    period: the cycles of a step
    """

    def __init__(self, form: JacobiForm) -> None:
        self.form = form
        self.shapes = SolverShapes(form.f)
        self.rotated = 1 + count_rotator_cycles(self.shapes)
        self.padding = form.n % 2
        self.pairs = (form.n + 1) // 2
        self.moves = order(2 * self.pairs)
        self.matrix_turns: dict[tuple[int, int], int] = {}
        self.pivot_turns: list[int] = []
        for pair in range(self.pairs):
            p, q = sorted(index // 2 for index in self.moves[2 * pair : 2 * pair + 2])
            last = max(self._place_block(*block) for block in [(p, p), (p, q), (q, q)])
            self.pivot_turns.append(max([last + self.rotated, *self.pivot_turns]) + 1)
        for block in itertools.combinations(range(self.pairs), 2):
            self._place_block(*block)
        rows = range(self.pairs if form.vectors else 0)
        blocks = enumerate(itertools.product(rows, rows), len(self.matrix_turns))
        self.vector_turns = {block: turn for turn, block in blocks}
        waits = (self.pivot_turns[q] + CHOSEN - turn for (_, q), turn in self.matrix_turns.items())
        self.period = max(len(self.matrix_turns) + len(self.vector_turns), *waits)

    def _place_block(self, p: int, q: int) -> int:
        """Return the turn of a block of the matrix. A new block gets the next free one."""
        return self.matrix_turns.setdefault((p, q), len(self.matrix_turns))
