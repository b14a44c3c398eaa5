"""The host's client for the engine's geometry unit, which executes the commands of arithmetic 3."""

import itertools
from collections.abc import Sequence

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices.requests import Request, Send
from tmesh.core.devices.sweeps import LINKS_PER_COMMAND
from tmesh.core.golden.align import AlignReply
from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.isa.commands import Command
from tmesh.core.isa.spectra import BATCH, count_integers
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tuned.records import pack_records, unpack_records

#: A command, and the records (m, numbers) of one packet.
Batch = tuple[Command, IntArray]


class GeometryClient:
    """A client that runs Pauli sweeps, ALIGN and COMPOSE on the engine, for checked operands.

    It remembers which links the unit holds, to avoid sending them again. `agents` and `links` are
    the unit's capacities, as the engine reports them.
    """

    def __init__(self, send: Send, config: CoreConfig, agents: int, links: int) -> None:
        self._send, self._config = send, config
        self._max_agents, self._max_links = agents, links
        self._resident = np.zeros((0, 7), dtype=np.int64)

    def run_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> IntArray | None:
        """Return the new `axes`, or None if the mesh exceeds the unit or a number overflowed."""
        count, agents = len(links.pairs), np.arange(len(axes))[:, None]
        if not (0 < count <= self._max_links and len(axes) <= self._max_agents):
            return None
        # The transfer may fail half-way, and the links of the unit are unknown then.
        resident, self._resident = self._resident[:count], self._resident[:0]
        rows = np.column_stack([np.arange(count), links.pairs, links.rotations])
        is_new = np.ones(count, dtype=np.bool_)
        is_new[: len(resident)] = np.any(rows[: len(resident)] != resident, axis=1)
        sweeps = np.insert(couplings, 0, count - 1, axis=1)
        results = self._exchange(
            [
                *_split(Command.WRITE_LINKS, rows[is_new]),
                *_split(Command.WRITE_AXES, np.hstack([agents, axes.reshape(len(axes), -1)])),
                *_split(Command.PAULI_SWEEP, sweeps, min(BATCH, -(-LINKS_PER_COMMAND // count))),
                *_split(Command.READ_AXES, agents),
            ]
        )
        self._resident = rows
        if np.any(results.get(Command.PAULI_SWEEP, 0)):
            return None
        return results[Command.READ_AXES].reshape(axes.shape)

    def run_compose(self, a: IntArray, b: IntArray) -> tuple[IntArray, BoolArray]:
        """Return the products of m ≥ 1 pairs of quaternions, and a mask of the clipped ones."""
        results = self._exchange(_split(Command.COMPOSE, np.hstack([a, b])))[Command.COMPOSE]
        return results[:, :4], results[:, 4] != 0

    def run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        """Register one or more sets of pairs of points, in packets of whole sets."""
        records = np.column_stack([a, b, weights])
        records[starts[1:] - 1, -1] ^= -1
        cuts = [0]
        while cuts[-1] < len(records):
            cuts.append(int(starts[np.searchsorted(starts, cuts[-1] + BATCH, "right") - 1]))
        batches = [(Command.ALIGN, records[start:end]) for start, end in itertools.pairwise(cuts)]
        results = self._exchange(batches)[Command.ALIGN]
        rotation, values, centroid_a, centroid_b = np.split(results, [4, 8, 11], axis=1)
        saturated = np.count_nonzero(rotation, axis=1) == 0
        return AlignReply(rotation, centroid_a, centroid_b, values, saturated)

    def _exchange(self, batches: Sequence[Batch]) -> dict[Command, IntArray]:
        """Send all `batches` at once, and return the joined result records of each command."""
        config, requests = self._config, []
        for command, records in batches:
            answers = np.sum(records[:, -1] < 0) if command == Command.ALIGN else len(records)
            size = int(answers) * count_integers(command.spec.result_numbers, config)
            body = pack_records(records, config).reshape(1, -1)
            requests.append(Request(command, np.array([len(records) - 1]), body, results=size))
        results: dict[Command, list[IntArray]] = {}
        for (command, _), (_, words) in zip(batches, self._send(requests), strict=True):
            if numbers := command.spec.result_numbers:
                packed = words.reshape(-1, count_integers(numbers, config))
                results.setdefault(command, []).append(unpack_records(packed, numbers, config))
        return {command: np.concatenate(parts) for command, parts in results.items()}


def _split(command: Command, records: IntArray, size: int = BATCH) -> list[Batch]:
    return [(command, records[start : start + size]) for start in range(0, len(records), size)]
