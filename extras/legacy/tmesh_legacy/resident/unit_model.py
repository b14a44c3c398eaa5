"""An integer model of the engine's units for resident states, with their memories.

The model executes bundles one after another, and all reads of a bundle precede its writes.
"""

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.devices.golden_engine import Words
from tmesh.core.isa import packets
from tmesh.core.isa.commands import Argument, Command
from tmesh.core.isa.packets import Counter, Status
from tmesh.core.numeric import IntArray
from tmesh_legacy.resident import fractions, pauli

#: The location of a resident state: its row and its bank.
Place = tuple[int, int]


class ResidentModel:
    """Stores Bloch vectors (rows, banks, 3) and operators, and counts its work in `counters`."""

    def __init__(self, config: CoreConfig, counters: dict[Counter, int]) -> None:
        self.config, self.counters = config, counters
        self.states = np.zeros((config.rows, config.gossip_lanes, 3), dtype=np.int64)
        shape = (config.operators, packets.OPERATOR_ROWS, packets.ROW_LENGTH)
        self.operators = np.zeros(shape, dtype=np.int64)
        self._saturated = False

    def execute(
        self, command: Command, argument: int, values: IntArray, reply: npt.NDArray[np.void]
    ) -> None:
        """Execute a command with a checked body of fixed length, and fill in its `reply`."""
        place = packets.place(argument)
        match command:
            case Command.READ_STATE:
                reply["r"] = self.states[place]
            case Command.WRITE_STATE:
                self.states[place] = values[:3]
            case Command.WRITE_OPERATOR:
                number, row = divmod(argument, packets.OPERATOR_ROWS)
                self.operators[number, row] = values
            case Command.OBSERVE:
                self._observe(self.states[place], reply)

    def execute_stream(
        self, command: Command, argument: int, body: Words, reply: npt.NDArray[np.void]
    ) -> tuple[Status, bool]:
        """Execute a command with a body of any length. Return its status, and if it clipped."""
        self._saturated = False
        if command == Command.GOSSIP:
            status = self._gossip(argument, body, reply)
        elif command == Command.AUDIT:
            status = self._audit(packets.fields(packets.ROUND, argument), body, reply)
        else:
            status = self._round(command, packets.place(argument), body, reply)
        return status, self._saturated

    def _gossip(self, number: int, body: Words, reply: npt.NDArray[np.void]) -> Status:
        lanes, link = self.config.gossip_lanes, self.config.link
        size = max(packets.bundle_bits(lanes), link) // 32
        forms = self.operators[number, :6].reshape(2, 3, 4, 4)
        for n, bundle in enumerate(body[: len(body) // size * size].reshape(-1, size)):
            bits = int.from_bytes(bundle.tobytes(), "little")
            strides = [packets.SLOT_STRIDE * lane for lane in range(lanes)]
            slots = [packets.fields(packets.SLOT, bits >> stride) for stride in strides]
            for lane, slot in enumerate(slots):
                known = max(slot["own"], slot["other"]) < self.config.rows and slot["bank"] < lanes
                if slot["valid"] and not (known and (not slot["double"] or slot["bank"] == lane)):
                    return Status.BAD_ADDRESS
            self._execute_bundle(slots, forms)
            reply["executed"] = n + 1
        return Status.BAD_LENGTH if len(body) % size else Status.OK

    def _round(
        self, command: Command, own: Place, body: Words, reply: npt.NDArray[np.void]
    ) -> Status:
        asked = packets.fields(packets.ROUND, int(body[0]))
        if command in (Command.INTERFERE, Command.EVOLVE) and asked["others"] != 1:
            return Status.BAD_VALUE
        if command == Command.EVOLVE and asked["operator"] >= len(self.operators):
            return Status.BAD_ADDRESS
        places: list[Place] = []
        for n in range(asked["others"]):
            if n + 1 >= len(body):
                return Status.BAD_LENGTH
            address = int(body[n + 1])
            if not Argument.AGENT.exists(address, self.config):
                return Status.BAD_ADDRESS
            places.append(packets.place(address))
        parts = self.config.link // 32
        if -(-(len(places) + 1) // parts) * parts != len(body):
            return Status.BAD_LENGTH
        return self._execute_round(command, own, places, asked, reply)

    def _execute_round(
        self,
        command: Command,
        own: Place,
        places: list[Place],
        asked: dict[str, int],
        reply: npt.NDArray[np.void],
    ) -> Status:
        f, state = self.config.f, self.states[own][None].copy()
        others = np.array([self.states[p] for p in places], dtype=np.int64).reshape(1, -1, 3)
        present = np.ones(others.shape[:2], dtype=np.bool_)
        match command:
            case Command.UPDATE:
                results = [(own, fractions.mean(state, others, present, bool(asked["dephase"]), f))]
            case Command.INTERFERE:
                results = [(own, fractions.interfere(state, others[:, 0], f))]
            case _:
                forms = pauli.forms(self.operators[asked["operator"]])
                results = [(own, fractions.weigh(forms[0], state, others[:, 0], f))]
                if asked["both"]:
                    second = fractions.weigh(forms[1], others[:, 0], state, f)
                    results.insert(0, (places[0], second))
                if results[0][1].vanished[0]:
                    return Status.VANISHED
        for place, fraction in results:
            r = self._settle_and_count(fraction, asked["squarings"])
            self.states[place] = r[0]
        reply["r"] = r
        match command:
            case Command.UPDATE:
                reply["entropy"], reply["outcome"] = fractions.outcome_entropy(r, f), r[:, 2] < 0
            case Command.INTERFERE:
                reply["visibility"] = fractions.visibility(fraction, f)
            case _:
                reply["weight"] = fractions.weight(fraction, f)
        return Status.OK

    def _settle_and_count(self, fraction: fractions.Fraction, squarings: int) -> IntArray:
        """Turn a state given as a fraction into a purified Bloch vector (1, 3), and return that.

        `fraction` holds the vector's numerator and denominator. After the division, the state's
        density matrix ρ is replaced by ρ²/Tr ρ², `squarings` times. The engine's counters record
        the operation and any saturation.
        """
        r, saturated = fractions.settle(fraction, squarings, self.config.f)
        self.counters[Counter.ROUNDS] += 1
        self.counters[Counter.SATURATIONS] += int(saturated[0])
        self._saturated |= bool(saturated[0])
        return r

    def _audit(self, asked: dict[str, int], body: Words, reply: npt.NDArray[np.void]) -> Status:
        """Execute AUDIT: recompute an agent's updated opinion, and compare it with its claim.

        `body` holds the agent's opinion, the opinions that it cited, and the claimed result. The
        update averages the opinions and purifies the mean. The result and the comparison go into
        `reply`.
        """
        count, parts = asked["others"] + 2, self.config.link // 32
        z = body[:count].view(np.int32).astype(np.int64)
        if np.any((z < self.config.q.min) | (z > self.config.q.max)):
            return Status.BAD_VALUE
        if -(-count // parts) * parts != len(body):
            return Status.BAD_LENGTH
        states = z[None, :-1, None] * np.array([0, 0, 1])
        others = states[:, 1:]
        present = np.ones(others.shape[:2], dtype=np.bool_)
        mean = fractions.mean(states[:, 0], others, present, True, self.config.f)
        result = self._settle_and_count(mean, asked["squarings"])
        reply["r"], reply["equal"] = result, result[0, 2] == z[-1]
        return Status.OK

    def _observe(self, state: IntArray, reply: npt.NDArray[np.void]) -> None:
        observation = fractions.observe(state[None], self.config.f)
        for name in ("eigenvalues", "entropy", "purity", "diagonal"):
            reply[name] = getattr(observation, name)

    def _execute_bundle(self, slots: list[dict[str, int]], forms: IntArray) -> None:
        writes = []
        for lane, slot in enumerate(slots):
            if slot["valid"]:
                own = self.states[slot["own"], lane]
                other = self.states[slot["other"], slot["bank"]]
                writes.append(
                    (slot["own"], lane, self._combine_and_count(forms[slot["second"]], own, other))
                )
                if slot["double"]:
                    second = self._combine_and_count(forms[1], other, own)
                    writes.append((slot["other"], lane, second))
        for row, bank, vector in writes:
            self.states[row, bank] = vector

    def _combine_and_count(self, form: IntArray, own: IntArray, other: IntArray) -> IntArray:
        c, r, t = (x.astype(np.float64) for x in (form, own[:, None], other[:, None]))
        result, saturated = pauli.evolve(c, r, t, self.config.f)
        self.counters[Counter.EVENTS] += 1
        self.counters[Counter.SATURATIONS] += int(saturated[0])
        self._saturated |= bool(saturated[0])
        return result[:, 0].astype(np.int64)
