"""The cocotb bench of `tmesh verilog tensor-partial-trace`."""

from typing import Any

import cocotb
import numpy as np

from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian
from tmesh_sim.benches.scores import check_errors
from tmesh_sim.benches.tensor.checks import BlockChecker
from tmesh_sim.operands import integers
from tmesh_sim.payload_rows import rows


@cocotb.test()
async def each_qubit_is_a_partial_trace(dut: Any) -> None:
    checker = BlockChecker(dut)
    # Hermitian matrices of uniform, small and extreme numbers with the bits of the MAC's results.
    packed = integers(checker.rng, (400, 16), 2 * checker.f + 7)
    flagged = checker.rng.random(400) < 0.5

    # A row and a column each have an index for both qubits. The last axis has both parts.
    y = unpack_hermitian(packed).reshape(-1, 2, 2, 2, 2, 2)
    first, second = np.einsum("nikjkp->nijp", y), np.einsum("nkikjp->nijp", y)

    results = rows(pack_hermitian(first), pack_hermitian(second), flagged)
    operands = rows(packed[:, :12], flagged)
    check_errors((checker.block.model(operands) - results) / 2 ** (checker.f + 1), bound=0)
    await checker.compare(operands, results)
