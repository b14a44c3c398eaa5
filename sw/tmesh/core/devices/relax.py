"""The host's client for the engine's unit that executes RELAX."""

from collections.abc import Mapping

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.devices.requests import Batch, Send, Words, cut_evenly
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

#: A packet holds sweeps for about these cycles, or one sweep. The engine thus replies long before a
#: link's timeout, even on a simulated board.
CYCLES_PER_COMMAND = 1 << 16

#: The most cycles in which a sweep's pipelines fill and drain.
DRAIN_CYCLES = 200

#: The unit runs a packet only once it has all of it, so tables travel in packets of these records.
RECORDS_PER_COMMAND = BATCH // 4


class RelaxClient:
    """A client that runs RELAX on the engine, for checked operands.

    It remembers the bodies, links and rows that the unit holds, and sends only those that differ.
    `config` has the unit's lanes and capacities, as the engine reports them.
    """

    def __init__(self, send: Send, config: CoreConfig) -> None:
        self._send, self._config = send, config
        self._resident: dict[Command, Words] = {}

    def run_relax(
        self,
        framework: Framework,
        coordinates: IntArray,
        silenced: BoolArray,
        schedule: Table,
        noisy: bool,
    ) -> RelaxReply | None:
        """Run all passes in one exchange. Return None if `framework` exceeds the unit."""
        config, bodies, links = self._config, len(framework.bodies), len(framework.links)
        if (
            bodies > config.relax_bodies
            or links > config.relax_links
            or len(framework.rows) > config.relax_rows
        ):
            return None
        # The transfer may fail half-way, and the unit's tables are unknown then.
        tables, resident, self._resident = self._pack_tables(framework), self._resident, {}
        batches = [
            self._split(command, _drop_resident(records, resident.get(command, records[:0])))
            for command, records in tables.items()
        ]
        lanes = config.relax_lanes
        for first in range(0, HYPOTHESES, lanes):
            used = slice(first, first + lanes)
            order = {"hypothesis": first, "noisy": noisy}
            batches += [
                self._write_slots(coordinates[..., used], silenced[:, used]),
                *self._list_sweeps(framework, schedule, order, lanes),
                self._split(Command.READ_SLOTS, self._pack_slots(bodies * lanes)),
            ]
        results = self._exchange([batch for batch in batches if len(batch.records)])
        self._resident = tables

        def join_passes(numbers: IntArray, count: int) -> IntArray:
            passes = numbers.reshape(HYPOTHESES // lanes, count, lanes, -1)
            return passes.transpose(1, 3, 0, 2).reshape(count, -1, HYPOTHESES)

        masks = results[Command.RELAX].reshape(HYPOTHESES // lanes, -1, 1)
        return RelaxReply(
            coordinates=join_passes(results[Command.READ_SLOTS], bodies),
            losses=join_passes(results[Command.READ_LOSSES], links)[:, 0],
            saturated=np.any(masks >> np.arange(lanes) & 1, axis=1).ravel(),
        )

    def _pack_tables(self, framework: Framework) -> dict[Command, Words]:
        bodies, links, rows = framework.bodies, framework.links, framework.rows
        normals = (rows["normal"] & 0xFF) @ np.array([1, 1 << 8, 1 << 16])
        is_planar = np.repeat(links["planar"], links["rows"])
        return {
            Command.WRITE_BODIES: self._pack(
                Command.WRITE_BODIES, bodies, body=np.arange(len(bodies))
            ),
            Command.WRITE_BODY_LINKS: self._pack(
                Command.WRITE_BODY_LINKS,
                links,
                link=np.arange(len(links)),
                last_row=links["rows"] - 1,
            ),
            Command.WRITE_ROWS: self._pack(
                Command.WRITE_ROWS,
                rows,
                row=np.arange(len(rows)),
                a=rows["a"][:, :2],
                b=rows["b"][:, :2],
                rise=rows["b"][:, 2] - rows["a"][:, 2],
                measured=np.where(is_planar, normals, rows["range"]),
            ),
        }

    def _write_slots(self, coordinates: IntArray, silenced: BoolArray) -> Batch:
        slots = coordinates.transpose(0, 2, 1).reshape(silenced.size, -1)
        fields = {
            "slot": np.arange(len(slots)),
            "place": slots[:, :HEADING],
            "heading": slots[:, HEADING],
            "bias": slots[:, BIAS],
            "silenced": silenced.ravel(),
        }
        records = relax_records.pack(relax_records.START, fields, self._config.link)
        return self._split(Command.WRITE_SLOTS, records)

    def _pack_slots(self, count: int) -> Words:
        return relax_records.pack(relax_records.SLOT, {"slot": np.arange(count)}, self._config.link)

    def _list_sweeps(
        self, framework: Framework, schedule: Table, order: Mapping[str, int], lanes: int
    ) -> list[Batch]:
        """Return the sweeps of one pass. The losses are read before the last one moves anything."""
        links = len(framework.links)
        sweeps = self._pack(
            Command.RELAX,
            schedule,
            **order,
            last_link=links - 1,
            last_body=len(framework.bodies) - 1,
            minus_damping=-np.maximum(schedule["damping"], -2047),
            minus_flattening=-np.maximum(schedule["flattening"], -2047),
        )
        size = max(CYCLES_PER_COMMAND // estimate_cycles(framework, lanes), 1)
        losses = self._split(Command.READ_LOSSES, sweeps[-1:])
        return [
            self._split(Command.RELAX, sweeps[:-1], size),
            losses._replace(result_cuts=[0, links * lanes]),
            self._split(Command.RELAX, sweeps[-1:]),
        ]

    def _pack(self, command: Command, table: Table, **fields: npt.ArrayLike) -> Words:
        """Pack the records of `command`; `table` supplies the columns that `fields` lacks."""
        columns = {name: table[name] for name in table.dtype.names or ()}
        return relax_records.pack(command.spec.packed_record, columns | fields, self._config.link)

    def _split(self, command: Command, records: Words, size: int = RECORDS_PER_COMMAND) -> Batch:
        """Return a batch with packets of `size` records, and a result for each."""
        cuts = cut_evenly(len(records), size)
        result_size = relax_records.count_integers(command.spec.packed_result, self._config.link)
        return Batch(command, records, cuts, cuts, result_size)

    def _exchange(self, batches: list[Batch]) -> dict[Command, IntArray]:
        """Send all `batches` at once. Return each command's results, a row for each record."""
        packed: dict[Command, list[Words]] = {}
        for batch, (_, results) in zip(batches, self._send(batches), strict=True):
            if batch.result_size:
                packed.setdefault(batch.command, []).append(results)
        unpacked = {
            command: relax_records.unpack(command.spec.packed_result, np.concatenate(parts))
            for command, parts in packed.items()
        }
        return {command: np.column_stack([*each.values()]) for command, each in unpacked.items()}


def estimate_cycles(framework: Framework, lanes: int) -> int:
    """Return an upper bound of the cycles of one sweep, in a pass of `lanes` hypotheses."""
    links = np.maximum(framework.links["rows"], relax_records.PUSH_CYCLES)
    return int(links.sum()) + len(framework.bodies) * max(lanes, 2 * COORDINATES) + DRAIN_CYCLES


def _drop_resident(records: Words, resident: Words) -> Words:
    """Return those `records` that differ from the `resident` one at the same address."""
    count, is_new = min(len(records), len(resident)), np.ones(len(records), np.bool_)
    is_new[:count] = np.any(records[:count] != resident[:count], axis=1)
    return records[is_new]
