"""The cocotb bench of any block without its own, on the vectors that `runner` has written."""

from typing import Any

import cocotb

from tmesh_sim.benches.axi_rules import cut_quarter, write_waits
from tmesh_sim.benches.driver import STALLS, StreamDriver, load_vectors


@cocotb.test()
async def replies_equal_the_model(dut: Any) -> None:
    """Reset the block amid its work, and then compare all replies under each pattern of stalls."""
    sent, expected, fields = load_vectors()
    driver = StreamDriver(dut, fields)
    await driver.reset(3)
    await driver.interrupt(sent, expected, times=6)
    for n, stalls in enumerate(STALLS):
        await driver.exchange(cut_quarter(sent, n), cut_quarter(expected, n), stalls)
    write_waits(driver.waits)
