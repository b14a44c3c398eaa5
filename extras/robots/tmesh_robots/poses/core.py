"""The core on which maps and trails are fused: that of any kind, with the calls for poses."""

import contextlib
import dataclasses
from collections.abc import Iterator, Sequence

import numpy as np

from tmesh.core.isa.relax_records import HYPOTHESES
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion.counting import FusionCore, to_rotations
from tmesh_robots.relax.commands import Framework, RelaxCall, RelaxReply, Table
from tmesh_robots.units import PoseUnits, find_units


@dataclasses.dataclass(frozen=True)
class FittedMotions:
    """The motions that take the second points of m sets of pairs to the first."""

    rotations: FloatArray  #: (4, m)
    centroids: FloatArray  #: (2, 3, m): of the first points, and of the second
    #: (m,): between the two greatest eigenvalues. It is twice the points' least moment of inertia.
    gaps: FloatArray


class PoseCore(FusionCore):
    """Runs and counts the calls of `PoseUnits`. One that the host computes sets `fallback`."""

    def run_compose(self, a: IntArray, b: IntArray) -> IntArray:
        if self._device.config.tensor_interval:
            return super().run_compose(a, b)
        with self._use_pose_units(mac=len(a)) as units:
            return units.run_compose(a, b)

    def measure_entropies(self, mixtures: IntArray) -> IntArray:
        if self._device.config.tensor_interval:
            return super().measure_entropies(mixtures)
        with self._use_pose_units(jacobi=len(mixtures), entropy=len(mixtures)) as units:
            return units.solve_spectra(mixtures).entropy

    def run_pauli_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> IntArray:
        """Run the sweeps of a map, as `PoseUnits.run_pauli_sweeps` does."""
        steps = len(couplings) * len(links.pairs) * axes.shape[1]
        with self._use_pose_units(kronecker=steps, mac=steps, partial_trace=steps) as units:
            return units.run_pauli_sweeps(axes, links, couplings)

    def align(
        self, a: FloatArray, b: FloatArray, weights: FloatArray, sets: IntArray
    ) -> FittedMotions:
        """Register pairs of points `a` and `b` (3, p) in the unit ball, with positive `weights`.

        `sets` (p,) numbers each pair's set; it ascends from 0 without a gap.
        """
        one, count = 2**self.f, int(sets[-1]) + 1
        starts = np.searchsorted(sets, np.arange(count + 1))
        # Rounding the running sum of the shares makes those of each set add up exactly.
        running = np.add.accumulate(weights / np.bincount(sets, weights)[sets])
        shares = np.diff(np.rint(running * one).astype(np.int64), prepend=0)
        with self._use_pose_units(kronecker=len(sets), partial_trace=count, jacobi=count) as units:
            reply = units.run_align(self.quantise(a), self.quantise(b), shares, starts)
        centroids = np.array([reply.centroid_a.T, reply.centroid_b.T]) / one
        gaps = (reply.values[:, 3] - reply.values[:, 2]) / one
        return FittedMotions(to_rotations(reply.rotation), centroids, gaps)

    def relax(
        self,
        framework: Framework,
        coordinates: IntArray,
        silenced: BoolArray,
        schedule: Table,
        *,
        noisy: bool = False,
        seed: int = 0,
        exempt: BoolArray | None = None,
        judged: int = HYPOTHESES,
        bodies: IntArray | None = None,
    ) -> RelaxReply:
        """Sweep over the links of all hypotheses, as `PoseUnits.run_relax` does."""
        operands = framework, coordinates, silenced, schedule
        call = RelaxCall(*operands, noisy, seed, exempt, judged, bodies)
        return self.relax_batch([call])[0]

    def relax_batch(self, calls: Sequence[RelaxCall]) -> list[RelaxReply]:
        """Run independent `calls` of `relax`. An engine gets them in one exchange."""
        units = find_units(self._device)
        fallbacks = units.fallbacks.total()
        replies = units.run_relax_batch(calls)
        for call in calls:  # the chip may leave only some to the host
            cause = units.find_relax_fallback(call) if units.fallbacks.total() > fallbacks else None
            self.fallback = self.fallback or cause or ""
            sweeps, framework = len(call.schedule) * HYPOTHESES, call.framework
            steps, links = sweeps * len(framework.rows), sweeps * len(framework.links)
            self._count({"mac": steps, "kronecker": steps, "partial_trace": links}, bool(cause))
        return replies

    @contextlib.contextmanager
    def _use_pose_units(self, **counts: int) -> Iterator[PoseUnits]:
        """Count, by block, the operations of one call for poses, which the host may compute."""
        units = find_units(self._device)
        before = dict(units.fallbacks)
        yield units
        causes = [cause for cause, count in units.fallbacks.items() if count > before.get(cause, 0)]
        self._count(counts, is_on_host=bool(causes))
        # The smallest board always leaves a trail's few eigenvalues to the host.
        if causes and causes[0] != "eigenvalues":
            self.fallback = self.fallback or causes[0]
