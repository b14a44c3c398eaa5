"""What the benches of the blocks share: conversions for their formulas, and the checks."""

import os
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh_hw import catalogue
from tmesh_hw.export import Packets
from tmesh_sim.benches.driver import STALLS, StreamDriver
from tmesh_sim.benches.scores import record_vectors
from tmesh_sim.vectors import build


def to_complex(parts: IntArray) -> ComplexArray:
    """Join the real and imaginary `parts` (..., 2). Float64 holds all sums of products exactly."""
    return np.asarray(parts @ np.array([1, 1j]))


def round_parts(x: ComplexArray | FloatArray) -> IntArray:
    """Return the parts (..., 2) of `x` as integers, with halves rounded to even."""
    return np.asarray(np.rint(split_parts(x)), dtype=np.int64)


def clip_parts(parts: IntArray, f: int, slack: int) -> tuple[IntArray, BoolArray]:
    """Clip `parts` (n, ...) to f + 2 bits, and flag the rows that this moves beyond `slack`."""
    kept = parts.clip(-2 << f, (2 << f) - 1)
    return kept, abs(parts - kept).reshape(len(parts), -1).max(axis=1) > slack


def split_parts(x: ComplexArray | FloatArray) -> FloatArray:
    """Return the real and imaginary parts (..., 2) of `x`."""
    return np.stack([x.real, x.imag], axis=-1)


class BlockChecker:
    """Checks the export of a `block` for a `vendor`. `rng` is for the stimulus.

    ``TMESH_BLOCK`` names the block as ``tmesh verilog`` does, or ``TMESH_SHAPE`` as `build` does.
    """

    def __init__(self, dut: Any) -> None:
        self.block: Any
        if "TMESH_BLOCK" in os.environ:
            self.block = catalogue.block(os.environ["TMESH_BLOCK"])
        else:
            name, f, lanes = os.environ["TMESH_SHAPE"].split()
            self.block = build(name, int(f), int(lanes))
        self.vendor = os.environ.get("TMESH_VENDOR", "portable")
        self.packets = Packets(self.block)
        self.driver = StreamDriver(dut, self.packets.list_beat_fields("o"))
        self.rng = self.driver.rng

    @property
    def f(self) -> int:
        """The fraction bits of a block of the step."""
        return int(self.block.block.format.f)

    async def exchange(
        self, operands: IntArray, results: IntArray, stalls: tuple[float, float] = (0, 0)
    ) -> list[int]:
        """Assert that the Verilog gives `results` for `operands`, and return the cycle of each."""
        encode = self.packets.encode_packet
        cycles = await self.driver.exchange(encode("i", operands), encode("o", results), stalls)
        record_vectors(len(operands))
        return cycles

    async def compare(self, operands: IntArray, results: IntArray) -> None:
        """Assert that the golden model and the Verilog give the rows `results` for `operands`."""
        np.testing.assert_array_equal(self.block.model(operands), results, "the golden model")
        await self.check_verilog(operands, results)

    async def check_verilog(self, operands: IntArray, results: IntArray) -> None:
        """Assert that the Verilog gives the rows `results` for `operands`.

        It must do so after resets, under stalls, with full queues, and at its interval.
        """
        driver, encode = self.driver, self.packets.encode_packet
        sent, expected = encode("i", operands), encode("o", results)
        await driver.reset()
        await driver.interrupt(sent, expected, times=6)
        for n, stalls in enumerate(STALLS[1:]):
            await driver.exchange(sent[n::3], expected[n::3], stalls)
        await driver.exchange(sent, expected, blocked=1000 + self.block.latency)
        cycles = await self.exchange(operands, results)
        # A solver's lanes finish together, so the span has a multiple of their number.
        interval = (cycles[-1] - cycles[-129]) / 128
        assert interval == self.block.interval, f"a result comes every {interval} cycles"


class StepChecker(BlockChecker):
    """Also drives the port of U."""

    def __init__(self, dut: Any) -> None:
        super().__init__(dut)
        dut.s_axis_u_tvalid.value = 0

    async def load(self, operators: IntArray, stall: float = 0) -> None:
        """Send each of the `operators` (n, 4, 4, 2)."""
        assert self.packets.operator_reader is not None
        for u in operators:
            await self.driver.send(self.packets.operator_reader.encode_packet(u), stall, "s_axis_u")
