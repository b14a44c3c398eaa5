"""A cocotb bench that measures how fast the simulated engine runs when its streams never stall.

`tmesh_legacy.sim.rate` runs it. It sends batches of packets through the AXI bus models of
`ip_bench`. The first batch sets up the engine's memory, and each further batch is one timed
repetition. The processor time of the fastest repetition is written to the file that the environment
variable ``TMESH_SECONDS`` names.
"""

import os
import time
from pathlib import Path
from typing import Any

import cocotb
import numpy as np

from tmesh_sim.benches.ip_bench import IpBench, frames


@cocotb.test()
async def replies_equal_the_model(dut: Any) -> None:
    """Time each batch of test packets, and compare the engine's replies with the model's."""
    with np.load(Path(os.environ["TMESH_VECTORS"])) as archive:
        parts = len(archive) // 2
    bench, seconds = IpBench(dut), []
    await bench.reset()
    for n in range(parts):
        sent, expected = frames(f"sent{n}"), frames(f"expected{n}")
        start = time.process_time()
        assert await bench.exchange(sent, len(expected)) == expected
        seconds.append(time.process_time() - start)
    Path(os.environ["TMESH_SECONDS"]).write_text(repr(min(seconds[1:])), encoding="utf-8")
