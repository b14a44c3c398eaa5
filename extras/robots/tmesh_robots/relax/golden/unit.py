"""An integer model of the engine's unit for RELAX, with its memories.

A sweep has the bits of `tmesh_robots.relax.golden.relax` in the hypotheses of its pass. Any content
of the memories is legal. A sweep skips a link whose two ends or two radios are equal, or lie beyond
its last body; that link's loss is 0. The first row follows the memory's last.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.isa import relax_records
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import Status
from tmesh.core.numeric import IntArray
from tmesh_robots.relax import commands as relax
from tmesh_robots.relax.commands import BIAS, COORDINATES, HEADING, HYPOTHESES, Framework, Table
from tmesh_robots.relax.golden import relax as golden

#: The fields of some records, by name.
Records = dict[str, IntArray]


class RelaxModel:
    """A model of the unit that executes `tmesh.core.isa.commands.RELAXATION`."""

    def __init__(self, config: CoreConfig) -> None:
        self._config = config
        #: The stored records, by the command that writes them.
        self.tables = {
            command: _allocate(command.spec.packed_record, size)
            for command, size in (
                (Command.WRITE_BODIES, config.relax_bodies),
                (Command.WRITE_BODY_LINKS, config.relax_links),
                (Command.WRITE_ROWS, config.relax_rows),
            )
        }
        self.coordinates, self.momenta = np.zeros((2, config.relax_slots, COORDINATES), np.int64)
        self.silenced = np.zeros(config.relax_slots, np.bool_)
        self.mixed_seed = 0

    def execute(self, command: Command, records: Records) -> tuple[Status, Records]:
        """Execute `command` on its unpacked `records`; return the status and any result records."""
        for name, limit in relax_records.list_limits(self._config).items():
            if name in records and records[name].max() >= limit:
                return Status.BAD_ADDRESS, {}
        addresses = next(iter(records.values()))
        if command == Command.WRITE_BODY_LINKS:
            self.mixed_seed = int(records["mixed_seed"][-1])
        if command in self.tables:
            for name, column in self.tables[command].items():
                column[addresses] = records[name]
            return Status.OK, {}
        if command == Command.WRITE_SLOTS:
            parts = [records[name] for name in relax_records.POSE]
            self.coordinates[addresses], self.momenta[addresses] = np.column_stack(parts), 0
            self.silenced[addresses] = records["silenced"]
            return Status.OK, {}
        if command == Command.READ_SLOTS:
            read = self.coordinates[addresses]
            parts = [read[:, :HEADING], read[:, HEADING], read[:, BIAS]]
            return Status.OK, dict(zip(relax_records.POSE, parts, strict=True))
        orders = [
            {name: int(column[n]) for name, column in records.items()}
            for n in range(len(addresses))
        ]
        results = [self._sweep(order, moves=command == Command.RELAX) for order in orders]
        return Status.OK, dict.fromkeys(command.spec.packed_result, np.concatenate(results))

    def _sweep(self, order: Mapping[str, int], *, moves: bool) -> IntArray:
        """Run one record: return the bitmask of saturated lanes if it `moves`, else all losses."""
        lanes = self._config.relax_lanes
        count, first = order["last_body"] + 1, order["hypothesis"] & -lanes
        used = slice(first, first + lanes)
        views: list[Any] = [
            np.moveaxis(memory[: count * lanes].reshape(count, lanes, *memory.shape[1:]), 1, -1)
            for memory in (self.coordinates, self.momenta, self.silenced)
        ]
        # The links to skip join two further bodies, which are silenced and at rest.
        coordinates, momenta, silenced = (
            np.tile(np.concatenate([view, np.zeros_like(view[[0, 0]])]), HYPOTHESES // lanes)
            for view in views
        )
        silenced[count:] = True
        links = self._read_links(order["last_link"] + 1)
        pairs = np.stack([links["ends"], links["radios"]])
        is_live = np.all((pairs.max(axis=2) < count) & (pairs[..., 0] != pairs[..., 1]), axis=0)
        links["ends"][~is_live] = links["radios"][~is_live] = count, count + 1
        owner = np.repeat(np.arange(len(links)), links["rows"])
        rows = self._read_rows(len(owner))
        stored = self.tables[Command.WRITE_BODIES]
        bodies = _to_table(stored, relax.BODY, np.arange(count + 2) % count)

        sweep = np.zeros(1, relax.SWEEP)[0]
        for name in relax.SWEEP_FIELDS:
            sweep[name] = order[name] if name in order else -order[f"minus_{name}"]
        errors = golden.draw_errors(links, rows, owner, self.mixed_seed) * order["noisy"]
        errors[self.tables[Command.WRITE_BODY_LINKS]["exempt"][owner] == 1] = 0
        coordinates, momenta, losses, saturated = golden.run_sweep(
            Framework(bodies, links, rows), coordinates, momenta, silenced, errors, sweep
        )
        if not moves:
            return np.ravel(losses[:, used] * is_live[:, None])
        views[0][:], views[1][:] = coordinates[:count, :, used], momenta[:count, :, used]
        return np.array([saturated[used] @ (1 << np.arange(lanes))])

    def _read_links(self, count: int) -> Table:
        stored = self.tables[Command.WRITE_BODY_LINKS]
        return _to_table({**stored, "rows": stored["last_row"] + 1}, relax.LINK, np.arange(count))

    def _read_rows(self, count: int) -> Table:
        stored = self.tables[Command.WRITE_ROWS]
        columns = {
            "a": np.pad(stored["a"], ((0, 0), (0, 1))),
            "b": np.column_stack([stored["b"], stored["rise"]]),
            "range": stored["measured"] & 0x7FFF,
            "normal": (stored["measured"][:, None] >> np.array([0, 8, 16])).astype(np.int8),
        }
        index = np.arange(count) % self._config.relax_rows
        return _to_table({**stored, **columns}, relax.ROW, index)


def _allocate(record: relax_records.Record, size: int) -> Records:
    return {
        name: np.zeros((size, field.count) if field.count > 1 else size, np.int64)
        for name, field in record.items()
    }


def _to_table(columns: Records, dtype: np.dtype[np.void], index: IntArray) -> Table:
    """Return the entries `index` of those `columns` that `dtype` names."""
    table = np.zeros(len(index), dtype)
    for name in columns.keys() & set(dtype.names or ()):
        table[name] = columns[name][index]
    return table
