"""The cocotb bench of the engine for a SoC, with its two clocks and its framing for a DMA.

It reads the environment variables of `tmesh_sim.benches.ip_bench`.
"""

import itertools
import os
from collections import Counter
from typing import Any

import cocotb
import numpy as np
from cocotb.clock import Clock

from tmesh.core.isa import packets
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import Status
from tmesh_sim.benches.axi_rules import (
    count_waits,
    cut_quarter,
    valid_waits_for_ready,
    write_waits,
)
from tmesh_sim.benches.ip_bench import ANSWERS, IpBench, frames, stalls


async def start_bench(dut: Any) -> IpBench:
    """Start both clocks and the check of AXI's handshakes, and reset the engine."""
    bench = IpBench(dut)
    cocotb.start_soon(Clock(dut.relax_clk, 5, unit="ns").start())
    await bench.reset()
    cocotb.start_soon(valid_waits_for_ready(dut, ANSWERS))
    return bench


def join_packets(commands: list[bytes], word_bytes: int) -> bytes:
    """Return one transfer, in which a word with its length precedes each of `commands`."""
    return b"".join((len(c) // word_bytes).to_bytes(word_bytes, "little") + c for c in commands)


@cocotb.test()
async def each_transfer_gets_its_replies_as_one(dut: Any) -> None:
    """Send transfers of random sizes back to back, under four patterns of stalls."""
    bench, clocks, word_bytes = await start_bench(dut), Counter[str](), len(dut.s_axis_tdata) // 8
    cocotb.start_soon(count_waits(dut, clocks))
    sent, expected = frames("sent"), frames("expected")
    rng = np.random.default_rng(int(os.environ["TMESH_SEED"]))
    for n, (stall_in, stall_out) in enumerate([(0, 0), (0.5, 0), (0, 0.7), (0.4, 0.7)]):
        bench.commands.set_pause_generator(stalls(rng, stall_in))
        bench.replies.set_pause_generator(stalls(rng, stall_out))
        commands, replies = cut_quarter(sent, n), cut_quarter(expected, n)
        cuts = sorted({0, 1, *rng.integers(len(commands), size=4).tolist(), len(commands)})
        spans = [slice(*pair) for pair in itertools.pairwise(cuts)]
        transfers = [join_packets(commands[span], word_bytes) for span in spans]
        received = await bench.exchange(transfers, len(spans))
        assert received == [b"".join(replies[span]) for span in spans]
    assert await bench.read("commands") == await bench.read("replies") == len(sent)
    write_waits(clocks)


@cocotb.test()
async def a_cut_transfer_spares_the_next(dut: Any) -> None:
    """Cut an overlong packet after each of its words, and send a good packet behind it."""
    bench, word_bytes = await start_bench(dut), len(dut.s_axis_tdata) // 8
    header = np.array((Command.IDENTIFY, packets.VERSION, 0, 0), packets.HEADER).tobytes()
    good = join_packets([header.ljust(word_bytes, b"\0")], word_bytes)
    overlong = join_packets([b"\xff" * 5 * word_bytes], word_bytes)
    [identity] = await bench.exchange([good], 1)
    assert identity[0] == Status.OK
    for end in range(word_bytes, len(overlong), word_bytes):
        cut, following = await bench.exchange([good + overlong[:end], good], 2)
        assert cut[: len(identity)] == following == identity
        assert cut[len(identity)] != Status.OK
