"""Latency and step counts of `JacobiRing`, the eigensolver's looped pipeline."""

import dataclasses

from tmesh.core.tensor.golden import jacobi
from tmesh_legacy.hw.ring.schedule import Schedule


@dataclasses.dataclass(frozen=True)
class RingTiming:
    """Computes the latency of `JacobiRing`, the eigensolver's looped pipeline, from its `schedule`.

    Each pass through the loop is one Jacobi step. In the methods, `small` means that the matrix is
    2×2, and `vectors` that its eigenvectors are wanted.
    """

    schedule: Schedule

    @property
    def n(self) -> int:
        """The size of the eigensolver's n×n matrices."""
        return self.schedule.n

    @property
    def vectors(self) -> bool:
        """Whether the eigensolver is built to compute eigenvectors."""
        return self.schedule.vectors

    @property
    def iterative(self) -> bool:
        """Whether the eigensolver works on one matrix at a time, with one iterative CORDIC."""
        return self.schedule.occupancy > 1

    @property
    def in_flight(self) -> int:
        """The number of matrices that the eigensolver's pipeline holds at once."""
        return self.schedule.step // self.schedule.interval

    def steps(self, small: bool, vectors: bool) -> int:
        """Return the number of Jacobi steps that diagonalise a matrix.

        small: the matrix is 2×2. vectors: its eigenvectors are wanted.
        """
        return 1 if small else jacobi.STEPS[self.n][vectors]

    def needed(self, small: bool, vectors: bool) -> int:
        """Return the cycles from the start of a Jacobi step until its CORDIC results are ready.

        Only operations that the matrix needs are counted. It needs fewer if it is 2×2 (`small`), or
        if its eigenvectors are not wanted (`vectors` is false).
        """
        kinds = ["phase", "angle"]
        if not small:
            kinds += ["turn", "even", "odd"]
        if vectors:
            kinds += ["vector_turn", "vector_plane"]
        return self.schedule.finished(*kinds)

    def shortest(self, small: bool, vectors: bool) -> int:
        """Return the clock cycles of one Jacobi step, shortened where the eigensolver allows it.

        Only an iterative eigensolver shortens a step, by skipping operations that the matrix does
        not need. A matrix needs fewer if it is 2×2 (`small`), or if its eigenvectors are not wanted
        (`vectors` is false).
        """
        if not self.iterative:
            return self.schedule.step
        return min(self.needed(small, vectors) + 2, self.schedule.interval)

    def latency(self, small: bool, vectors: bool) -> int:
        """Return the clock cycles from accepting a matrix until its unsorted eigenvalues are ready.

        `small` means that the matrix is 2×2, and `vectors` that its eigenvectors are wanted.
        """
        decided = 0 if self.iterative else 1
        return decided + self.shortest(small, vectors) * self.steps(small, vectors) + 1
