"""Where the cycles of a fusion's calls of RELAX go, on a simulated board for trails."""

import contextlib
import dataclasses
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any
from unittest import mock

from tmesh.core.config import CoreConfig
from tmesh.core.devices import Device
from tmesh.core.isa.relax import HYPOTHESES, Framework, RelaxReply, Table
from tmesh.core.numeric import BoolArray, IntArray
from tmesh_sim.engine_cycles import LOSSES, SWEEPS, CountingDevice


@dataclasses.dataclass(frozen=True)
class Call:
    """A call of `run_relax`, with its processor time, and its cycles at the clock of RELAX."""

    framework: Framework
    schedule: Table
    hypotheses: tuple[IntArray, BoolArray]  #: coordinates, and the silenced bodies
    options: dict[str, Any]
    seconds: float
    cycles: int

    @property
    def steps(self) -> int:
        """The rows of all sweeps and hypotheses."""
        return HYPOTHESES * len(self.schedule) * len(self.framework.rows)

    def repeat(self, device: Device, sweeps: int) -> None:
        """Make the call again on `device`, with only its first `sweeps`."""
        device.run_relax(self.framework, *self.hypotheses, self.schedule[:sweeps], **self.options)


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
        calls.append(Call(operands[0], operands[3], operands[1:3], options, *spent))
        return reply

    with mock.patch.object(device, "run_relax", run_timed):
        yield calls


def split_cycles(config: CoreConfig, calls: Sequence[Call]) -> list[Counter[str]]:
    """Return each call's cycles by cause, without its transfers."""
    shares = []
    for call in calls:
        call.repeat(engine := CountingDevice(config), len(call.schedule))
        shares.append(Counter({cause: engine.shares[cause] for cause in (*SWEEPS, LOSSES)}))
    return shares
