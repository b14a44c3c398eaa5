"""A processor exchanges packets with the engine through registers alone."""

import dataclasses
import itertools
import re
import shutil

import numpy as np
import pytest
from amaranth import Module
from amaranth.lib import stream, wiring
from amaranth.lib.fifo import SyncFIFO
from amaranth.lib.wiring import In, Out
from amaranth.sim import Simulator
from systemrdl import RDLCompiler

from tests.hw.ip.test_design import run, run_as_printed
from tests.hw.ip.test_tensor_exports import ROOT
from tmesh.cli import main
from tmesh.core.config import CONFIGS
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian
from tmesh_hw.ip import IpTop, package
from tmesh_hw.layouts import word_layout
from tmesh_sim.exports import findings

#: The addresses, the responses and the depth that the sheet states.
CONTROL, SEND, SEND_LAST, RECEIVE, QUEUES, INTERRUPT = 0x14, 0x40, 0x44, 0x48, 0x54, 0x50
UNFINISHED = 0x58
OKAY, SLVERR, DEPTH = 0, 2, 64

ROOT_OF_SWAP = ((1 + 1j) * np.eye(4) + (1 - 1j) * np.eye(4)[[0, 2, 1, 3]]) / 2


class Echo(wiring.Component):
    """A stand-in for `Engine`, which replies to each packet with that packet."""

    def __init__(self, *, config, digest=0):
        self.config, self.digest = config, digest
        word = stream.Signature(word_layout(config.link))
        super().__init__({"i": In(word), "o": Out(word)})

    def elaborate(self, platform):
        m = Module()
        m.submodules.queue = queue = SyncFIFO(width=self.config.link + 1, depth=2)
        wiring.connect(m, wiring.flipped(self.i), queue.w_stream)
        wiring.connect(m, queue.r_stream, wiring.flipped(self.o))
        return m


@dataclasses.dataclass
class Processor:
    """Reads and writes the registers of a simulated top, as fast as AXI4-Lite allows."""

    ctx: object
    port: dict

    async def access(self, channel, response, **values):
        for name, value in values.items():
            self.ctx.set(self.port[f"s_axil_{name}"], value)
        await self.ctx.tick().until(self.port[f"s_axil_{channel}ready"])
        for name in "awvalid", "wvalid", "arvalid":
            self.ctx.set(self.port[f"s_axil_{name}"], 0)
        assert self.ctx.get(self.port[f"s_axil_{response}valid"])
        return self.ctx.get(self.port[f"s_axil_{response}resp"])

    async def write(self, address, word, strobes=15):
        values = {"awaddr": address, "wdata": word, "wstrb": strobes, "awvalid": 1, "wvalid": 1}
        return await self.access("aw", "b", bready=1, **values)

    async def read(self, address):
        response = await self.access("ar", "r", rready=1, araddr=address, arvalid=1)
        return response, self.ctx.get(self.port["s_axil_rdata"])

    async def poll(self):
        """Return the room, the waiting words, and whether those end their reply."""
        return tuple((await self.read(QUEUES))[1].to_bytes(3, "little"))

    async def settle(self):
        """Wait until all words have moved on, and return the level of the interrupt."""
        await self.ctx.tick().repeat(3 * DEPTH)
        return self.ctx.get(self.port["irq"])

    async def exchange(self, packets, rng):
        """Send all `packets` and return their replies, in bursts of random lengths."""
        unsent = [(SEND + 4 * (n == len(p)), word) for p in packets for n, word in enumerate(p, 1)]
        replies = [[]]
        while len(replies) <= len(packets):
            room, waiting, ends = await self.poll()
            for _ in range(min(room, len(unsent), rng.integers(100))):
                assert await self.write(*unsent.pop(0)) == OKAY
            for _ in range(count := min(waiting, rng.integers(80))):
                response, word = await self.read(RECEIVE)
                assert response == OKAY
                replies[-1].append(word)
            if ends and count == waiting:
                replies.append([])
        return replies[:-1]


def simulate(link, program):
    config = dataclasses.replace(CONFIGS["ecpix5-map"], link=link)
    top, ended = IpTop(Echo(config=config), has_mailbox=True), []

    async def clock(ctx):
        for level in itertools.cycle((1, 0)):
            ctx.set(top.signals["aclk"], level)
            await ctx.delay(5e-9)

    async def bench(ctx):
        ctx.set(top.signals["aresetn"], 1)
        await ctx.delay(3.2e-8)
        await program(Processor(ctx, top.signals))
        ended.append(True)

    simulator = Simulator(top)
    simulator.add_testbench(clock, background=True)
    simulator.add_testbench(bench)
    for step in range(1, 100):
        if not ended:
            simulator.run_until(step * 5e-6)
    assert ended, "the processor waits forever"


