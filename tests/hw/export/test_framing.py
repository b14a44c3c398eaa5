"""No export loses a TLAST: a packet of any length and content gets exactly one reply."""

import numpy as np
import pytest

from tests.hw.export.sieve import Sieve
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.isa.commands import Command
from tmesh_hw.catalogue import block, blocks
from tmesh_hw.export import Packets, simulation_verilog
from tmesh_sim import amaranth_bench
from tmesh_sim.batches import verilated
from tmesh_sim.engine_packets import DIGEST, packet
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import ports, rows
from tmesh_sim.vectors import build

#: Each block of the catalogue, as small as it comes.
SMALL = {
    "complex-multiplier": "width=4",
    "cordic": "f=4",
    "gossip": "f=4 agents=4 links=4",
    "normalise": "f=8 width=20 states=1 interval=4",
    "quotient": "f=4",
    "registration": "f=4",
    "relax": "lanes=1 bodies=2 links=2 rows=2",
    "square-root": "width=4",
    "tensor-jacobi": "lanes=1",
    "tensor-kronecker": "interval=16",
    "tensor-mac": "interval=16",
    "tensor-partial-trace": "",
    "tensor-step": "interval=16",
}


def draw_packet(top, rng, length):
    """Draw `length` beats: words of all magnitudes, and any flags."""
    shape = length, len(top.i.payload.data) // 32
    words = rng.integers(1 << 32, size=shape) >> rng.choice([0, 24, 28, 30], shape)
    user = [rng.integers(1 << len(top.i.payload.user), size=length)]
    return rows(words, *user[: len(top.i.payload.user)], np.arange(length) == length - 1)


def count_results(name, top, beats):
    """Count the results that the manual promises for a packet of 32-bit `beats`."""
    size = top.beats["i"]
    operands, is_cut = -(-len(beats) // size), len(beats) % size > 0
    if name == "registration":
        return 1
    if name != "sieve":
        return operands
    answered = (beats[size - 1 :: size, 0 if top.flag_word else 1] & 1).tolist()
    if is_cut:
        return sum(answered) + 1
    return sum(answered[:-1]) + 1 if any(answered) else 0


def check_framing(name, flag_word, run):
    """Send packets that end after each beat of an operand, or in a later one."""
    top = Packets(Sieve() if name == "sieve" else block(f"{name} {SMALL[name]}"), 32, flag_word)
    rng, size = np.random.default_rng(0), top.beats["i"]
    lengths = [*range(1, size + 2), 2 * size - 1, *[size, 2 * size, 3 * size] * 4, 3 * size + 1]
    packets = [draw_packet(top, rng, length) for length in rng.permutation(lengths)]
    counts = [count_results(name, top, beats) for beats in packets]
    ends = top.beats["o"] * np.cumsum([count for count in counts if count])
    replies = run(top, np.concatenate(packets), ends[-1])
    assert (np.flatnonzero(replies[:, -1]) + 1).tolist() == ends.tolist()
    flags = replies[ends - 1, 0 if flag_word else 1]
    saturated = flags >> [flag.name for flag in top.flags("o")].index("saturated") & 1
    is_cut = np.array([len(beats) % size > 0 for beats in packets])[np.flatnonzero(counts)]
    assert saturated[is_cut].all()


@pytest.mark.robots
def test_every_block_is_checked() -> None:
    """The bench of the solvers of a chosen size checks their own framing."""
    assert {*SMALL, "parallel-jacobi"} == blocks().keys()


@pytest.mark.parametrize("flag_word", [False, True])
@pytest.mark.parametrize("name", ["sieve", "complex-multiplier"])
def test_a_packet_of_any_length_gets_one_reply(name: str, flag_word: bool) -> None:
    def run(top, beats, count):
        return amaranth_bench.run(top, beats, stall=0.3, seed=1, answers=count).replies

    check_framing(name, flag_word, run)


@pytest.mark.long
@pytest.mark.parametrize("flag_word", [False, True])
@pytest.mark.parametrize("name", SMALL)
def test_every_block_gives_one_reply_to_any_packet(name: str, flag_word: bool) -> None:
    def run(top, beats, count):
        with VerilatedCore(ports(top), simulation_verilog(top)) as core:
            replies, _ = core.run(beats, count, stalls=(0.3, 0.6))
            assert not core.wait(20_000)
        return replies

    check_framing(name, flag_word, run)


@pytest.mark.long
@pytest.mark.parametrize("name", ["tensor_engine", "geometry"])
def test_an_engine_answers_every_command_wherever_it_ends(name: str) -> None:
    """From a cut header to beyond the longest body. Counters of cycles differ from the model's."""
    engine = build(name, 14, 1)
    config, model = engine.config, EngineModel(engine.config, DIGEST)
    sent = [
        packet(config, command, argument, np.zeros(70), tag=length)[:length]
        for command in [*Command, 0xFF]
        for argument in (0, 1)
        for length in range(1, 70)
    ]
    replies = [model.execute(words) for words in sent]
    beats, expected = (
        np.concatenate([rows(words, np.arange(len(words)) == len(words) - 1) for words in packets])
        for packets in (sent, replies)
    )
    with verilated(engine) as core:
        found, _ = core.run(beats, len(expected), patience=500_000, stalls=(0.2, 0.5))
        assert not core.wait(20_000)
    np.testing.assert_array_equal(found[:, -1], expected[:, -1])
    headers = np.flatnonzero(np.roll(expected[:, -1], 1))  # with command, status and tag
    np.testing.assert_array_equal(found[headers], expected[headers])
