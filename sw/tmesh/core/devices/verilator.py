"""A device that simulates the core's Verilog with Verilator, in this process."""

from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.devices.client import EngineClient
from tmesh.core.devices.engine import EngineDevice
from tmesh.core.devices.interface import DeviceInfo, device_info
from tmesh.core.devices.turns import take_turns
from tmesh.core.geometry.client import LINKS_PER_COMMAND
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.requests import Words
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.sweeper import find_longest_silence
from tmesh.support.errors import NotSupported

if TYPE_CHECKING:
    from tmesh_sim.harness import Source, VerilatedCore


@take_turns
class VerilatorDevice(EngineDevice):
    """A device that simulates the core with Verilator, which builds it at first use and caches it.

    The simulation has the clocks of the configuration's board, and `cycles` counts the fastest.
    `trace` names a waveform file to write (.vcd or .fst). `verilog` replaces the generated Verilog,
    so that tests can check that a faulty core is noticed.
    """

    name = "verilator"

    def __init__(
        self,
        config: str | CoreConfig = "default",
        trace: Path | None = None,
        verilog: str | None = None,
    ) -> None:
        super().__init__(config)
        # The gateware is imported only to build a simulator, so that `tmesh` works without it.
        from tmesh_hw.boards.simulated_clocks import find_clock_ratio
        from tmesh_hw.digest import build_digest
        from tmesh_hw.layouts import word_layout
        from tmesh_hw.matrix import core_layouts
        from tmesh_sim.harness import PATIENCE

        digest = build_digest(self.config)
        self._digest = f"{digest:032x}"
        word = word_layout(self.config.link)
        layouts = (word, word) if self.config.has_engine else core_layouts(self.config)
        self._core: VerilatedCore = self._open_core(layouts, digest, verilog, trace)
        # In a SWEEP, each link takes less than 64 cycles, even if it waits for the one before.
        self._patience = PATIENCE + 64 * (LINKS_PER_COMMAND + self.config.links)
        # A sweep of RELAX replies after all its links, each of at most 128 rows, and all its slots.
        self._patience += 128 * self.config.relax_links + 5 * self.config.relax_slots
        self._patience += find_longest_silence(self.config)
        self._patience *= find_clock_ratio(self.config.circuit)
        self._client = EngineClient(self.config, self._find_distance(), self._exchange)
        if self.config.has_engine:  # a bare core has no units, and takes no packets
            self._client.identify(digest)

    def _open_core(
        self, layouts: tuple[Any, Any], digest: int, verilog: str | None, trace: Path | None
    ) -> Any:
        """Start the simulator. A subclass may return another with `run` and `close`."""
        from tmesh_sim.harness import VerilatedCore

        return VerilatedCore(layouts, self._source(digest, verilog), trace)

    def _find_distance(self) -> int:
        """Return the pipeline depth of the lanes for resident states, or 0 if the core has none."""
        if not self.config.gossip_lanes:
            return 0
        from tmesh_hw.older import distance

        return distance(self.config.gossip_lanes)

    def _source(self, digest: int, verilog: str | None) -> "Source":
        """Return the core's Verilog as a `Source`, which generates it only if no build is cached.

        `digest` is the number that identifies the build to the host. If the text `verilog` is
        given, it replaces the generated Verilog.
        """
        from tmesh_hw.boards.simulated_clocks import build_clocked_core
        from tmesh_hw.export import simulation_verilog
        from tmesh_sim.harness import Source

        return Source(
            lambda: verilog or simulation_verilog(build_clocked_core(self.config.circuit, digest)),
            verilog or self._digest,
        )

    @property
    def info(self) -> DeviceInfo:
        return device_info(self.name, self.config, self.config.clock_hz, self._digest)

    def _send_matrices(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        if self.config.has_engine:
            return super()._send_matrices(opcode, u, x)
        n = len(x)
        inputs = np.empty((n, 65), dtype=np.int64)
        inputs[:, 0] = opcode
        inputs[:, 1:33] = u.reshape(n, 32)
        inputs[:, 33:] = x.reshape(n, 32)
        replies, cycles = self._core.run(inputs)
        self._cycles += cycles
        return fixed.Reply(
            y=replies[:, :32].reshape(n, 4, 4, 2),
            weight=replies[:, 32],
            values=replies[:, 33:37],
            entropy=replies[:, 37],
            saturated=replies[:, 38] == 1,
            vanished=replies[:, 39] == 1,
        )

    def _exchange(self, words: Words, last: npt.NDArray[np.bool_], answers: int) -> Words:
        if not self.config.has_engine:
            raise NotSupported("this configuration has no engine (matrix_engine = False)")
        replies, cycles = self._core.run(np.column_stack([words, last]), answers, self._patience)
        self._cycles += cycles
        return replies[:, :-1].astype(np.uint32)

    def close(self) -> None:
        self._core.close()
