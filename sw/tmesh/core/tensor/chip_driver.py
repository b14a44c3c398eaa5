"""The base of the chips' drivers, with the calls that a chip may leave to its host."""

from collections.abc import Callable

from tmesh.core.config import CoreConfig
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.joint import Gates
from tmesh.core.tensor.host import GoldenTensor, TunedTensor
from tmesh.core.tensor.joint.client import TileClient
from tmesh.core.tensor.packing import Spectra


class ChipDriver(GoldenTensor):
    """Sends joint states through `tiles`, which is None for a bitstream without TILES."""

    def __init__(
        self, config: CoreConfig, count_fallback: Callable[[str], None], tiles: TileClient | None
    ) -> None:
        super().__init__(config)
        self._host = TunedTensor(config)
        self._count_fallback = count_fallback
        self._tiles = tiles
        self.has_tiles = tiles is not None

    def solve_sized(self, x: IntArray, *, vectors: bool, entropy: bool) -> Spectra:
        self._count_fallback("unsupported")
        return self._host.solve_sized(x, vectors=vectors, entropy=entropy)

    def run_gates(self, gates: Gates, states: IntArray) -> tuple[IntArray, bool]:
        if self._tiles and (mixed := self._tiles.run_gates(gates, states)) is not None:
            return mixed, False
        self._count_fallback("capacity" if self._tiles else "unsupported")
        return self._host.run_gates(gates, states)

    def run_hyperedges(
        self, gates: Gates, states: IntArray, hyperedges: IntArray, repeats: int
    ) -> tuple[IntArray, bool]:
        work = gates, states, hyperedges, repeats
        if self._tiles and (stepped := self._tiles.run_hyperedges(*work)) is not None:
            return stepped, False
        result = self._host.run_hyperedges(*work)  # a call that it refuses is no fallback
        self._count_fallback("capacity" if self._tiles else "unsupported")
        return result
