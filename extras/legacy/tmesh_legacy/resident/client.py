"""The host's client for the engine's commands on resident states."""

import dataclasses

import numpy as np
import numpy.typing as npt

from tmesh.core.devices.client import EngineClient
from tmesh.core.isa import packets
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import Status
from tmesh.core.isa.requests import Replies
from tmesh.core.numeric import BoolArray, IntArray
from tmesh_legacy.resident import fractions, schedule

#: Events of one GOSSIP packet: they bound the memory of one scheduling.
EVENTS = 1 << 16

#: The marker for a missing opinion in an array of integers.
ABSENT = np.iinfo(np.int32).min


class ResidentClient:
    """Encodes the commands on resident states for `engine`, and decodes their replies."""

    def __init__(self, engine: EngineClient) -> None:
        self.config, self._distance, self._send = engine.config, engine._distance, engine._send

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
        `tmesh_legacy.resident.pauli.rows` derives the coefficients from the operator's 4×4 matrix.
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
