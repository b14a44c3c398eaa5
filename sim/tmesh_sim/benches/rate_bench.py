"""The cocotb bench with which `tmesh_sim.benches.rate` times the engine, without stalls.

It uses the bus models of `ip_bench`. The test vectors are batches of packets. The first batch loads
the engine, and the others repeat the timed work. The bench writes the processor time of the fastest
repetition to the file that ``TMESH_SECONDS`` names.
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
