"""The base of all devices that send packets to an engine."""

import abc
from collections.abc import Sequence
from types import MethodType

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices.client import EngineClient
from tmesh.core.devices.model import ModelDevice, is_batch
from tmesh.core.devices.turns import take_turns
from tmesh.core.geometry.client import GeometryClient
from tmesh.core.geometry.golden.align import AlignReply
from tmesh.core.geometry.spectra_client import SpectraClient
from tmesh.core.isa.commands import Command
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import AXES, Counter
from tmesh.core.isa.requests import Request
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.relax.client import RelaxClient
from tmesh.core.relax.commands import RelaxCall, RelaxReply
from tmesh.core.relax.operands import CheckedCall, Operands, check_call
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.matrices import CoreDevice
from tmesh.core.tensor.packing import Spectra
from tmesh.core.tensor.rounding import TriangleBatch
from tmesh.core.tensor.streamer import StreamerClient
from tmesh.core.tensor.sweeper import SweeperClient

_UNWRAPPED = CoreDevice.run_relax  # a program may patch the class too


@take_turns
class RelaxingDevice(CoreDevice):
    """A device that sends RELAX through a `RelaxClient`, and leaves other calls to the host."""

    @abc.abstractmethod
    def _get_relax(self) -> RelaxClient | None:
        """Return the client of the engine's unit for RELAX, if it has one."""

    def run_relax_batch(self, calls: Sequence[RelaxCall]) -> list[RelaxReply]:
        if len(calls) > 1 and self.run_relax == MethodType(_UNWRAPPED, self):
            return self._run_calls(calls)
        return super().run_relax_batch(calls)

    def find_relax_fallback(self, call: RelaxCall) -> str | None:
        return self._find_obstacle(check_call(call))

    def _find_obstacle(self, call: CheckedCall) -> str | None:
        unit = self._get_relax()
        return unit.find_obstacle(call) if unit else "unsupported"

    def _relax_and_read(self, calls: Sequence[CheckedCall]) -> list[RelaxReply]:
        unit, causes = self._get_relax(), list(map(self._find_obstacle, calls))
        fitting = [call for call, cause in zip(calls, causes, strict=True) if not cause]
        sent, replies = iter(unit.run_calls(fitting) if unit and fitting else ()), []
        for call, cause in zip(calls, causes, strict=True):
            if cause:
                self.fallbacks[cause] += 1
            replies.append(self._relax_on_host(call) if cause else self._accept(call, next(sent)))
        return replies

    def _accept(self, call: CheckedCall, reply: RelaxReply) -> RelaxReply:
        """Return the reply to `call`, given the engine's."""
        return reply


