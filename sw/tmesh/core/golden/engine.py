"""An integer model of the engine, which answers each packet with the same bits as the gateware.

The model executes bundles one after another, and all reads of a bundle precede its writes. It has
no pipeline, so it models neither stalls nor overlapping commands.
"""

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.golden import fixed, fractions, pauli
from tmesh.core.golden.geometry_unit import GeometryModel
from tmesh.core.golden.relax_unit import RelaxModel
from tmesh.core.golden.spectra import pack_records, solve_triangles, unpack_records
from tmesh.core.golden.sweep_unit import SweepUnitModel
from tmesh.core.isa import packets, relax_records, spectra
from tmesh.core.isa.commands import GEOMETRY, RELAXATION, SWEEPS, Argument, Command
from tmesh.core.isa.identity import describe_relax, identity
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import Counter, Status
from tmesh.core.numeric import IntArray
from tmesh.support.errors import InvalidInput

Words = npt.NDArray[np.uint32]

#: The location of a resident state: its row and its bank.
Place = tuple[int, int]

#: The size of a command's header in 32-bit integers.
_HEADER = packets.HEADER.itemsize // 4


class EngineModel:
    """A bit-exact software model of the engine, which executes command packets one by one.

    Like the hardware, it stores Bloch vectors (rows, banks, 3), gossip operators and performance
    counters. It has no clock, so the counters of clock cycles stay 0. `digest` is the id of the
    gateware build, which the command IDENTIFY reports.
    """

    def __init__(self, config: CoreConfig, digest: int = 0) -> None:
        self.config, self.digest = config, digest
        self.states = np.zeros((config.rows, config.gossip_lanes, 3), dtype=np.int64)
        shape = (config.operators, packets.OPERATOR_ROWS, packets.ROW_LENGTH)
        self.operators = np.zeros(shape, dtype=np.int64)
        self.sweep_unit = SweepUnitModel(config)
        self.geometry = GeometryModel(config)
        self.relax = RelaxModel(config)
        self.counters = dict.fromkeys(Counter, 0)
        self._saturated, self._results = False, np.zeros(0, dtype=np.int64)

    def execute(self, packet: Words) -> Words:
        """Execute one command packet, and return its reply.

        Both are uint32 arrays with one row for each word of the packet. A word is as wide as the
        link to the host, and is split into 32-bit columns: four for a 128-bit link. A bad command
        gets a reply with an error status. Raises `InvalidInput` for an array of another type or
        shape.
        """
        parts = self.config.link // packets.INTEGER
        if packet.dtype != np.uint32 or packet.ndim != 2 or packet.shape[1] != parts:
            raise InvalidInput(
                f"packet must be uint32 (n, {parts}), not {packet.dtype} {packet.shape}"
            )
        flat = packet.reshape(-1)
        padded = np.zeros(_HEADER, dtype=np.uint32)
        padded[: flat.size] = flat[:_HEADER]
        header = padded.view(packets.HEADER)[0]
        self._saturated, self._results = False, np.zeros(0, dtype=np.int64)
        reply = np.zeros(1, dtype=packets.REPLY)
        commands = {int(command): command for command in Command.of(self.config)}
        command = commands.get(int(header["command"]))
        if flat.size < _HEADER:
            status = Status.BAD_LENGTH
        elif header["version"] != packets.VERSION:
            status = Status.BAD_VERSION
        elif command is None:
            status = Status.UNKNOWN_COMMAND
        else:
            body = flat[max(_HEADER, parts) :]
            view = reply.view(command.spec.reply)
            status = self._execute(command, int(header["argument"]), body, view)
        reply["status"], reply["tag"] = status, header["tag"]
        reply["flags"] = packets.SATURATED * self._saturated
        size = packets.REPLY.itemsize // 4
        words = np.zeros(-(-size // parts) * parts, dtype=np.uint32)
        words[:size] = reply.view(np.uint32)
        return np.concatenate([words, self._results.astype(np.uint32)]).reshape(-1, parts)

    def _execute(
        self, command: Command, argument: int, body: Words, reply: npt.NDArray[np.void]
    ) -> Status:
        spec = command.spec
        if spec.has_body != (body.size > 0):
            return Status.BAD_LENGTH
        if not spec.argument.exists(argument, self.config):
            return Status.BAD_ADDRESS
        place = packets.place(argument)
        if command == Command.GOSSIP:
            return self._gossip(argument, body, reply)
        if command == Command.AUDIT:
            return self._audit(packets.fields(packets.ROUND, argument), body, reply)
        if command == Command.SPECTRA:
            return self._solve_spectra(argument + 1, body)
        if command in GEOMETRY:
            return self._run_records(command, argument + 1, body)
        if command in RELAXATION:
            return self._run_relaxation(command, argument + 1, body)
        if spec.stream:
            return self._round(command, place, body, reply)
        if body.size != spec.integers:
            return Status.BAD_LENGTH
        values = body.view(np.int32).astype(np.int64)
        if np.any((values < self.config.q.min) | (values > self.config.q.max)):
            return Status.BAD_VALUE
        if command in SWEEPS:
            return self.sweep_unit.execute(command, argument, values, reply)
        match command:
            case Command.IDENTIFY:
                parts = np.array(identity(self.config, self.digest)[argument], dtype=np.uint32)
                reply["identity"] = parts.view(np.int32)
                reply["relax"] = np.uint32(describe_relax(self.config)[argument]).view(np.int32)
            case Command.RESET:
                self.counters = dict.fromkeys(Counter, 0)
            case Command.COUNTER:
                count = self.counters[Counter(argument)]
                reply["count"] = np.array([count], dtype=np.int64).view(np.int32)
            case Command.READ_STATE:
                reply["r"] = self.states[place]
            case Command.WRITE_STATE:
                self.states[place] = values[:3]
            case Command.WRITE_OPERATOR:
                number, row = divmod(argument, packets.OPERATOR_ROWS)
                self.operators[number, row] = values
            case Command.OBSERVE:
                self._observe(self.states[place], reply)
            case Command.MATRIX:
                return self._matrix(Opcode(argument), values, reply)
        return Status.OK

    def _matrix(self, code: Opcode, values: IntArray, reply: npt.NDArray[np.void]) -> Status:
        u, x = values.reshape(2, 1, 4, 4, 2)
        result = fixed.execute(code, u, x, self.config.f, self.config.arithmetic)
        reply["weight"], reply["entropy"] = result.weight, result.entropy
        self._results = np.concatenate([result.values[0], result.y.reshape(-1)])
        self._saturated = bool(result.saturated[0])
        self.counters[Counter.SATURATIONS] += int(self._saturated)
        return Status.VANISHED if result.vanished[0] else Status.OK

    def _solve_spectra(self, count: int, body: Words) -> Status:
        """Execute SPECTRA: compute eigenvalues and entropy of the `count` matrices in `body`.

        An overflow is reported by a flag in that matrix's result. It does not increment the
        engine's counter SATURATIONS.
        """
        config, numbers = self.config, len(spectra.TRIANGLE)
        if body.size != count * spectra.count_integers(numbers, config):
            return Status.BAD_LENGTH
        results = solve_triangles(unpack_records(body.reshape(count, -1), numbers, config), config)
        self._results = pack_records(results, config).reshape(-1).astype(np.int64)
        self._saturated = bool(results[:, -1].any())
        return Status.OK

    def _run_records(self, command: Command, count: int, body: Words) -> Status:
        """Execute a command of the geometry unit on the `count` records in `body`."""
        config, numbers = self.config, command.spec.record_numbers
        if body.size != count * spectra.count_integers(numbers, config):
            return Status.BAD_LENGTH
        records = unpack_records(body.reshape(count, -1), numbers, config)
        status, results = self.geometry.execute(command, records)
        if len(results):
            self._results = pack_records(results, config).reshape(-1).astype(np.int64)
        return status

    def _run_relaxation(self, command: Command, count: int, body: Words) -> Status:
        """Execute a command of the unit for RELAX on the `count` records in `body`."""
        spec, link = command.spec, self.config.link
        if body.size != count * relax_records.count_integers(spec.packed_record, link):
            return Status.BAD_LENGTH
        records = relax_records.unpack(spec.packed_record, body.reshape(count, -1))
        status, results = self.relax.execute(command, records)
        if results:
            packed = relax_records.pack(spec.packed_result, results, link)
            self._results = packed.reshape(-1).astype(np.int64)
        return status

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
