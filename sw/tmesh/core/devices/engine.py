"""The base of all devices that send packets to an engine."""

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices.client import EngineClient
from tmesh.core.devices.commands import Drivers
from tmesh.core.devices.interface import Device
from tmesh.core.devices.lazy_relax import LazyRelax
from tmesh.core.devices.turns import take_turns
from tmesh.core.geometry.driver import GeometryDriver
from tmesh.core.isa.commands import Command
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import Counter
from tmesh.core.isa.requests import Request
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.driver import TensorDriver
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.host import GoldenTensor
from tmesh.core.tensor.matrix_driver import MatrixDriver
from tmesh.support import plugs


@take_turns
class EngineDevice(Device):
    """A device that rounds operands to Q(2, f) and sends them through an `EngineClient`.

    A subclass must create that client as `_client`. Whenever it exchanges words with the engine, it
    must add the elapsed clock cycles to `_cycles`.
    """

    _client: EngineClient

    def __init__(self, config: str | CoreConfig) -> None:
        super().__init__(config)
        self._cycles = 0
        #: The calls of `run_sweeps` that the sweep unit left to the slower command EVOLVE.
        self.declined_sweeps = 0
        # The engine's counter of saturations, as far as `saturations` has it; None before a read.
        self._saturations_read: int | None = None

    @property
    def cycles(self) -> int:
        return self._cycles

    def counters(self) -> dict[Counter, int]:
        """Read all performance counters of the engine. The read is not counted in `cycles`."""
        cycles = self._cycles
        counted = {counter: self._client.counter(counter) for counter in Counter}
        self._cycles = cycles
        return counted

    def reset_counters(self) -> None:
        """Set the engine's performance counters to 0. That does not change `cycles`."""
        cycles = self._cycles
        self._client.send_requests([Request(Command.RESET, np.zeros(1, dtype=np.int64))])
        self._cycles, self._saturations_read = cycles, None

    @property
    def has_relax_seed(self) -> bool:
        """Whether the engine's RELAX takes a seed and exempt links. That of 0.4.0 does not."""
        return self._client.relax is not None and self._client.relax.has_seed

    def _open_drivers(self) -> Drivers:
        client, config, count = self._client, self.config, self._count_fallback
        tensor: GoldenTensor
        if client.streamer and client.sweeper:
            tensor = TensorDriver(
                config, client.streamer, client.sweeper, count, client.loop, client.tiles
            )
        else:
            tensor = MatrixDriver(config, self._send_matrices, client.spectra, self._sweep, count)
        geometry = GeometryDriver(config.f, client.geometry, count, client.relax is not None)
        relax = LazyRelax(self._open_relax, has_unit=client.relax is not None)
        return Drivers(tensor, geometry, relax)

    def _open_relax(self) -> "plugs.RelaxHost":
        return plugs.RelaxDriver(self._client.relax, self._count_fallback)

    def _send_matrices(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        reply = self._client.matrix(opcode, u, x)
        if self._saturations_read is not None:  # `run_command` counts these by their flags
            self._saturations_read += int(np.count_nonzero(reply.saturated))
        return reply

    def _sweep(
        self, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> IntArray | None:
        if (unit := self._client.sweep_unit) is None:
            return None
        swept = unit.run_sweeps(states, links, couplings) if links.weights is None else None
        self.declined_sweeps += swept is None
        return swept
