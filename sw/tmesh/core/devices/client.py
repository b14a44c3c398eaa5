"""The host's client of the engine, which encodes commands and decodes replies over any link."""

import dataclasses
import itertools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.config import ARITHMETICS, CONFIGS, CoreConfig
from tmesh.core.geometry.client import GeometryClient
from tmesh.core.geometry.spectra_client import SpectraClient
from tmesh.core.isa import packets
from tmesh.core.isa.commands import Command
from tmesh.core.isa.identity import (
    ARITHMETIC_SHIFT,
    FIELDS,
    PARTS,
    RELAX_HAS_SEED,
    TENSOR_HAS_LOOP,
    TENSOR_HAS_TILES,
    identity,
    read_relax,
    read_tensor,
)
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import Counter, Status
from tmesh.core.isa.requests import Batch, Packer, Replies, Request, Script, Words
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.channel import TensorChannel
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.joint.client import TileClient
from tmesh.core.tensor.loop_client import LoopClient
from tmesh.core.tensor.streamer import StreamerClient
from tmesh.core.tensor.sweeper import SweeperClient
from tmesh.support import older, plugs
from tmesh.support.errors import EngineError, InvalidInput


class EngineClient:
    """A client that sends the commands of `isa` to the engine, and decodes their replies.

    exchange: the transport, called as ``exchange(words, last, count)``. It sends `words`, in which
    the mask `last` marks the end of each packet. It then waits for `count` reply words, and returns
    them.
    stream: a transport that also takes a `Packer`, and runs it while it sends.
    distance: how many bundles (cycles of lane operations) must pass before the engine can read a
    newly written state without stalling. A wrong value only costs speed.

    All numbers are fixed-point integers in Q(2, f). A refused command raises `EngineError`.
    """

    def __init__(
        self,
        config: CoreConfig,
        distance: int,
        exchange: Callable[[Words, npt.NDArray[np.bool_], int], Words],
        stream: Callable[[Words, npt.NDArray[np.bool_], int, Packer], Words] | None = None,
    ) -> None:
        self._stream, self._tensor = stream, TensorChannel(self.send_requests, config.link)
        self.config, self._distance, self._exchange = config, distance, exchange
        self._parts = config.link // 32
        #: The number of replies so far with the flag SATURATED.
        self.flagged = 0
        #: The sweep unit, if `identify` found one. Bitstreams of one configuration differ in that.
        self.sweep_unit: older.SweepClient | None = None
        #: The geometry unit, which replaces the sweep unit in arithmetic 3. RELAX brings its ALIGN.
        self.geometry: GeometryClient | None = None
        #: The command SPECTRA, which comes with any of these units.
        self.spectra: SpectraClient | None = None
        #: The unit for RELAX, if `identify` found one.
        self.relax: plugs.RelaxClient | None = None
        #: The two sides of the tensor unit, if `identify` found one.
        self.streamer: StreamerClient | None = None
        self.sweeper: SweeperClient | None = None
        #: Its closed loop, which the bitstreams of 0.9.0 and before lack.
        self.loop: LoopClient | None = None
        #: Its tile path, which those of 0.10.0 and before lack.
        self.tiles: TileClient | None = None

    def identify(self, digest: int | None = None, *, any_arithmetic: bool = False) -> int:
        """Check the engine's identity, and return the digest of its build.

        Raises `EngineError` unless the engine was built for the client's `config`, and has the
        build `digest` if one is given. With `any_arithmetic`, the engine may have any known version
        of the arithmetic, and the client's `config` is changed to match, unless it is folded.
        """
        replies = self._send(Command.IDENTIFY, np.arange(PARTS), None)
        *stated, build = replies["identity"]
        arithmetic = 1 + (int(stated[0][FIELDS.index("f")]) >> ARITHMETIC_SHIFT)
        tensor_sizes = read_tensor(int(replies["relax"][-1]))
        if bool(tensor_sizes) != bool(self.config.tensor_interval):
            raise EngineError(f"the engine has {'a' if tensor_sizes else 'no'} tensor unit")
        if any_arithmetic and arithmetic in ARITHMETICS and not _needs_arithmetic_3(self.config):
            self.config = self.config.with_arithmetic(arithmetic)
        if arithmetic != self.config.circuit.arithmetic:
            raise EngineError(
                f"the engine has arithmetic = {arithmetic}, not {self.config.arithmetic}"
            )
        *wanted, _ = identity(self.config, 0)
        for name, value, expected in zip(FIELDS, np.ravel(stated), np.ravel(wanted), strict=False):
            if value != expected:
                key = "gossip_lanes" if name == "lanes" else name  # as `CoreConfig` calls it
                raise EngineError(f"the engine has {key} = {value}, not {expected}")
        built = int.from_bytes(build.tobytes(), "little")
        if digest is not None and built != digest:
            raise EngineError(f"the engine is build {built:032x}, not {digest:032x}")
        agents, links = np.ravel(stated)[len(FIELDS) :].tolist()
        sizes = read_relax(replies["relax"].tolist())
        has_units = links > 0 or sizes["relax_lanes"] > 0
        self.sweep_unit = self.geometry = self.relax = None
        has_spectra = has_units and self.config.cordics > 0
        if (links > 0 or has_spectra) and self.config.arithmetic >= 3:
            self.geometry = GeometryClient(self.send_requests, self.config, agents, links)
        elif links > 0:
            self.sweep_unit = older.SweepClient(self.send_requests, self.config.f, agents, links)
        self.spectra = SpectraClient(self.send_requests, self.config) if has_spectra else None
        if sizes["relax_lanes"]:
            has_seed = bool(replies["relax"][-1] & RELAX_HAS_SEED)
            sized = _resize(self.config, sizes)
            self.relax = plugs.RelaxClient(self.send_requests, sized, has_seed)
        if tensor_sizes:
            self._tensor.forget_memories()
            unit = self._tensor, _resize(self.config, tensor_sizes)
            self.streamer, self.sweeper = StreamerClient(*unit), SweeperClient(*unit)
            self.loop = LoopClient(*unit) if replies["relax"][-1] & TENSOR_HAS_LOOP else None
            self.tiles = TileClient(*unit) if replies["relax"][-1] & TENSOR_HAS_TILES else None
        return built

    def recognise(self) -> CoreConfig:
        """Return the named configuration that fits the engine, with the sizes of its units.

        The arithmetic may differ. Raises `EngineError` if none fits. Some configurations share an
        identity. The last in `CONFIGS` wins, since designs for boards follow those for simulation.
        """
        replies = self._send(Command.IDENTIFY, np.arange(PARTS), None)
        stated, sizes = replies["identity"][:-1].ravel(), read_relax(replies["relax"].tolist())
        tensor_sizes = read_tensor(int(replies["relax"][-1]))
        arithmetic = 1 + (int(stated[FIELDS.index("f")]) >> ARITHMETIC_SHIFT)
        fitting = {}
        for config in CONFIGS.values():
            if _needs_arithmetic_3(config) and config.arithmetic != arithmetic:
                continue
            if config.relax_lanes and not sizes["relax_lanes"]:
                continue
            if bool(config.tensor_interval) != bool(tensor_sizes):
                continue
            matches = stated == np.ravel(identity(config.with_arithmetic(arithmetic), 0)[:-1])
            if config.has_engine and matches[: len(FIELDS)].all():
                has_relax, is_equal = config.relax_lanes > 0, bool(matches.all())
                has_sizes = sizes.items() <= vars(config).items()
                fitting[has_relax, is_equal, has_sizes, config.arithmetic == arithmetic] = config
        if not fitting:
            raise EngineError("the engine has none of the named configurations")
        config, (agents, links) = fitting[max(fitting)], stated[len(FIELDS) :].tolist()
        sizes = tensor_sizes or (sizes if config.arithmetic >= 3 else {})
        if links and (config.links or config.relax_lanes):
            sizes |= {"agents": agents, "links": links}
        return _resize(config, sizes)

    def matrix(self, code: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        """Run the matrix operation `code`, such as U X U† or the eigenvalues of X, on n inputs.

        `u` holds the operators U, and `x` the operands X. Both are (n, 4, 4, 2): complex 4×4
        matrices, with the real and imaginary parts on the last axis.
        """
        n = len(x)
        body = np.zeros(n, dtype=Command.MATRIX.spec.body)
        body["u"], body["x"] = u, x
        request = Request(Command.MATRIX, np.full(n, int(code)), body, results=packets.RESULTS)
        [(replies, following)] = self.send_requests([request])
        results = following.view(np.int32).astype(np.int64)
        return fixed.Reply(
            y=results[:, 4:].reshape(n, 4, 4, 2),
            weight=replies["weight"].astype(np.int64),
            values=results[:, :4],
            entropy=replies["entropy"].astype(np.int64),
            saturated=(replies["flags"] & packets.SATURATED) != 0,
            vanished=replies["status"] == Status.VANISHED,
        )

    def counter(self, counter: Counter) -> int:
        """Read one of the engine's counters."""
        (reply,) = self._send(Command.COUNTER, np.array([counter]), None)
        return int.from_bytes(reply["count"].tobytes(), "little")

    def send_requests(
        self, requests: Sequence[Request | Batch | Script], pack: Packer | None = None
    ) -> list[tuple[Replies, Words]]:
        """Send the packets of all `requests` at once, so that the engine never waits for the host.

        Returns a pair of arrays for each request. The first holds its decoded replies. The second
        holds any data that follows each reply, such as a result matrix. `pack` fills the bodies.
        """
        stores = Command.PUT_OPERATORS, Command.PUT_LINKS
        if any(isinstance(each, Script) or each.command in stores for each in requests):
            self._tensor.forget_memories()  # after packets of its own, the channel knows them again
        words, last = zip(*(each.encode_packets(self._parts) for each in requests), strict=True)
        ends = [0, *itertools.accumulate(each.count_answers(self._parts) for each in requests)]
        try:
            received = self._transfer(_join(words), _join(last), ends[-1], pack)
        except BaseException:  # the transport may have reset the engine
            self._tensor.forget_memories()
            raise
        answers = [
            request.decode_replies(received[start:end])
            for request, (start, end) in zip(requests, itertools.pairwise(ends), strict=True)
        ]
        for replies, _ in answers:
            self.flagged += int(np.count_nonzero(replies["flags"] & packets.SATURATED))
        return answers

    def _transfer(self, words: Words, last: BoolArray, answers: int, pack: Packer | None) -> Words:
        if pack and self._stream:
            return self._stream(words, last, answers, pack)
        for _ in pack(words) if pack else ():
            pass
        return self._exchange(words, last, answers)

    def _send(
        self,
        command: Command,
        arguments: IntArray,
        body: npt.NDArray[np.generic] | None,
        lengths: IntArray | None = None,
    ) -> Replies:
        return self.send_requests([Request(command, arguments, body, lengths)])[0][0]

    # The commands on resident states. `ResidentClient` describes and sends them.

    def _open_resident(self) -> "older.ResidentClient":
        return older.ResidentClient(self)

    def write_states(self, agents: IntArray, r: IntArray) -> None:
        """Store Bloch vectors, by WRITE_STATE."""
        self._open_resident().write_states(agents, r)

    def read_states(self, agents: IntArray) -> IntArray:
        """Return stored Bloch vectors, by READ_STATE."""
        return self._open_resident().read_states(agents)

    def write_operator(self, number: int, c: IntArray) -> None:
        """Store an operator's coefficients, by WRITE_OPERATOR."""
        self._open_resident().write_operator(number, c)

    def gossip(self, number: int, pairs: IntArray, both: bool) -> None:
        """Apply a stored unitary to pairs of states, by GOSSIP."""
        self._open_resident().gossip(number, pairs, both)

    def evolve(self, number: int, pairs: IntArray, both: bool) -> BoolArray:
        """Apply any stored operator to pairs of states, by EVOLVE."""
        return self._open_resident().evolve(number, pairs, both)

    def interfere(self, pairs: IntArray) -> IntArray:
        """Apply the swap test to pairs of states, by INTERFERE."""
        return self._open_resident().interfere(pairs)

    def update(self, members: IntArray, squarings: int, dephase: bool) -> tuple[IntArray, IntArray]:
        """Average and purify groups of states, by UPDATE."""
        return self._open_resident().update(members, squarings, dephase)

    def observe(self, agents: IntArray) -> "older.RawObservation":
        """Return the spectra of states, by OBSERVE."""
        return self._open_resident().observe(agents)

    def recompute(
        self, own: IntArray, heard: IntArray, claimed: IntArray | int, squarings: int
    ) -> tuple[IntArray, BoolArray]:
        """Check claimed opinions, by AUDIT."""
        return self._open_resident().recompute(own, heard, claimed, squarings)


def _needs_arithmetic_3(config: CoreConfig) -> bool:
    return config.folded or config.relax_lanes > 0


def _resize(config: CoreConfig, sizes: dict[str, Any]) -> CoreConfig:
    """Return `config` with the `sizes` that an engine reports."""
    if sizes.get("relax_lanes", config.relax_lanes) != config.relax_lanes:
        sizes = sizes | {"relax_movers": 1}  # no engine reports them, since they change no bit
    try:
        return dataclasses.replace(config, **sizes)
    except InvalidInput as error:
        raise EngineError(f"the engine reports an impossible size: {error}") from None


def _join(arrays: Sequence[npt.NDArray[Any]]) -> npt.NDArray[Any]:
    """Concatenate `arrays`; a single array is returned as it is, without a copy."""
    return arrays[0] if len(arrays) == 1 else np.concatenate(arrays)
