"""The cocotb bench of both eigensolvers of a chosen size. ``TMESH_BLOCK`` names the export."""

import os
from typing import Any

import cocotb
import numpy as np
from cocotb.triggers import ClockCycles

from tmesh.core.numeric import IntArray
from tmesh_hw.catalogue import block
from tmesh_hw.export.packets import WORD
from tmesh_hw.export.word_packets import count_backlog
from tmesh_hw.ip.block import wrap_in_packets
from tmesh_hw.ip.sized_sheet import count_port_cycles
from tmesh_sim.benches.driver import StreamDriver
from tmesh_sim.benches.scores import check_errors, record_vectors
from tmesh_sim.benches.tensor.checks import to_complex
from tmesh_sim.operands import draw_solver_inputs, expand_bands
from tmesh_sim.solver_batches import SLOW_BANDS, count_steps, pack_operands


class SolverChecker:
    """Draws matrices for the solver, and knows their beats and those of their results."""

    def __init__(self, dut: Any) -> None:
        self.solver = block(os.environ["TMESH_BLOCK"])
        self.beat = len(dut.s_axis_tdata)
        self.packets = wrap_in_packets(self.solver, self.beat)
        self.driver = StreamDriver(dut, self.packets.list_beat_fields("o")[: self.beat // WORD])

    def draw_operands(self, count: int) -> IntArray:
        """Draw matrices of all kinds, whose golden eigenvalues NumPy confirms."""
        n, f = self.solver.form.n, self.solver.form.f
        x = draw_solver_inputs(self.driver.rng, count, n, f)
        operands = pack_operands(x)
        exact = np.linalg.eigvalsh(to_complex(x), "U")
        results = self.solver.model(operands)
        is_inside = abs(exact).max(axis=1) < (2 << f) - self.solver.typical_errors[0]
        errors = abs(results[:, :n] / 2 ** (self.solver.form.result_fraction - f) - exact)
        check_errors(errors[is_inside], self.solver.typical_errors[0])
        return operands

    def encode_exchange(self, operands: IntArray) -> tuple[list[int], list[int]]:
        """Return the beats of a packet of `operands`, and those of the golden model's reply."""
        record_vectors(len(operands))
        encode = self.packets.encode_packet
        return encode("i", operands), encode("o", self.solver.model(operands))


@cocotb.test()
async def resets_and_stalls_change_no_bit(dut: Any) -> None:
    checker = SolverChecker(dut)
    solver, driver = checker.solver, checker.driver
    await driver.reset()
    await driver.interrupt(
        *checker.encode_exchange(checker.draw_operands(solver.capacity)), times=2
    )
    # The receiver starts so late that the block fills up, and its slots are used again.
    operands = checker.draw_operands(solver.capacity + 16 // solver.form.n + 2)
    operands[1] = (2 << solver.form.f) - 1  # an overflow
    if solver.form.n in SLOW_BANDS:
        slow = SLOW_BANDS[solver.form.n][None] << solver.form.f >> 16
        operands[2:3] = pack_operands(expand_bands(slow))
    blocked = solver.latency + int(solver.capacity * solver.interval)
    await driver.exchange(*checker.encode_exchange(operands), (0.3, 0.5), blocked)


@cocotb.test()
async def the_times_are_those_of_the_sheet(dut: Any) -> None:
    checker = SolverChecker(dut)
    solver, beats = checker.solver, checker.packets.beats
    operand = checker.draw_operands(1)
    steps = count_steps(solver, operand[0])
    pace = count_port_cycles(solver.form, solver.lanes, checker.beat, steps)
    await checker.driver.reset()
    sent, expected = checker.encode_exchange(operand)
    await checker.driver.send(sent[:-1])
    await ClockCycles(dut.aclk, 20)  # this empties the port's queue
    cycles = await checker.driver.exchange(sent[-1:], expected)
    shortest = pace.latency - count_backlog(solver.form.n**2, checker.beat)
    assert cycles[0] - 1 == shortest, f"the latency is {cycles[0] - 1}, not {shortest}"
    operands = checker.draw_operands(3 * solver.lanes)
    if steps:  # the time depends on the matrix
        operands[:] = operand
    ends = (await checker.driver.exchange(*checker.encode_exchange(operands)))[:: beats["o"]]
    interval = (ends[-1] - ends[-1 - solver.lanes]) / solver.lanes
    assert interval == pace.interval, f"a result comes every {interval} cycles"


@cocotb.test()
async def a_cut_or_clipped_operand_is_flagged_and_spoils_no_other(dut: Any) -> None:
    checker = SolverChecker(dut)
    solver, encode = checker.solver, checker.packets.encode_packet
    limit = 2 << solver.form.f
    operands = checker.driver.rng.integers(-limit // 16, limit // 16, (3, solver.form.n**2))
    operands[0, : 2 * solver.form.n - 1] = 0  # a coupled row would take the norm beyond 2
    operands[0, 0] = limit
    sent = encode("i", operands[:1])
    operands[0, 0] = limit - 1
    is_cut = checker.packets.beats["i"] > 1
    sent.append(encode("i", operands[1:2])[0] | 1 << checker.beat)  # TLAST in the first beat
    operands[1, checker.beat // WORD :] = 0
    sent += encode("i", operands[2:])
    results = solver.model(operands)
    assert not results[:, -1].any()
    results[:2, -1] = 1, is_cut
    await checker.driver.reset()
    await checker.driver.exchange(
        sent, [beat for row in results for beat in encode("o", row[None])]
    )
