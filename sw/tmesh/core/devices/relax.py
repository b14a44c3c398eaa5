"""The host's client for the engine's unit that executes RELAX."""

import functools

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.devices.requests import Script, Send, Words
from tmesh.core.golden.relax import mix_seed
from tmesh.core.isa import relax_records
from tmesh.core.isa.commands import Command
from tmesh.core.isa.relax import (
    BIAS,
    COORDINATES,
    HEADING,
    HYPOTHESES,
    Framework,
    RelaxReply,
    Table,
)
from tmesh.core.isa.spectra import BATCH
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tuned.relax_records import pack, unpack

#: A packet holds sweeps for about these cycles, or one sweep. The engine thus replies long before a
#: link's timeout, even on a simulated board.
CYCLES_PER_COMMAND = 1 << 16

#: The most cycles in which a sweep's pipelines fill and drain.
DRAIN_CYCLES = 200

#: The unit runs a packet only once it has all of it, so tables travel in packets of these records.
RECORDS_PER_COMMAND = BATCH // 4

_TABLES = Command.WRITE_BODIES, Command.WRITE_BODY_LINKS, Command.WRITE_ROWS

#: A command, its records, and the integers of their results.
_Packet = tuple[Command, Words, int]


class RelaxClient:
    """A client that runs RELAX on the engine, for checked operands.

    It remembers the bodies, links and rows that the unit holds, and sends only those that differ.
    `config` has the unit's lanes and capacities, as the engine reports them. `has_seed` is false
    for an older unit, which ignores the seed and exempts no link.

    Each pass needs the whole schedule again, which takes a serial line longer than the lanes. So if
    that saves words, the unit gets copies of the framework, and a lane has a hypothesis in each.
    """

    def __init__(self, send: Send, config: CoreConfig, has_seed: bool) -> None:
        self._send, self._config, self.has_seed = send, config, has_seed
        self._resident: dict[Command, Words] = {}
        # The bytes of the last framework, and its records. A search has several calls for one.
        self._packed: tuple[list[bytes | int], dict[Command, Words]] = [], {}
        self._result_sizes = {
            command: relax_records.count_integers(command.spec.packed_result, config.link)
            for command in (Command.RELAX, Command.READ_LOSSES, Command.READ_SLOTS)
        }

    def can_draw_errors(self, noisy: BoolArray, seed: int) -> bool:
        """Tell whether the unit can give the errors of `seed` to exactly the `noisy` links."""
        return bool(self.has_seed or not noisy.any() or (noisy.all() and seed == 0))

    def run_relax(
        self,
        framework: Framework,
        coordinates: IntArray,
        silenced: BoolArray,
        schedule: Table,
        noisy: BoolArray,
        seed: int,
        judged: int,
        bodies: IntArray,
    ) -> RelaxReply | None:
        """Run all passes in one exchange. Return None if `framework` exceeds the unit."""
        if not (room := count_room(self._config, framework)):
            return None
        is_noisy = bool(noisy.any())
        exempt = ~noisy & is_noisy
        contents = [seed, *(table.tobytes() for table in (*vars(framework).values(), exempt))]
        if contents != self._packed[0]:
            self._packed = contents, self._pack_tables(framework, exempt, seed)
        tables = self._packed[1]
        # The random errors depend on a row's address, so a copy would get others.
        copies = 1 if is_noisy else self._choose_copies(tables, len(schedule), room)
        operands = coordinates, silenced, schedule, is_noisy, judged, bodies
        if copies > 1:
            copied = _copy_framework(framework, copies)
            reply = self._run_passes(copied, self._pack_tables(copied), *operands)
            if not reply.saturated.any():  # a lane does not tell which copy overflowed
                return reply
        return self._run_passes(framework, tables, *operands)

    def _choose_copies(self, tables: dict[Command, Words], sweeps: int, room: int) -> int:
        """Return the number of copies of `tables` with which a call sends the fewest words."""
        passes, size = HYPOTHESES // self._config.relax_lanes, sum(t.size for t in tables.values())
        schedules = (
            passes * sweeps * relax_records.count_integers(relax_records.SWEEP, self._config.link)
        )
        rows, held = tables[Command.WRITE_ROWS], 0
        if (resident := self._resident.get(Command.WRITE_ROWS)) is not None:
            held = len(resident) // len(rows) * np.array_equal(resident[: len(rows)], rows)
        choices = [1 << n for n in range(min(room, passes).bit_length())]
        return min(choices, key=lambda copies: max(copies - held, 0) * size + schedules // copies)

    def _run_passes(
        self,
        framework: Framework,
        tables: dict[Command, Words],
        coordinates: IntArray,
        silenced: BoolArray,
        schedule: Table,
        noisy: bool,
        judged: int,
        bodies: IntArray,
    ) -> RelaxReply:
        """Run `framework`, which has the packed `tables`, and may consist of several copies."""
        lanes, copies = self._config.relax_lanes, len(framework.bodies) // len(silenced)
        firsts, slots = range(0, HYPOTHESES, lanes * copies), lanes * len(framework.bodies)
        # The transfer may fail half-way, and the unit's tables are unknown then.
        resident, self._resident, packets = self._resident, {}, list[_Packet]()
        for command, records in tables.items():
            packets += self._split(command, _drop_resident(records, resident.get(command)))
        starts = self._pack_starts(coordinates, silenced, slots).reshape(len(firsts), slots, -1)
        schedules = self._pack_sweeps(framework, schedule, firsts, noisy)
        wanted = np.arange(slots).reshape(copies, -1, lanes)[:, bodies].ravel()
        reads = self._split(
            Command.READ_SLOTS, self._pack(Command.READ_SLOTS, len(wanted), slot=wanted)
        )
        size = max(CYCLES_PER_COMMAND // estimate_cycles(framework, lanes), 1)
        losses = len(framework.links) * lanes * self._result_sizes[Command.READ_LOSSES]
        for first, start, sweeps in zip(firsts, starts, schedules, strict=True):
            packets += self._split(Command.WRITE_SLOTS, start)
            if first < judged:  # the losses are read before the last sweep moves anything
                packets += self._split(Command.RELAX, sweeps[:-1], size)
                packets.append((Command.READ_LOSSES, sweeps[-1:], losses))
                sweeps = sweeps[-1:]
            packets += self._split(Command.RELAX, sweeps, size) + reads
        results = self._exchange(packets)
        self._resident = tables

        def join_passes(numbers: IntArray, count: int) -> IntArray:
            """Turn rows by pass, copy, body or link, and lane into (count, fields, hypotheses)."""
            fields = numbers.shape[1]
            passes = numbers.reshape(-1, count, lanes, fields)
            return passes.transpose(1, 3, 0, 2).reshape(count, fields, len(passes) * lanes)

        masks = np.bitwise_or.reduce(results[Command.RELAX].reshape(len(firsts), -1), axis=1)
        links = len(framework.links) // copies
        return RelaxReply(
            coordinates=join_passes(results[Command.READ_SLOTS], len(bodies)),
            losses=join_passes(results[Command.READ_LOSSES], links)[:, 0, :judged],
            saturated=(masks.repeat(copies)[:, None] >> np.arange(lanes) & 1 != 0).ravel(),
        )

    def _pack_tables(
        self, framework: Framework, exempt: BoolArray | bool = False, seed: int = 0
    ) -> dict[Command, Words]:
        bodies, links, rows = framework.bodies, framework.links, framework.rows
        measured = rows["range"]
        if links["planar"].any():
            x, y, z = rows["normal"].T & 0xFF
            measured = np.where(
                links["planar"].repeat(links["rows"]), x | y << 8 | z << 16, measured
            )
        a, b = rows["a"], rows["b"]
        fields: list[dict[str, npt.ArrayLike]] = [
            {"body": np.arange(len(bodies))},
            {
                "link": np.arange(len(links)),
                "last_row": links["rows"] - 1,
                "exempt": exempt,
                "mixed_seed": mix_seed(seed),
            },
            {
                "row": np.arange(len(rows)),
                "a": a[:, :2],
                "b": b[:, :2],
                "rise": b[:, 2] - a[:, 2],
                "measured": measured,
            },
        ]
        return {
            command: self._pack(command, len(table), **_list_columns(table) | more)
            for command, table, more in zip(_TABLES, (bodies, links, rows), fields, strict=True)
        }

    def _pack_starts(self, coordinates: IntArray, silenced: BoolArray, slots: int) -> Words:
        """Pack the records of WRITE_SLOTS for all passes, each of which has so many `slots`."""
        shape = len(silenced), -1, HYPOTHESES // self._config.relax_lanes, self._config.relax_lanes
        poses = coordinates.reshape(shape).transpose(1, 2, 0, 3).reshape(COORDINATES, -1)
        return self._pack(
            Command.WRITE_SLOTS,
            silenced.size,
            slot=np.tile(np.arange(slots), silenced.size // slots),
            place=poses[:HEADING].T,
            heading=poses[HEADING],
            bias=poses[BIAS],
            silenced=silenced.reshape(shape).transpose(1, 2, 0, 3).ravel(),
        )

    def _pack_sweeps(
        self, framework: Framework, schedule: Table, firsts: range, noisy: bool
    ) -> Words:
        """Pack the sweeps (passes, sweeps, integers) of the passes that start at `firsts`."""
        sweeps = np.tile(schedule.view(np.int32), len(firsts)).view(schedule.dtype)
        records = self._pack(
            Command.RELAX,
            len(sweeps),
            **_list_columns(sweeps),
            hypothesis=np.repeat(firsts, len(schedule)),
            noisy=noisy,
            last_link=len(framework.links) - 1,
            last_body=len(framework.bodies) - 1,
            minus_damping=-np.maximum(sweeps["damping"], -2047),
            minus_flattening=-np.maximum(sweeps["flattening"], -2047),
        )
        return records.reshape(len(firsts), len(schedule), -1)

    def _pack(self, command: Command, count: int, **fields: npt.ArrayLike) -> Words:
        return pack(command.spec.packed_record, fields, count, self._config.link)

    def _split(
        self, command: Command, records: Words, size: int = RECORDS_PER_COMMAND
    ) -> list[_Packet]:
        """Return packets of `size` records. Each record has a result if its command has any."""
        parts = [records[start : start + size] for start in range(0, len(records), size)]
        return [(command, part, len(part) * self._result_sizes.get(command, 0)) for part in parts]

    def _exchange(self, packets: list[_Packet]) -> dict[Command, IntArray]:
        """Send all `packets` at once. Return each command's results, a row for each record."""
        [(_, integers)] = self._send([Script(packets)])
        commands, _, counts = zip(*packets, strict=True)
        owners = np.array(commands, np.uint8).repeat(counts)
        return {
            command: unpack(
                command.spec.packed_result, integers[owners == command.value].reshape(-1, size)
            )
            for command, size in self._result_sizes.items()
        }


def count_room(config: CoreConfig, framework: Framework) -> int:
    """Count how often `framework` fits the unit of `config`."""
    return min(
        config.relax_bodies // len(framework.bodies),
        config.relax_links // len(framework.links),
        config.relax_rows // len(framework.rows),
    )


def estimate_cycles(framework: Framework, lanes: int) -> int:
    """Return an upper bound of the cycles of one sweep, in a pass of `lanes` hypotheses."""
    links = np.maximum(framework.links["rows"], relax_records.PUSH_CYCLES)
    return int(links.sum()) + len(framework.bodies) * max(lanes, 2 * COORDINATES) + DRAIN_CYCLES


def _list_columns(table: Table) -> dict[str, npt.ArrayLike]:
    return {name: table[name] for name in table.dtype.names or ()}


def _copy_framework(framework: Framework, copies: int) -> Framework:
    """Return a framework that consists of unconnected `copies` of the given one."""
    bodies, links, rows = (np.tile(table, copies) for table in vars(framework).values())
    for name in ("ends", "radios"):
        links[name] += (
            len(framework.bodies) * np.arange(copies).repeat(len(framework.links))[:, None]
        )
    return Framework(bodies, links, rows)


def _drop_resident(records: Words, resident: Words | None) -> Words:
    """Return those `records` that differ from the `resident` one at the same address."""
    if resident is None:
        return records
    if resident is records:
        return records[:0]
    count, is_new = min(len(records), len(resident)), np.ones(len(records), np.bool_)
    is_new[:count] = functools.reduce(np.logical_or, (records[:count] != resident[:count]).T)
    return records.compress(is_new, axis=0)
