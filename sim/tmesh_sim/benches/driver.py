"""The driver and the scoreboard that the cocotb benches of AXI4-Stream blocks share.

A *beat* is one integer with TDATA in its lowest bits, then TUSER and TLAST. The environment
variable ``TMESH_SEED`` seeds the stalls.
"""

import itertools
import json
import os
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import cocotb
import numpy as np
from cocotb.clock import Clock
from cocotb.triggers import ClockCycles, RisingEdge, Timer, with_timeout

from tmesh_hw.export.packets import Number
from tmesh_sim.benches.axi_rules import AxiChannel, valid_is_low_in_reset, valid_waits_for_ready

#: The probabilities that the sender and the receiver pause in a cycle.
STALLS = (0.0, 0.0), (0.5, 0.0), (0.0, 0.5), (0.4, 0.4)

#: The cycles after which a reply counts as missing.
PATIENCE = 200_000


def list_payload_ports(dut: Any, side: str) -> tuple[str, ...]:
    """Name the ports that hold a stream's payload, lowest bits first; `side` is "s" or "m"."""
    return _name_payload(dut, f"{side}_axis")


def _name_payload(dut: Any, prefix: str) -> tuple[str, ...]:
    names = (f"{prefix}_t{name}" for name in ("data", "user", "last"))
    return tuple(name for name in names if hasattr(dut, name))


def load_vectors() -> tuple[list[int], list[int], list[Number]]:
    """Read the file ``TMESH_VECTORS``: the beats to send, those to expect, and their fields."""
    with np.load(Path(os.environ["TMESH_VECTORS"])) as archive:
        sent, expected = (
            [int.from_bytes(row.tobytes(), "little") for row in archive[name]]
            for name in ("sent", "expected")
        )
        return sent, expected, [Number(*field) for field in json.loads(str(archive["fields"]))]


def describe_difference(got: int, wanted: int, fields: Sequence[Number]) -> str:
    """Name the first of `fields` in which two beats differ: "y[0,2].im is 4711, not 4712"."""
    for field in fields:
        if field.read(got) != field.read(wanted):
            return f"{field.name.replace('][', ',')} is {field.read(got)}, not {field.read(wanted)}"
    return f"the padding of {got:x} is not zero"


class StreamDriver:
    """Clocks a block, feeds its input stream, and compares its output stream.

    `fields` name the parts of an output beat. `waits` counts the cycles in which each side stalled.
    """

    def __init__(self, dut: Any, fields: Sequence[Number]) -> None:
        self.dut, self._fields, self.waits = dut, fields, Counter[str]()
        self.rng = np.random.default_rng(int(os.environ["TMESH_SEED"]))
        self._outputs = [getattr(dut, name) for name in list_payload_ports(dut, "m")]
        dut.aresetn.value = dut.s_axis_tvalid.value = dut.m_axis_tready.value = 0
        Clock(dut.aclk, 10, unit="ns").start()

    async def reset(self, cycles: int = 1) -> None:
        """Reset the block, whatever it is doing."""
        self.dut.aresetn.value = self.dut.s_axis_tvalid.value = self.dut.m_axis_tready.value = 0
        await ClockCycles(self.dut.aclk, cycles)
        self.dut.aresetn.value = 1
        await RisingEdge(self.dut.aclk)

    async def send(self, beats: Sequence[int], stall: float = 0, prefix: str = "s_axis") -> None:
        """Send `beats`. Before each, every cycle stays idle with the probability `stall`."""
        dut, edge = self.dut, RisingEdge(self.dut.aclk)
        valid, ready = (getattr(dut, f"{prefix}_t{name}") for name in ("valid", "ready"))
        ports = [getattr(dut, name) for name in _name_payload(dut, prefix)]
        for beat in beats:
            while self.rng.random() < stall:
                await edge
            for port in ports:
                beat, port.value = divmod(beat, 1 << len(port))
            valid.value = 1
            await edge
            while not ready.value:
                self.waits["waited"] += 1
                await edge
            valid.value = 0

    async def receive(self, expected: Sequence[int], stall: float = 0) -> list[int]:
        """Compare the next beats with `expected`, and return the cycle in which each came."""
        dut, edge, cycles = self.dut, RisingEdge(self.dut.aclk), [0]
        for number, wanted in enumerate(expected):
            was_offered = False
            for waited in itertools.count(1):
                assert waited < PATIENCE, f"reply {number} is missing"
                dut.m_axis_tready.value = is_ready = bool(self.rng.random() >= stall)
                await edge
                if not dut.m_axis_tvalid.value:
                    assert not was_offered, "m_axis_tvalid fell before m_axis_tready rose"
                    continue
                self._compare_beat(number, wanted)
                if is_ready:
                    break
                was_offered = True
                self.waits["blocked"] += 1
            cycles.append(cycles[-1] + waited)
        dut.m_axis_tready.value = 0
        return cycles[1:]

    def _compare_beat(self, number: int, wanted: int) -> None:
        got = 0
        for port in reversed(self._outputs):
            got = got << len(port) | int(port.value)
        assert got == wanted, f"reply {number}: {describe_difference(got, wanted, self._fields)}"

    async def exchange(
        self,
        sent: Sequence[int],
        expected: Sequence[int],
        stalls: tuple[float, float] = (0, 0),
        blocked: int = 0,
    ) -> list[int]:
        """`send` and `receive` at once, and assert that no further beat follows.

        The receiver starts `blocked` cycles late, so that the queues fill.
        """
        sending = cocotb.start_soon(self.send(sent, stalls[0]))
        await ClockCycles(self.dut.aclk, blocked)
        cycles = await self.receive(expected, stalls[1])
        await with_timeout(sending, 10 * PATIENCE, "ns")
        await ClockCycles(self.dut.aclk, 200 + cycles[-1] // len(cycles))
        assert not self.dut.m_axis_tvalid.value, "a reply too many"
        return cycles

    async def interrupt(self, sent: Sequence[int], expected: Sequence[int], times: int) -> None:
        """Start an exchange several `times`, and reset the block amid it. AXI's rules must hold.

        In turn, a reset comes between two edges while the receiver stalls at random, or soon after
        the first beat has been compared.
        """
        dut = self.dut
        channel = AxiChannel("m_axis_tvalid", "m_axis_tready", list_payload_ports(dut, "m"))
        rules = valid_is_low_in_reset, valid_waits_for_ready
        monitors = [cocotb.start_soon(rule(dut, [channel])) for rule in rules]
        for n in range(times):
            sending = cocotb.start_soon(self.send(sent, 0.2))
            if n % 2:
                await self.receive(expected[:1], 0.5)
                await ClockCycles(dut.aclk, int(self.rng.integers(4)))
            else:
                await with_timeout(RisingEdge(dut.m_axis_tvalid), 10 * PATIENCE, "ns")
                for is_ready in self.rng.random(3 if n else 100) < 0.3:
                    await RisingEdge(dut.aclk)
                    dut.m_axis_tready.value = bool(is_ready)
                await Timer(2, "ns")
            sending.cancel()
            await self.reset(int(self.rng.choice((1, 1, 2, 5))))
        for monitor in monitors:
            monitor.cancel()
