"""Blocks behind packets give the replies of their models, in batches too, and flag bad operands."""

import numpy as np
import pytest
from amaranth.sim import Simulator

from tmesh.core.numeric import IntArray
from tmesh.support.errors import InvalidInput
from tmesh_hw.catalogue import block as named_block
from tmesh_hw.eigen import HermitianJacobi, TriangleJacobi
from tmesh_hw.export import Packets, simulation_verilog
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.operands import spectra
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


def test_a_dma_without_tuser_gets_vectors_and_flags_of_a_batch() -> None:
    """The second matrix has a 2, which is just beyond Q(2, 16), and once wrapped to −2."""
    text = "eigensolver f=16 n=2 cordics=1 iterative=true vectors=true"
    top = Packets(named_block(text), 32, flag_word=True)
    assert len(top.i.payload.user) == len(top.o.payload.user) == 0
    one, with_vectors = 1 << 16, 0b10
    batch = [0, one // 2, 0, 0, with_vectors, 2 * one, 0, 0, one // 2, with_vectors]
    results = np.array(send_packet(top, batch))[:, 0].reshape(2, 11)
    np.testing.assert_allclose(results[:, :2] / 2**22, [[-0.5, 0.5], [0.5, 2]], atol=1e-4)
    columns = np.hypot(*results[0, 2:10].reshape(4, 2).T) / one
    np.testing.assert_allclose(columns, np.sqrt(0.5), atol=1e-3)
    assert results[:, 10].tolist() == [0, 1]


def test_numbers_beyond_their_format_are_clipped_and_flagged() -> None:
    """A radicand has no sign."""
    beats = send_packet(Packets(named_block("square-root width=4"), 32), [49, 256, -1, 1 << 30, 4])
    assert beats == [(7, 0), (15, 1), (0, 1), (15, 1), (2, 0)]


def test_a_clipped_opinion_flags_its_statement_only() -> None:
    """Opinions have no result of their own. The means are 50/256 and 0."""
    words = [40, 0, 60, 0, 50, 0, 9999, 0, -511, 0, 0, 0, 50, 0, 50, 0]
    stated = [n in (5, 11, 15) for n in range(len(words))]
    beats = send_packet(Packets(named_block("auditor f=8"), 32), words, stated)
    assert beats == [(50, 0b01), (0, 0b11), (50, 0b01)]


def test_a_cut_batch_ends_with_a_flagged_result() -> None:
    top = Packets(named_block("complex-multiplier width=8"), 32)
    assert send_packet(top, [1, 2, 3, 4, 5, 6]) == [(-5, 0), (10, 0), (0, 1), (0, 1)]


def test_a_packet_shorter_than_an_operand_gets_a_flagged_result() -> None:
    top = Packets(named_block("complex-multiplier width=8"), 32)
    assert send_packet(top, [1, 2]) == [(0, 1), (0, 1)]


def test_a_filler_ends_a_packet_whose_last_operand_has_no_result() -> None:
    """An opinion follows the statement."""
    top = Packets(named_block("auditor f=8"), 32)
    assert send_packet(top, [50, 0, 50, 0, 7, 0], [0, 0, 0, 1, 0, 0]) == [(50, 0b01), (0, 0)]


@pytest.mark.long
def test_a_triangle_is_as_good_as_a_matrix() -> None:
    whole, half = (
        kind(f=9, n=4, cordics=1, iterative=True) for kind in (HermitianJacobi, TriangleJacobi)
    )
    x = spectra(np.random.default_rng(1), 6, 4, 9)["any"]
    flags = np.zeros((len(x), 2))
    with VerilatedCore(ports(half), simulation_verilog(half)) as core:
        found, _ = core.run(rows(half.triangle(x), flags))
    model = whole.model(x)
    np.testing.assert_array_equal(found, rows(model.values, model.saturated))


def test_a_beat_has_a_width_of_axi() -> None:
    with pytest.raises(InvalidInput, match=r"beat must be 0 or one of \(32, 64, 128\), not 48"):
        Packets(build("queue", 14, 1), 48)
