"""The bench of 0.7.0 for a stream block, which `tmesh_sim.benches.driver` replaces."""

import logging
import os
from pathlib import Path
from typing import Any

import cocotb
import numpy as np
from cocotb.clock import Clock
from cocotb.queue import Queue
from cocotb.triggers import RisingEdge

from tmesh_sim.benches.axi_rules import (
    AxiChannel,
    reset_in_the_middle,
    valid_is_low_in_reset,
    valid_waits_for_ready,
)
from tmesh_sim.benches.driver import list_payload_ports


class StreamBench:
    """A cocotb test bench that feeds one block's input stream, and checks its output stream."""

    def __init__(self, dut: Any, sent: list[int], expected: list[int], seed: int) -> None:
        self.dut = dut
        self.inputs, self.outputs = (
            [getattr(dut, name) for name in list_payload_ports(dut, side)] for side in "sm"
        )
        self.sent = sent
        self.expected: Queue[int] = Queue()
        for payload in expected:
            self.expected.put_nowait(payload)
        self.rng = np.random.default_rng(seed)
        self.quiet = 0  # cycles to watch for a surplus reply
        self.log = logging.getLogger("bench")

    async def reset(self) -> None:
        """Start the clock and hold the reset for three cycles."""
        dut = self.dut
        dut.aresetn.value = 0
        dut.s_axis_tvalid.value = 0
        dut.m_axis_tready.value = 0
        cocotb.start_soon(Clock(dut.aclk, 10, unit="ns").start())
        for _ in range(3):
            await RisingEdge(dut.aclk)
        dut.aresetn.value = 1
        await RisingEdge(dut.aclk)

    async def drive(self, stall: float) -> None:
        """Send all test inputs to the block, with random gaps.

        Before each input, every cycle is left idle with probability `stall`.
        """
        dut = self.dut
        for payload in self.sent:
            while self.rng.random() < stall:
                await RisingEdge(dut.aclk)
            for port in self.inputs:
                payload, port.value = divmod(payload, 1 << len(port))
            dut.s_axis_tvalid.value = 1
            await RisingEdge(dut.aclk)
            while not int(dut.s_axis_tready.value):
                await RisingEdge(dut.aclk)
            dut.s_axis_tvalid.value = 0

    async def check(self, stall: float) -> None:
        """Receive and compare all expected replies, dropping TREADY with probability `stall`."""
        dut = self.dut
        number = cycles = 0
        while not self.expected.empty():
            ready = bool(self.rng.random() >= stall)
            dut.m_axis_tready.value = int(ready)
            await RisingEdge(dut.aclk)
            cycles += 1
            if ready and int(dut.m_axis_tvalid.value):
                wanted, got = self.expected.get_nowait(), 0
                for port in reversed(self.outputs):
                    got = got << len(port) | int(port.value)
                assert got == wanted, f"reply {number}: {got:x} instead of {wanted:x}"
                number += 1
        self.quiet = 200 + cycles // number

    async def nothing_left(self) -> None:
        """Assert that the block sends no surplus reply."""
        self.dut.m_axis_tready.value = 1
        for _ in range(self.quiet):
            await RisingEdge(self.dut.aclk)
            assert not int(self.dut.m_axis_tvalid.value), "a reply too many"


def _payloads(words: Any) -> list[int]:
    return [int.from_bytes(row.tobytes(), "little") for row in words]


@cocotb.test()
async def a_reset_obeys_axi(dut: Any) -> None:
    """Check AXI's rules under resets at random moments, while both sides stall."""
    with np.load(Path(os.environ["TMESH_VECTORS"])) as archive:
        sent = _payloads(archive["sent"])
    rng = np.random.default_rng(int(os.environ["TMESH_SEED"]))
    bench = StreamBench(dut, sent, [], int(os.environ["TMESH_SEED"]))
    answers = [AxiChannel("m_axis_tvalid", "m_axis_tready", list_payload_ports(dut, "m"))]
    cocotb.start_soon(valid_is_low_in_reset(dut, answers))
    cocotb.start_soon(valid_waits_for_ready(dut, answers))
    await bench.reset()

    async def send() -> None:
        while True:
            await bench.drive(0.2)

    async def receive() -> None:
        while True:
            dut.m_axis_tready.value = int(rng.random() < 0.3)
            await RisingEdge(dut.aclk)

    cocotb.start_soon(send())
    cocotb.start_soon(receive())
    await reset_in_the_middle(dut, rng, "m_axis_tvalid", times=20, patience=50_000)
