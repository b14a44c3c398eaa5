"""The host's client of the engine, which encodes commands and decodes replies over any link."""

import dataclasses
import itertools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.config import ARITHMETICS, CONFIGS, CoreConfig
from tmesh.core.devices import schedule
from tmesh.core.devices.geometry import GeometryClient
from tmesh.core.devices.relax import RelaxClient
from tmesh.core.devices.requests import Batch, Replies, Request, Script, Words
from tmesh.core.devices.spectra import SpectraClient
from tmesh.core.devices.sweeps import SweepClient
from tmesh.core.golden import fixed, fractions
from tmesh.core.isa import packets
from tmesh.core.isa.commands import Command
from tmesh.core.isa.identity import ARITHMETIC_SHIFT, FIELDS, PARTS, identity, read_relax
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import Counter, Status
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.support.errors import EngineError, InvalidInput

#: Events of one GOSSIP packet: they bound the memory of one scheduling.
EVENTS = 1 << 16

#: The marker for a missing opinion in an array of integers.
ABSENT = np.iinfo(np.int32).min


class EngineClient:
    """A client that sends the commands of `isa` to the engine, and decodes their replies.

    exchange: the transport, called as ``exchange(words, last, count)``. It sends `words`, in which
    the mask `last` marks the end of each packet. It then waits for `count` reply words, and returns
    them.
    distance: how many bundles (cycles of lane operations) must pass before the engine can read a
    newly written state without stalling. A wrong value only costs speed.

    All numbers are fixed-point integers in Q(2, f). A refused command raises `EngineError`.
    """

    def __init__(
        self,
        config: CoreConfig,
        distance: int,
        exchange: Callable[[Words, npt.NDArray[np.bool_], int], Words],
    ) -> None:
        self.config, self._distance, self._exchange = config, distance, exchange
        self._parts = config.link // 32
        #: The number of replies so far with the flag SATURATED.
        self.flagged = 0
        #: The sweep unit, if `identify` found one. Bitstreams of one configuration differ in that.
        self.sweep_unit: SweepClient | None = None
        #: The geometry unit, which replaces the sweep unit in arithmetic 3. RELAX brings its ALIGN.
        self.geometry: GeometryClient | None = None
        #: The command SPECTRA, which comes with any of these units.
        self.spectra: SpectraClient | None = None
        #: The unit for RELAX, if `identify` found one.
        self.relax: RelaxClient | None = None

    def identify(self, digest: int | None = None, *, any_arithmetic: bool = False) -> int:
        """Check the engine's identity, and return the digest of its build.

        Raises `EngineError` unless the engine was built for the client's `config`, and has the
        build `digest` if one is given. With `any_arithmetic`, the engine may have any known version
        of the arithmetic, and the client's `config` is changed to match, unless it is folded.
        """
        replies = self._send(Command.IDENTIFY, np.arange(PARTS), None)
        *stated, build = replies["identity"]
        arithmetic = 1 + (int(stated[0][FIELDS.index("f")]) >> ARITHMETIC_SHIFT)
        if any_arithmetic and arithmetic in ARITHMETICS and not _needs_arithmetic_3(self.config):
            self.config = self.config.with_arithmetic(arithmetic)
        if arithmetic != self.config.arithmetic:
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
            self.sweep_unit = SweepClient(self.send_requests, self.config.f, agents, links)
        self.spectra = SpectraClient(self.send_requests, self.config) if has_spectra else None
        if sizes["relax_lanes"]:
            self.relax = RelaxClient(self.send_requests, _resize(self.config, sizes))
        return built

    def recognise(self) -> CoreConfig:
        """Return the named configuration that fits the engine, with the sizes of its units.

        The arithmetic may differ. Raises `EngineError` if none fits. Some configurations share an
        identity. The last in `CONFIGS` wins, since designs for boards follow those for simulation.
        """
        replies = self._send(Command.IDENTIFY, np.arange(PARTS - 1), None)
        stated, sizes = replies["identity"].ravel(), read_relax(replies["relax"].tolist())
        arithmetic = 1 + (int(stated[FIELDS.index("f")]) >> ARITHMETIC_SHIFT)
        fitting = {}
        for config in CONFIGS.values():
            if _needs_arithmetic_3(config) and config.arithmetic != arithmetic:
                continue
            if config.relax_lanes and not sizes["relax_lanes"]:
                continue
            matches = stated == np.ravel(identity(config.with_arithmetic(arithmetic), 0)[:-1])
            if config.has_engine and matches[: len(FIELDS)].all():
                has_relax, is_equal = config.relax_lanes > 0, bool(matches.all())
                fitting[has_relax, is_equal, config.arithmetic == arithmetic] = config
        if not fitting:
            raise EngineError("the engine has none of the named configurations")
        config, (agents, links) = fitting[max(fitting)], stated[len(FIELDS) :].tolist()
        sizes = sizes if config.arithmetic >= 3 else {}
        if links and (config.links or config.relax_lanes):
            sizes |= {"agents": agents, "links": links}
        return _resize(config, sizes)

    def write_states(self, agents: IntArray, r: IntArray) -> None:
        """Store the Bloch vectors `r` (m, 3) as the states of `agents` (m,)."""
        body = np.zeros(len(r), dtype=Command.WRITE_STATE.spec.body)
        body["r"] = r
        self._send(Command.WRITE_STATE, self._address(agents), body)

    def read_states(self, agents: IntArray) -> IntArray:
        """Return the Bloch vectors (m, 3) of `agents` (m,)."""
        replies = self._send(Command.READ_STATE, self._address(agents), None)
        return replies["r"].astype(np.int64)

    def write_operator(self, number: int, c: IntArray) -> None:
        """Store a two-qubit operator in the engine's operator memory, at index `number`.

        `c` (8, 16) has a row of coefficients for each number that the operator computes from two
        agents' Bloch vectors. Rows 0 to 2 give the first agent's new x, y and z, and rows 3 to 5
        the second's. Rows 6 and 7 give the traces that normalise these two results.
        `tmesh.core.golden.pauli.rows` derives the coefficients from the operator's 4×4 matrix.
        """
        arguments = (number << packets.OPERATOR_SHIFT) + np.arange(len(c))
        self._send(Command.WRITE_OPERATOR, arguments, c.astype(np.int32))

    def gossip(self, number: int, pairs: IntArray, both: bool) -> None:
        """Apply the stored unitary with index `number` to the states of each pair of agents.

        `pairs` is (m, 2). The engine may overlap pairs, but the result is that of running them in
        order. The first agent of a pair gets a new state, and with `both` the second does too.
        """
        for first in range(0, len(pairs), EVENTS):
            body = self._bundles(pairs[first : first + EVENTS], both)
            self._send(Command.GOSSIP, np.array([number]), body.reshape(1, -1))

    def evolve(self, number: int, pairs: IntArray, both: bool) -> BoolArray:
        """Apply the stored operator with index `number` to the states of each pair of agents.

        The operator U turns a pair's states a and b into the joint state U(a⊗b)U†. U need not be
        unitary, so the engine divides the joint state by its trace. An agent's new state is the
        partial trace over its partner.

        The first agent of each of `pairs` (m, 2) is updated, and with `both` the second is too.
        Returns a mask (m,) of the pairs left unchanged because the trace was too small a divisor.
        """
        replies = self._rounds(Command.EVOLVE, pairs, both=both, operator=number)
        return np.asarray(replies["status"] == Status.VANISHED)

    def interfere(self, pairs: IntArray) -> IntArray:
        """Merge the states of each of `pairs` (m, 2) of agents by a quantum swap test, in order.

        For Bloch vectors a and b, the pair's first agent gets the state 2 (a + b) / (3 + a·b).
        Returns each test's success probability, (m,), which is higher for similar states.
        """
        return self._rounds(Command.INTERFERE, pairs)["visibility"].astype(np.int64)

    def update(self, members: IntArray, squarings: int, dephase: bool) -> tuple[IntArray, IntArray]:
        """Average groups of stored states, and store each mean as the state of one agent.

        Each row of `members` (m, n) lists the agents of a group, padded with −1. The row's first
        agent gets the mean. With `dephase`, the mean keeps only its Bloch z component. The mean ρ
        is then purified by applying ρ → ρ²/Tr ρ² `squarings` times.

        The diagonal of a new state holds the probabilities of outcomes 0 and 1. Returns the entropy
        of these probabilities (m,), and the likelier outcome (m,).
        """
        replies = self._rounds(Command.UPDATE, members, squarings=squarings, dephase=dephase)
        return replies["entropy"].astype(np.int64), replies["outcome"].astype(np.int64)

    def observe(self, agents: IntArray) -> fractions.Observation:
        """Return the eigenvalues, entropy, purity and diagonal of the states of `agents` (m,)."""
        replies = self._send(Command.OBSERVE, self._address(agents), None)
        names = (field.name for field in dataclasses.fields(fractions.Observation))
        return fractions.Observation(**{name: replies[name].astype(np.int64) for name in names})

    def recompute(
        self, own: IntArray, heard: IntArray, claimed: IntArray | int, squarings: int
    ) -> tuple[IntArray, BoolArray]:
        """Recompute m agents' opinion updates on the engine, to check the results that they claim.

        An opinion is the z component of a Bloch vector. Each agent's opinion in `own` (m,) is
        averaged with its neighbours' in `heard` (m, k), where `ABSENT` marks a missing one. Each
        mean, as a density matrix ρ, is purified by applying ρ → ρ²/Tr ρ² `squarings` times. Returns
        the new opinions (m,), and whether each equals its entry of `claimed`.
        """
        cited, others = _present_first(heard, heard != ABSENT)
        body = np.zeros((len(own), heard.shape[1] + 2), dtype=np.int32)
        body[:, 0], body[:, 1:-1] = own, cited
        body[np.arange(len(own)), others + 1] = claimed
        asked = packets.packed(packets.ROUND, {"others": others, "squarings": squarings})
        replies = self._send_parts(Command.AUDIT, asked.astype(np.int64), body, others + 2)
        return replies["r"][:, 2].astype(np.int64), np.asarray(replies["equal"] == 1)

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

    def _rounds(self, command: Command, members: IntArray, **asked: int) -> Replies:
        """Send `command` once for each row of agents in `members` (m, n); return the replies.

        The first agent of a row is the one to update, and the others are its partners. An entry of
        −1 means no agent. Keyword arguments set the command's options, such as `squarings`.
        """
        ordered, count = _present_first(members, members >= 0)
        body = self._address(np.maximum(ordered, 0)).astype(np.uint32)
        addresses = self._address(members[:, 0])
        body[:, 0] = packets.packed(packets.ROUND, {"others": count - 1, **asked})
        return self._send_parts(command, addresses, body, count)

    def _send_parts(
        self,
        command: Command,
        arguments: IntArray,
        body: npt.NDArray[np.generic],
        lengths: IntArray,
    ) -> Replies:
        """Send one packet of `command` for each of `arguments`, and return the replies.

        Packet i carries the first `lengths[i]` integers of `body[i]`. At most `EVENTS` packets are
        sent at a time, to bound the memory.
        """
        parts = [
            self._send(command, arguments[part], body[part], lengths[part])
            for part in (slice(n, n + EVENTS) for n in range(0, len(arguments), EVENTS))
        ]
        return np.concatenate(parts) if parts else np.zeros(0, dtype=command.spec.reply)

    def counter(self, counter: Counter) -> int:
        """Read one of the engine's counters."""
        (reply,) = self._send(Command.COUNTER, np.array([counter]), None)
        return int.from_bytes(reply["count"].tobytes(), "little")

    def _address(self, agents: IntArray) -> IntArray:
        row, bank = self._places(agents)
        return np.asarray(row | (bank << packets.ROW_BITS))

    def _places(self, agents: IntArray) -> tuple[IntArray, IntArray]:
        """Return the memory row and the memory bank of the stored state of each of `agents`."""
        # Several times faster than `np.divmod`.
        rows = agents // self.config.gossip_lanes
        return rows, agents - rows * self.config.gossip_lanes

    def _bundles(self, pairs: IntArray, both: bool) -> npt.NDArray[np.uint32]:
        """Build the body of a GOSSIP packet, which combines the states of `pairs` (m, 2) of agents.

        The pairs are scheduled into bundles, each with at most one operation for each lane. Returns
        a row of uint32 for each bundle. With `both`, each pair's second agent is updated too.
        """
        lanes = self.config.gossip_lanes
        where = schedule.bundles(pairs, both, self.config.agents, lanes, self._distance)
        slots = np.zeros((where.max(initial=-1) + 1, lanes), dtype=np.uint64)
        (row_a, row_b), (bank_a, bank_b) = (x.T for x in self._places(pairs))
        same = both & (bank_a == bank_b)
        slots[where, bank_a] = _slot(row_a, row_b, bank_b, False, same)
        if both:
            apart = ~same
            slots[where[apart], bank_b[apart]] = _slot(row_b, row_a, bank_a, True, False)[apart]
        bits = max(packets.bundle_bits(lanes), self.config.link)
        wide = np.zeros((len(slots), bits // 64), dtype=np.uint64)
        for lane in range(lanes):
            low, shift = divmod(packets.SLOT_STRIDE * lane, 64)
            wide[:, low] |= slots[:, lane] << np.uint64(shift)
            if shift + packets.SLOT_STRIDE > 64:
                wide[:, low + 1] |= slots[:, lane] >> np.uint64(64 - shift)
        return wide.view(np.uint32)

    def send_requests(
        self, requests: Sequence[Request | Batch | Script]
    ) -> list[tuple[Replies, Words]]:
        """Send the packets of all `requests` at once, so that the engine never waits for the host.

        Returns a pair of arrays for each request. The first holds its decoded replies. The second
        holds any data that follows each reply, such as a result matrix.
        """
        words, last = zip(*(each.encode_packets(self._parts) for each in requests), strict=True)
        ends = [0, *itertools.accumulate(each.count_answers(self._parts) for each in requests)]
        received = self._exchange(_join(words), _join(last), ends[-1])
        answers = [
            request.decode_replies(received[start:end])
            for request, (start, end) in zip(requests, itertools.pairwise(ends), strict=True)
        ]
        for replies, _ in answers:
            self.flagged += int(np.count_nonzero(replies["flags"] & packets.SATURATED))
        return answers

    def _send(
        self,
        command: Command,
        arguments: IntArray,
        body: npt.NDArray[np.generic] | None,
        lengths: IntArray | None = None,
    ) -> Replies:
        return self.send_requests([Request(command, arguments, body, lengths)])[0][0]


def _needs_arithmetic_3(config: CoreConfig) -> bool:
    return config.folded or config.relax_lanes > 0


def _resize(config: CoreConfig, sizes: dict[str, Any]) -> CoreConfig:
    """Return `config` with the `sizes` that an engine reports."""
    try:
        return dataclasses.replace(config, **sizes)
    except InvalidInput as error:
        raise EngineError(f"the engine reports an impossible size: {error}") from None


def _join(arrays: Sequence[npt.NDArray[Any]]) -> npt.NDArray[Any]:
    """Concatenate `arrays`; a single array is returned as it is, without a copy."""
    return arrays[0] if len(arrays) == 1 else np.concatenate(arrays)


def _present_first(values: IntArray, present: BoolArray) -> tuple[IntArray, IntArray]:
    """Move the entries of `values` (m, k) that `present` marks to the front of each row.

    Returns the reordered array, and the number of marked entries in each row.
    """
    order = np.argsort(~present, axis=1, kind="stable")
    return np.take_along_axis(values, order, axis=1), np.count_nonzero(present, axis=1)


def _slot(
    own: IntArray, other: IntArray, bank: IntArray, second: npt.ArrayLike, double: npt.ArrayLike
) -> npt.NDArray[np.uint64]:
    """Encode operations for a GOSSIP packet, each as one integer in the bit layout `packets.SLOT`.

    An operation updates one agent's stored state by combining it with a partner's state.

    own: the memory row of the state to update.
    other, bank: the memory row and memory bank of the partner's state.
    second: whether the updated agent is the second of its pair.
    double: whether the operation updates both agents, whose states must then share a bank.
    """
    values = {"own": own, "other": other, "bank": bank, "second": second, "double": double}
    return packets.packed(packets.SLOT, {**values, "valid": 1})