@take_turns
class EngineDevice(RelaxingDevice):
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

    def _solve_spectra(
        self, x: TriangleBatch, *, values: bool, vectors: bool, entropy: bool
    ) -> Spectra:
        if x.rows and (streamer := self._get_streamer()):
            return streamer.solve_triangles(
                x.round_piece, x.rows, x.order, values=values, vectors=vectors
            )
        if x.order == 4 and not vectors and (unit := self._get_spectra()):
            return unit.solve_triangles(x.round_all())
        return super()._solve_spectra(x, values=values, vectors=vectors, entropy=entropy)

    def _get_spectra(self) -> SpectraClient | None:
        return self._client.spectra if self.config.has_engine else None  # or a bare core

    def _get_streamer(self) -> StreamerClient | None:
        return self._client.streamer if self.config.tensor_interval else None

    def _get_sweeper(self) -> SweeperClient | None:
        return self._client.sweeper if self.config.tensor_interval else None

    def _execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        if streamer := self._get_streamer():
            return self._stream_matrices(streamer, opcode, u, x)
        # The engine's counter leaves out the saturations of a SPECTRA.
        if opcode == Opcode.EIGENVALUES_4 and len(x) and (unit := self._get_spectra()):
            return unit.run_command(x)
        if not opcode.available(self.config):
            from tmesh.core.tensor.tuned import spectra

            self.fallbacks["eigenvalues"] += 1
            return spectra.solve(x, 4, self.config.f, self.config.arithmetic, vectors=False)
        reply = self._client.matrix(opcode, u, x)
        if self._saturations_read is not None:  # `run_command` counts these by their flags
            self._saturations_read += int(np.count_nonzero(reply.saturated))
        return reply

    def _stream_matrices(
        self, streamer: StreamerClient, opcode: Opcode, u: IntArray, x: IntArray
    ) -> fixed.Reply:
        if not (is_batch(u, self._q) and is_batch(x, self._q) and len(u) == len(x)):
            u, x = fixed.check_operand("u", u, self._q.f), fixed.check_operand("x", x, self._q.f)
            u = np.broadcast_to(u, x.shape) if u.size == 32 and u.ndim <= x.ndim else u
        if x.ndim == 4 and u.shape == x.shape and (reply := streamer.run_command(opcode, u, x)):
            return reply
        reply = ModelDevice(self.config).run_command(opcode, u, x)
        self.fallbacks["capacity"] += 1
        return reply

    def _run_pairs(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int]:
        if not (sweeper := self._get_sweeper()):
            return super()._run_pairs(operators, states, pairs, repeats)
        if swept := sweeper.run_pairs(operators, states, pairs, repeats):
            return swept
        self.fallbacks["capacity"] += 1
        return self._run_pairs_on_host(operators, states, pairs, repeats)

    def _run_sweeps(self, states: IntArray, links: ColouredLinks, couplings: IntArray) -> IntArray:
        has_steps = len(links.pairs) > 0 and len(couplings) > 0
        if (sweeper := self._get_sweeper()) and has_steps and states.shape[1] == AXES:
            return self._sweep_rotations(sweeper, states, links, couplings)
        unit = self._client.sweep_unit if self.config.has_engine else None  # or a bare core
        swept = (
            unit.run_sweeps(states, links, couplings) if unit and links.weights is None else None
        )
        self.declined_sweeps += unit is not None and swept is None
        return super()._run_sweeps(states, links, couplings) if swept is None else swept

    def _sweep_rotations(
        self, sweeper: SweeperClient, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> IntArray:
        if not (swept := sweeper.run_sweeps(states, links, couplings)):
            model = ModelDevice(self.config)
            swept = model.run_sweeps(states, links, couplings), model.saturations
            self.fallbacks["capacity"] += 1
        self.saturations += swept[1]
        return swept[0]

    def _get_align(self) -> GeometryClient | None:
        return self._client.geometry if self.config.has_engine else None  # or a bare core

    def _get_geometry(self) -> GeometryClient | None:
        unit = self._get_align()
        return unit if unit and unit.has_links else None

    def _run_pauli_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        unit = self._get_geometry()
        swept = unit.run_sweeps(axes, links, couplings) if unit else None
        if swept is not None:
            return swept, 0
        self._count_fallback(len(links.pairs))
        from tmesh.core.geometry.tuned.pauli_sweeps import run_sweeps

        return run_sweeps(axes, links, couplings, self.config.f)

    def _run_compose(self, a: IntArray, b: IntArray) -> tuple[IntArray, BoolArray]:
        if len(a) and (unit := self._get_geometry()):
            return unit.run_compose(a, b)
        self._count_fallback(len(a))
        return super()._run_compose(a, b)

    def _run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        if len(a) and (unit := self._get_align()):
            return unit.run_align(a, b, weights, starts)
        if self.has_relax and len(a):  # this core has no eigensolver, which ALIGN needs too
            self.fallbacks["eigenvalues"] += 1
        else:
            self._count_fallback(len(a))
        from tmesh.core.geometry.tuned.align import align

        return align(a, b, weights, starts, self.config.f)

    @property
    def has_relax(self) -> bool:
        return self._get_relax() is not None

    @property
    def has_relax_seed(self) -> bool:
        """Whether the engine's RELAX takes a seed and exempt links. That of 0.4.0 does not."""
        unit = self._get_relax()
        return unit is not None and unit.has_seed

    def _get_relax(self) -> RelaxClient | None:
        return self._client.relax if self.config.has_engine else None  # or a bare core

    def _run_relax(self, operands: Operands) -> RelaxReply:
        from tmesh.core.relax.tuned.relax import relax

        return relax(*operands)

    def _count_fallback(self, operands: int) -> None:
        """Count a call that the host computes in place of the geometry unit, unless it is empty."""
        if operands:
            self.fallbacks["capacity" if self._get_geometry() else "unsupported"] += 1
