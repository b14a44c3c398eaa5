"""Where the cycles of a fusion's calls of RELAX go, on a simulated board for trails."""

import contextlib
import dataclasses
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any
from unittest import mock

import numpy as np

from tmesh.core.devices import Device
from tmesh.core.isa.relax import COORDINATES, HYPOTHESES, Framework, RelaxReply, Table
from tmesh.core.isa.relax_records import MIN_LINK_CYCLES, PUSH_CYCLES

ROWS, SHORT, BODIES, DRAIN = "rows", "short links", "bodies' update", "fill and drain"
LOSSES, TRANSFERS = "reading losses", "transfers"

#: The shares that make up the sweeps, which need neither link nor host.
SWEEPS = ROWS, SHORT, BODIES, DRAIN

#: A probe's sweeps last at least these cycles, in which the link fills its queues again.
_PROBE_CYCLES = 30_000


@dataclasses.dataclass(frozen=True)
class Call:
    """A call of `run_relax`, with its processor time, and its cycles at the clock of RELAX."""

    framework: Framework
    schedule: Table
    judged: int
    seconds: float
    cycles: int

    @property
    def steps(self) -> int:
        """The rows of all sweeps and hypotheses."""
        return HYPOTHESES * len(self.schedule) * len(self.framework.rows)


@contextlib.contextmanager
def list_calls(device: Device) -> Iterator[list[Call]]:
    """List the calls of RELAX that `device` gets in a ``with`` block.

    The cycles are those of the engine's counter, from a call's first word to its last reply.
    """
    calls, run_relax = list[Call](), device.run_relax

    def run_timed(*operands: Any, **options: Any) -> RelaxReply:
        before, start = device.cycles or 0, time.thread_time()
        reply = run_relax(*operands, **options)
        spent = time.thread_time() - start, (device.cycles or 0) - before
        calls.append(Call(operands[0], operands[3], reply.losses.shape[1], *spent))
        return reply

    with mock.patch.object(device, "run_relax", run_timed):
        yield calls


def split_cycles(board: Device, calls: Sequence[Call]) -> list[Counter[str]]:
    """Return each call's cycles by cause, without its transfers.

    Short calls on an Ethernet `board` measure what a further sweep adds, and what the losses add.
    The timing of `tmesh_hw.relax` divides a sweep; what it does not explain is fill and drain.
    """
    lanes, shares = board.config.relax_lanes, []
    passes, probed = HYPOTHESES // lanes, dict[tuple[Framework, int, int], int]()

    def probe(call: Call, sweeps: int, judged: int) -> int:
        framework, bodies = call.framework, len(call.framework.bodies)
        if (key := (framework, sweeps, judged)) not in probed:
            slots = np.zeros((bodies, COORDINATES, HYPOTHESES), np.int64)
            operands = framework, slots, slots[:, 0] != 0, call.schedule[:1].repeat(sweeps)
            with list_calls(board) as timed:  # with noise, the client makes no copies
                board.run_relax(*operands, noisy=True, judged=judged, bodies=np.arange(1))
            probed[key] = timed[0].cycles
        return probed[key]

    for call in calls:
        rows, bodies = len(call.framework.rows), lanes * len(call.framework.bodies)
        links, count = count_link_cycles(call.framework.links), _PROBE_CYCLES // rows + 1
        probe(call, 1, 0)  # loads the tables
        short, long, judging = (
            probe(call, *each) for each in [(count, 0), (2 * count, 0), (count, call.judged)]
        )
        sweep = round((long - short) / (count * passes))
        each = {ROWS: rows, SHORT: links - rows, BODIES: bodies, DRAIN: sweep - links - bodies}
        share = Counter({cause: passes * len(call.schedule) * n for cause, n in each.items()})
        share[LOSSES] = judging - short
        shares.append(share)
    return shares


def count_link_cycles(links: Table) -> int:
    """Count the cycles of all `links` in a sweep. One that clashes with the last takes longer."""
    before = np.roll(links, 1)
    clashes = (links["ends"][:, :, None] == before["ends"][:, None]).any(axis=(1, 2))
    clashes |= (links["radios"] == before["radios"][:, ::-1]).any(axis=1)
    return int(np.maximum(links["rows"], np.where(clashes, PUSH_CYCLES, MIN_LINK_CYCLES)).sum())
