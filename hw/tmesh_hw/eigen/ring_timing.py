"""Latency and step counts of a ring of Jacobi steps."""

import dataclasses

from tmesh.golden import jacobi

from tmesh_hw.eigen.schedule import Schedule


@dataclasses.dataclass(frozen=True)
class RingTiming:
    """The steps and cycles that a matrix takes in a ring with a given `Schedule`.

    In the methods, `small` means a 2×2 matrix, and `vectors` that eigenvectors are wanted.
    """

    schedule: Schedule

    @property
    def n(self) -> int:
        """Rows of a matrix."""
        return self.schedule.n

    @property
    def vectors(self) -> bool:
        """Whether the ring computes eigenvectors."""
        return self.schedule.vectors

    @property
    def iterative(self) -> bool:
        """Whether the ring has one matrix at a time, on one iterative unit."""
        return self.schedule.occupancy > 1

    @property
    def in_flight(self) -> int:
        """Matrices in the ring at a time."""
        return self.schedule.step // self.schedule.interval

    def steps(self, small: bool, vectors: bool) -> int:
        """Return the number of Jacobi steps for a matrix of this kind."""
        return 1 if small else jacobi.STEPS[self.n][vectors]

    def needed(self, small: bool, vectors: bool) -> int:
        """Return the cycle of a step in which this kind of matrix has all results that it needs."""
        kinds = ["phase", "angle"]
        if not small:
            kinds += ["turn", "even", "odd"]
        if vectors:
            kinds += ["vector_turn", "vector_plane"]
        return self.schedule.finished(*kinds)

    def shortest(self, small: bool, vectors: bool) -> int:
        """Return the cycles per step. An iterative ring ends a step once its results are
        complete."""
        if not self.iterative:
            return self.schedule.step
        return min(self.needed(small, vectors) + 2, self.schedule.interval)

    def latency(self, small: bool, vectors: bool) -> int:
        """Return the cycles from acceptance to the valid result."""
        decided = 0 if self.iterative else 1
        return decided + self.shortest(small, vectors) * self.steps(small, vectors) + 1