@pytest.mark.parametrize("link", [32, 64, 128])
def test_packets_of_any_length_return_whole_and_padded_with_zeros(link):
    async def program(cpu):
        rng = np.random.default_rng(link)
        sizes = 1, 1, 2, 3, 4, 5, DEPTH - 1, DEPTH, DEPTH + 1, 3 * DEPTH, 1
        packets = [rng.integers(1, 2**32, size).tolist() for size in sizes]
        padded = [packet + [0] * (-len(packet) % (link // 32)) for packet in packets]
        assert await cpu.exchange(packets, rng) == padded
        assert await cpu.poll() == (DEPTH, 0, 0)

    simulate(link, program)


def test_the_interrupt_is_high_while_a_reply_is_complete_or_fills_its_queue():
    async def program(cpu):
        await cpu.write(SEND_LAST, 7)
        assert not await cpu.settle()
        await cpu.write(INTERRUPT, 1)
        assert await cpu.settle()
        assert await cpu.read(RECEIVE) == (OKAY, 7)
        for word in range(DEPTH - 1):
            await cpu.write(SEND, word)
        assert not await cpu.settle()
        await cpu.write(SEND, 0)
        assert await cpu.settle()
        assert await cpu.poll() == (DEPTH, DEPTH, 0)
        await cpu.read(RECEIVE)
        assert not await cpu.settle()

    simulate(32, program)


def test_a_refused_access_moves_no_word():
    async def program(cpu):
        assert await cpu.read(RECEIVE) == (SLVERR, 0)
        assert await cpu.write(SEND_LAST, 1, strobes=7) == await cpu.write(RECEIVE, 1) == SLVERR
        taken = 0
        while (await cpu.poll())[0]:
            assert await cpu.write(SEND, taken) == OKAY
            taken += 1
        assert await cpu.write(SEND, 999) == await cpu.write(SEND_LAST, 999) == SLVERR
        assert await cpu.exchange([[taken]], np.random.default_rng(0)) == [[*range(taken + 1)]]

    simulate(32, program)


def test_the_neighbours_of_a_queue_bear_a_wide_bus():
    """Firmware of 0.14.0 polls 0x4C for room, so it waits for ever."""

    async def program(cpu):
        assert await cpu.write(SEND_LAST, 7) == await cpu.write(SEND, 9, strobes=0) == OKAY
        await cpu.settle()
        assert [await cpu.read(address) for address in (SEND, SEND_LAST, 0x4C)] == [(OKAY, 0)] * 3
        assert await cpu.poll() == (DEPTH, 1, 1)

    simulate(32, program)


def test_a_packet_is_unfinished_from_its_first_word_to_the_last_of_its_reply():
    async def program(cpu):
        counts = []
        for address in SEND, SEND_LAST, SEND_LAST, RECEIVE, RECEIVE, RECEIVE:
            await (cpu.read(address) if address == RECEIVE else cpu.write(address, 1))
            counts.append((await cpu.read(UNFINISHED))[1])
            await cpu.settle()
        assert counts == [1, 1, 2, 2, 1, 0]

    simulate(32, program)


@pytest.mark.parametrize("link", [32, 64])
def test_a_reset_at_any_moment_spares_the_next_packet(link):
    async def program(cpu):
        rng = np.random.default_rng(link)
        for words in *range(9), DEPTH + 3, DEPTH + 40:
            for word in range(words):
                await cpu.write(SEND_LAST if word == 4 < words < 9 else SEND, 999)
            await cpu.write(CONTROL, 1)
            if words % 3 == 0:
                assert await cpu.write(SEND_LAST, 999) == SLVERR
                assert await cpu.poll() == (0, 0, 0)
            await cpu.write(CONTROL, 0)
            assert await cpu.exchange([[1, 2]], rng) == [[1, 2]]

    simulate(link, program)


@pytest.mark.slow
@pytest.mark.parametrize("config", ["ecpix5-tensor", "k26-trail"])
def test_other_tools_read_the_files_of_a_mailbox(config, tmp_path, monkeypatch):
    monkeypatch.setattr(package, "Engine", Echo)
    assert main(["verilog", f"--config={config}", "--mailbox", f"--folder={tmp_path}"]) == 0
    files = {path.suffix: path for path in tmp_path.glob("tmesh_*_mailbox.*")}
    text = files[".v"].read_text("utf-8")
    assert findings(text).clean
    assert set(re.findall(r"^  (?:in|out)put (?:\S+ )?(?!s_axil)(\w+);", text, re.M)) == {
        *("aclk", "aresetn", "irq")
    }
    strict = "-std=c99", "-pedantic", "-Wall", "-Wextra", "-Wconversion", "-Wcast-align=strict"
    run(tmp_path, "gcc", *strict, "-Werror", "-fsyntax-only", files[".h"].name)
    compiler = RDLCompiler()
    compiler.compile_file(str(files[".rdl"]))
    registers = list(compiler.elaborate().top.registers())
    assert [r.absolute_address for r in registers if not r.has_sw_readable] == [SEND, SEND_LAST]
    assert f"a queue of {DEPTH} words" in files[".md"].read_text("utf-8")


@pytest.mark.parametrize("argument", ["tensor-step", "--part=k26"])
def test_only_an_engine_without_a_dma_gets_a_mailbox(argument, tmp_path, capsys):
    assert main(["verilog", argument, "--mailbox", f"--folder={tmp_path}"]) == 2
    assert "mailbox: " in capsys.readouterr().err


@pytest.fixture(scope="module")
def soft_core(tmp_path_factory):
    """The folder in which the example has run, its commands, and its output."""
    if not shutil.which("riscv64-unknown-elf-gcc"):
        pytest.skip("no RISC-V compiler (Debian: apt-get install gcc-riscv64-unknown-elf)")
    folder = tmp_path_factory.mktemp("soft_core")
    shutil.copytree(ROOT / "examples/core/soft_core", folder, dirs_exist_ok=True)
    commands = re.findall(r"^ \*     (.*)", (folder / "firmware.c").read_text("utf-8"), re.M)
    return folder, commands, run_as_printed(folder, commands)


def read_numbers(printed, label):
    return [int(number) for number in re.search(f"(?m)^{label}.*:(.*)", printed)[1].split()]


def step(pairs):
    """Return the golden model's step on packed `pairs` (..., 2, 4), under the example's U."""
    u = (ROOT_OF_SWAP.view(float).reshape(4, 4, 2) * 2**16).astype(np.int64)
    a, b = np.moveaxis(unpack_hermitian(pairs), -4, 0)
    return pack_hermitian(fixed.evolve(u, a, b, 16).states)


#: More words than either queue holds, from unaligned buffers; a short buffer; and a bad packet.
LONG_EXCHANGES = """
enum { PAIRS = 16 };
static int32_t numbers[12 * PAIRS];
static _Alignas(4) uint8_t sent[ENGINE_PACKET_BYTES(2 * PAIRS) + 1], got[512];

__attribute__((section(".start"))) void start(void) {
  ENGINE[ENGINE_INTERRUPT / 4] = 1;
  run(ENGINE_PUT_OPERATORS, engine_argument(8, 0, 0), unitary, 8);
  for (int n = 0; n < 8 * PAIRS; n++) numbers[n] = n % 4 < 2 ? HALF - 9 * n : 257 * n - 12000;
  uint32_t argument = engine_argument(PAIRS, 0, 0);
  uint32_t bytes = engine_pack(sent + 1, ENGINE_STEP, 0, argument, numbers, 2 * PAIRS);
  print("words sent:", (int32_t[]){bytes / 4}, 1);
  int32_t cut = engine_exchange(ENGINE, sent + 1, bytes, got, 27);
  print("cut:", (int32_t[]){cut, got[24], got[27]}, 3);
  engine_exchange(ENGINE, sent + 1, bytes - 4, got, sizeof got);
  print("status:", (int32_t[]){got[0]}, 1);
  engine_exchange(ENGINE, sent + 1, bytes, got + 2, sizeof got - 2);
  engine_unpack_quads(got + 2, numbers, 3 * PAIRS);
  print("results:", numbers, 12 * PAIRS);
  __builtin_trap();
}
"""


@pytest.mark.long
def test_the_soft_core_gets_the_golden_bits_within_3000_cycles_a_step(soft_core):
    folder, commands, printed = soft_core
    qubits = np.array([[2, 0, 0, 0], [1, 1, 1, 0], [1, 1, 0, -1]]) << 15
    for link in [[0, 1], [1, 2]] * 4:
        qubits[link] = step(qubits[link])
    assert read_numbers(printed, "qubits after") == qubits.ravel().tolist()
    assert read_numbers(printed, "one more step") == step(qubits[:2]).ravel().tolist()
    assert 0 < read_numbers(printed, "its cycles")[0] <= 3000

    source = folder / "firmware.c"
    head = source.read_text("utf-8").partition("__attribute__((section")[0]
    source.write_text(head + LONG_EXCHANGES, "utf-8")
    printed = run_as_printed(folder, [*commands[1:4], commands[-1]])
    n = np.arange(128).reshape(16, 2, 4)
    results = np.reshape(read_numbers(printed, "results"), (16, 3, 4))
    assert np.array_equal(results[:, :2], step(np.where(n % 4 < 2, 2**15 - 9 * n, 257 * n - 12000)))
    assert read_numbers(printed, "words sent")[0] > DEPTH
    assert read_numbers(printed, "cut") == [24 + 48 * 9, 0, 0]
    assert read_numbers(printed, "status") == [3]  # BAD_LENGTH
