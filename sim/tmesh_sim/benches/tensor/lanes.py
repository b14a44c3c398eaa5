"""The cocotb bench of `tmesh verilog 'tensor-step lanes=N'`. Each lane must be a single step."""

from typing import Any

import cocotb
import numpy as np

from tmesh.core.numeric import IntArray
from tmesh_hw.ip.data_sheet import describe_block
from tmesh_hw.ip.tensor import TensorStepBlock
from tmesh_sim.benches.driver import STALLS
from tmesh_sim.benches.tensor.checks import StepChecker
from tmesh_sim.payload_rows import rows
from tmesh_sim.tensor_vectors import draw_conjugations, draw_step


def _draw_beats(checker: StepChecker, count: int, u: IntArray | None) -> tuple[IntArray, IntArray]:
    """Draw `count` operands, and join the results that the block of one lane gives under `u`."""
    single = TensorStepBlock()
    pairs, _ = draw_step(single, checker.rng, count * checker.block.lanes)
    results = single.model(pairs, u).reshape(count, checker.block.lanes, -1)
    states, flags = results[..., :8], results[..., 8:]
    return pairs.reshape(count, -1), rows(states, flags[..., 0].any(axis=1), flags)


@cocotb.test()
async def all_lanes_step_at_the_full_rate(dut: Any) -> None:
    checker = StepChecker(dut)
    await checker.compare(*_draw_beats(checker, 132, None))


@cocotb.test()
async def all_lanes_share_each_new_u(dut: Any) -> None:
    checker = StepChecker(dut)
    sheet = " ".join(describe_block(checker.packets, checker.vendor))
    operators, _ = draw_conjugations(checker.rng, 12)
    await checker.driver.reset()
    for number, u in enumerate(operators):
        operands, results = _draw_beats(checker, 8, u)
        np.testing.assert_array_equal(checker.block.model(operands, u), results, "the golden model")
        await checker.load(u[None])
        stalls = STALLS[number % len(STALLS)]
        cycles = await checker.exchange(operands, results, stalls)
        assert any(stalls) or f"after {cycles[0] - 1} clocks" in sheet
