"""The driver for the matrices of a core without a tensor unit, by MATRIX and SPECTRA."""

from collections.abc import Callable

from tmesh.core.config import CoreConfig
from tmesh.core.geometry.spectra_client import SpectraClient
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.chip_driver import ChipDriver
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.host import FEW_MATRICES
from tmesh.core.tensor.packing import Spectra
from tmesh.core.tensor.rounding import TriangleBatch


class MatrixDriver(ChipDriver):
    """Sends 4×4 spectra through `spectra` if the core has that command, and all else by `send`.

    `sweep` runs the older sweep unit, and returns None if that is missing or declines the work.
    """

    def __init__(
        self,
        config: CoreConfig,
        send: Callable[[Opcode, IntArray, IntArray], fixed.Reply],
        spectra: SpectraClient | None,
        sweep: Callable[[IntArray, ColouredLinks, IntArray], IntArray | None],
        count_fallback: Callable[[str], None],
    ) -> None:
        super().__init__(config, count_fallback, tiles=None)
        self._send, self._spectra, self._sweep = send, spectra, sweep

    def is_worth_compiling(self, opcode: Opcode, rows: int) -> bool:
        return rows > FEW_MATRICES

    def execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        if opcode == Opcode.EIGENVALUES_4 and len(x) and self._spectra:
            return self._spectra.run_command(x)
        if opcode.available(self._config):
            return self._send(opcode, u, x)
        from tmesh.core.tensor.tuned import spectra

        self._count_fallback("eigenvalues")
        return spectra.solve(x, 4, self._q.f, self._config.arithmetic, vectors=False)

    def solve_spectra(
        self, x: TriangleBatch, *, values: bool, vectors: bool, entropy: bool
    ) -> Spectra:
        if x.order == 4 and not vectors and self._spectra:
            return self._spectra.solve_triangles(x.round_all())
        return super().solve_spectra(x, values=values, vectors=vectors, entropy=entropy)

    def run_sweeps(
        self, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int] | None:
        swept = self._sweep(states, links, couplings)
        return None if swept is None else (swept, 0)
