"""Runs the geometry unit's commands on the host: by the golden model, or by the tuned kernels."""

from tmesh.core.geometry.golden import align, compose, pauli_sweeps
from tmesh.core.geometry.golden.align import AlignReply
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.golden.sweeps import ColouredLinks


class GoldenGeometry:
    """Runs the golden model in Q(2, `f`). `Device` describes the operands."""

    has_compose = True

    def __init__(self, f: int) -> None:
        self._f = f

    def run_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        """Return the new axes, and the number of saturations."""
        return pauli_sweeps.run_sweeps(axes, links, couplings, self._f)

    def run_compose(self, a: IntArray, b: IntArray) -> tuple[IntArray, BoolArray]:
        """Return the products of quaternions, and a mask of the clipped ones."""
        return compose.compose(a, b, self._f)

    def run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        """Register sets of pairs of points."""
        return align.align(a, b, weights, starts, self._f)


class TunedGeometry(GoldenGeometry):
    """Runs the tuned kernels. Each is imported at its first use, since it loads a compiler."""

    def run_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        from tmesh.core.geometry.tuned.pauli_sweeps import run_sweeps

        return run_sweeps(axes, links, couplings, self._f)

    def run_compose(self, a: IntArray, b: IntArray) -> tuple[IntArray, BoolArray]:
        from tmesh.core.geometry.tuned.compose import compose

        return compose(a, b, self._f)

    def run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        from tmesh.core.geometry.tuned.align import align

        return align(a, b, weights, starts, self._f)
