"""The bases of the drivers, which run a call on a chip or refuse it, but never on the host."""

from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.channel import TensorChannel
from tmesh.core.tensor.commands import list_capacities
from tmesh.core.tensor.golden.joint import Gates
from tmesh.core.tensor.host import FEW_MATRICES, GoldenTensor
from tmesh.core.tensor.packing import Spectra, get_order
from tmesh.core.tensor.results import CapacityExceeded
from tmesh.support.errors import NotSupported


class ChipDriver(GoldenTensor):
    """Refuses each call that the golden model computes without `execute`."""

    def is_worth_compiling(self, opcode: Opcode, rows: int) -> bool:
        return rows > FEW_MATRICES

    def solve_sized(self, x: IntArray, *, vectors: bool, entropy: bool) -> Spectra:
        raise NotSupported(f"a chip solves the sizes 2 and 4; for size {get_order(x)}, use `model`")

    def run_gates(self, gates: Gates, states: IntArray) -> tuple[IntArray, bool]:
        raise NotSupported("this configuration has no tensor unit")

    def run_hyperedges(
        self, gates: Gates, states: IntArray, hyperedges: IntArray, repeats: int
    ) -> tuple[IntArray, bool]:
        raise NotSupported("this configuration has no tensor unit")


class ChannelDriver(ChipDriver):
    """The base of the four parts of `TensorDriver`, which share a `channel` to the tensor unit."""

    def __init__(self, config: CoreConfig, channel: TensorChannel) -> None:
        super().__init__(config)
        self._channel = channel
        self._room = list_capacities(config)

    def _require_room(self, **sizes: int) -> None:
        """Raise `CapacityExceeded` unless each memory of `list_capacities` holds its size."""
        for memory, size in sizes.items():
            if size > (room := self._room[memory]):
                contents = "rotations" if memory == "quads" else memory
                raise CapacityExceeded(
                    f"this call needs {size:,} {contents}, and the engine has room for {room:,}"
                )

    def _require_range(self, is_within: bool) -> None:
        if not is_within:
            raise CapacityExceeded("a number overflows on the chip, or a step's weight vanishes")
