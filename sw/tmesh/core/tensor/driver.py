"""The tensor engine's driver. It leaves to the host only the work that the chip cannot hold."""

from collections.abc import Callable

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.chip_driver import ChipDriver
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.instructions import LoopReply, LoopRequest
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.host import FEW_MATRICES, is_batch
from tmesh.core.tensor.joint.client import TileClient
from tmesh.core.tensor.loop_client import LoopClient
from tmesh.core.tensor.packing import Spectra
from tmesh.core.tensor.plans import PlannedSweeps
from tmesh.core.tensor.rounding import TriangleBatch
from tmesh.core.tensor.streamer import StreamerClient
from tmesh.core.tensor.sweeper import SweeperClient


class TensorDriver(ChipDriver):
    """Sends matrices through `streamer`, and steps on stored states through `sweeper`.

    Whole requests go through `loop`, which is None for a bitstream without PURIFY and WEIGH.
    """

    def __init__(
        self,
        config: CoreConfig,
        streamer: StreamerClient,
        sweeper: SweeperClient,
        count_fallback: Callable[[str], None],
        loop: LoopClient | None = None,
        tiles: TileClient | None = None,
    ) -> None:
        super().__init__(config, count_fallback, tiles)
        self._streamer = streamer
        self._sweeper = sweeper
        self._loop = loop
        self.has_loop = loop is not None

    def is_worth_compiling(self, opcode: Opcode, rows: int) -> bool:
        return rows > FEW_MATRICES

    def execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        if not (is_batch(u, self._q) and is_batch(x, self._q) and len(u) == len(x)):
            u, x = fixed.check_operand("u", u, self._q.f), fixed.check_operand("x", x, self._q.f)
            u = np.broadcast_to(u, x.shape) if u.size == 32 and u.ndim <= x.ndim else u
        is_flat = x.ndim == 4 and u.shape == x.shape
        if is_flat and (reply := self._streamer.run_command(opcode, u, x)):
            return reply
        reply = self._host.execute(opcode, u, x)
        self._count_fallback("capacity")
        return reply

    def solve_spectra(
        self, x: TriangleBatch, *, values: bool, vectors: bool, entropy: bool
    ) -> Spectra:
        if not x.rows:
            return super().solve_spectra(x, values=values, vectors=vectors, entropy=entropy)
        return self._streamer.solve_triangles(x, values=values, vectors=vectors)

    def run_pairs(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int]:
        if swept := self._sweeper.run_pairs(operators, states, pairs, repeats):
            return swept
        self._count_fallback("capacity")
        return self._host.run_pairs(operators, states, pairs, repeats)

    def run_sweeps(
        self, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int] | None:
        if not (len(links.pairs) and len(couplings) and states.shape[1] == AXES):
            return None
        work = states, links, couplings
        if not (swept := self._sweeper.run_sweeps(*work)):
            swept = self._host.run_any_sweeps(*work)
            self._count_fallback("capacity")
        return swept

    def plan_sweeps(self, agents: int, links: ColouredLinks) -> PlannedSweeps | None:
        return self._sweeper.plan_sweeps(agents, links) if len(links.pairs) else None

    def run_request(self, request: LoopRequest) -> LoopReply:
        if self._loop and (reply := self._loop.run_request(request)):
            return reply
        self._count_fallback("capacity" if self._loop else "unsupported")
        return self._host.run_request(request)
