"""Blocks behind packets give the replies of their models, in batches too, and flag bad operands."""

import numpy as np
import pytest
from amaranth.sim import Simulator

from tests.hw.export.sieve import Sieve
from tmesh.core.numeric import IntArray
from tmesh.support.errors import InvalidInput
from tmesh_hw.catalogue import block as named_block
from tmesh_hw.export import Packets, simulation_verilog
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import PayloadField, fields, ports, rows
from tmesh_sim.vectors import build, vectors


def packets(values: IntArray, layout: list[PayloadField], beat: int) -> list[IntArray]:
    """Each row as the beats of a packet: words of 32 bits, flags, the last one's mark."""
    found = []
    for row in values.tolist():
        words, flags = [], []
        for value, field in zip(row, layout, strict=True):
            if field.width == 1:
                flags.append(value & 1)
            else:
                parts = -(-field.width // 32)
                words += [value >> 32 * n & 0xFFFFFFFF for n in range(parts)]
        size = beat // 32 or len(words)
        words += [0] * (-len(words) % size)
        data = np.array(words).reshape(-1, size)
        user = [[sum(bit << n for n, bit in enumerate(flags))]] * len(data) if flags else None
        last = np.arange(len(data)) == len(data) - 1
        found.append(rows(data, *([user] if user else []), last))
    return found


@pytest.mark.long_cases(name=["quotient"])
@pytest.mark.slow_cases(name=["cordic"])
@pytest.mark.parametrize(
    ("name", "f", "beat"),
    [("cordic", 14, 32), ("quotient", 16, 64), ("complex_multiply", 14, 128), ("queue", 14, 0)],
)
def test_packets_carry_what_the_model_says(name: str, f: int, beat: int) -> None:
    """With stalls on both sides. The last 20 operands are one packet."""
    block = build(name, f, 1)
    sent, expected = vectors(name, block, 60, seed=beat)
    layouts = [fields(layout) for layout in ports(block)]
    top = Packets(block, beat)
    if len(top.numbers["o"]) > len(layouts[1]):  # `saturated`, which this block lacks
        expected = rows(expected, np.zeros(len(expected)))
        layouts[1] = [*layouts[1], *fields(1)]
    sides = zip((sent, expected), layouts, strict=True)
    asked, wanted = (packets(values, layout, beat) for values, layout in sides)
    for packet in (*asked[-20:-1], *wanted[-20:-1]):
        packet[:, -1] = 0
    replies = np.concatenate(wanted)
    with VerilatedCore(ports(top), simulation_verilog(top)) as core:
        for stalls in ((0, 0), (0.4, 0.4)):
            found, _ = core.run(np.concatenate(asked), len(replies), stalls=stalls)
            np.testing.assert_array_equal(found, replies)
        assert not core.wait(500)


def send_packet(top, words, flags=()):
    """Send one packet of 32-bit beats; return the beats up to TLAST as (word, TUSER)."""
    beats, simulator = [], Simulator(top)

    async def send(ctx):
        ctx.set(top.i.valid, 1)
        for n, word in enumerate(words):
            user = flags[n] if flags else 0
            ctx.set(top.i.payload, {"data": word, "user": user, "last": n == len(words) - 1})
            await ctx.tick().until(top.i.ready)
        ctx.set(top.i.valid, 0)

    async def receive(ctx):
        ctx.set(top.o.ready, 1)
        for _ in range(2000):
            *_, valid, beat = await ctx.tick().sample(top.o.valid, top.o.payload)
            if valid:
                beats.append(((beat.data ^ 1 << 31) - (1 << 31), beat.user))
                if beat.last:
                    return
        pytest.fail("the reply has no TLAST")

    simulator.add_clock(1e-8)
    simulator.add_testbench(send)
    simulator.add_testbench(receive)
    simulator.run()
    return beats


def test_a_dma_without_tuser_gives_and_gets_the_flags_of_a_batch() -> None:
    """The second product is conjugated. The third has a 128, which is just beyond its format."""
    top = Packets(named_block("complex-multiplier width=8"), 32, flag_word=True)
    assert len(top.i.payload.user) == len(top.o.payload.user) == 0
    batch = [1, 2, 3, 4, 0, 1, 2, 3, 4, 1, 128, 0, 1, 0, 0]
    results = np.array(send_packet(top, batch))[:, 0].reshape(3, 3)
    assert results.tolist() == [[-5, 10, 0], [11, 2, 0], [127, 0, 1]]


def test_numbers_beyond_their_format_are_clipped_and_flagged() -> None:
    """A radicand has no sign."""
    beats = send_packet(Packets(named_block("square-root width=4"), 32), [49, 256, -1, 1 << 30, 4])
    assert beats == [(7, 0), (15, 1), (0, 1), (15, 1), (2, 0)]


def test_a_clipped_operand_without_a_result_flags_only_the_next_result() -> None:
    words = [40, 0, 50, 0, 9999, 0, 60, 0, 70, 0]
    kept = [n in (3, 7, 9) for n in range(len(words))]
    assert send_packet(Packets(Sieve(), 32), words, kept) == [(50, 0), (60, 1), (70, 0)]


def test_a_cut_batch_ends_with_a_flagged_result() -> None:
    top = Packets(named_block("complex-multiplier width=8"), 32)
    assert send_packet(top, [1, 2, 3, 4, 5, 6]) == [(-5, 0), (10, 0), (0, 1), (0, 1)]


def test_a_packet_shorter_than_an_operand_gets_a_flagged_result() -> None:
    top = Packets(named_block("complex-multiplier width=8"), 32)
    assert send_packet(top, [1, 2]) == [(0, 1), (0, 1)]


def test_a_filler_ends_a_packet_whose_last_operand_has_no_result() -> None:
    assert send_packet(Packets(Sieve(), 32), [50, 0, 7, 0], [0, 1, 0, 0]) == [(50, 0), (0, 0)]


def test_a_beat_has_a_width_of_axi() -> None:
    with pytest.raises(InvalidInput, match=r"beat must be 0 or one of \(32, 64, 128\), not 48"):
        Packets(build("queue", 14, 1), 48)
