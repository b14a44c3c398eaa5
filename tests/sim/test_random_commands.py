"""Short random commands get the golden model's replies from each simulator of the small engine."""

import contextlib
import functools

import numpy as np
import pytest

from tmesh.core.config import CONFIGS
from tmesh.core.devices.link import SerialConnection
from tmesh.core.devices.netlist import NetlistConnection
from tmesh.core.devices.verilator import VerilatorConnection
from tmesh.core.isa.commands import TENSOR, Command
from tmesh.core.tensor import commands as tensor
from tmesh.core.tensor.commands import FRACTION, TRANSPOSED, WIDTH, Option, Pass, TileRun
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh_sim import operands
from tmesh_sim.board import SimulatedBoard
from tmesh_sim.engine_packets import answer_packets, packet
from tmesh_sim.tensor_packets import build_packet, fill_memories

CONFIG = CONFIGS["ulx3s-25f-tensor"]

#: The commands use only so many addresses at the start of each memory, so that they often meet.
CROWD = 8

#: The share of SOLVE with 4×4 matrices, which take as long as dozens of other commands.
LARGE_SHARE = 0.05

#: The commands that are sent without waiting for a reply.
BURST = 500


def draw_tile_run(rng):
    """Return a run of one tile, whose qubits lie outside it."""
    axis = rng.integers(2)
    first = rng.integers(16) & ~(3 << 2 * axis)
    kind = rng.integers(len(Pass)) | rng.choice([0, TRANSPOSED])
    line, qubit = rng.integers(16, 20, 2)
    return np.array([TileRun(kind, rng.integers(CROWD), axis, 0, first, 0, line, qubit)])


def draw_records(rng, command, count, options):
    match command:
        case Command.TILES:
            return draw_tile_run(rng)
        case Command.PUT_LINKS:
            first = rng.integers(CROWD, size=count)
            second = first + rng.integers(1, CROWD, count)
            return np.column_stack([first, second, *rng.integers(CROWD, size=(2, count))])
        case Command.SWEEP_OPERATORS:
            return rng.integers(2, size=(count, 4))
    quads = command.spec.quads.count_operands(options)
    if rng.random() < 0.2:
        return operands.integers(rng, (count, 4 * quads), WIDTH)
    return pack_hermitian(operands.states(rng, count * quads, FRACTION)).reshape(count, -1)


def draw_command(rng):
    """Return a packet of one or two records. About one in thirty has a bad header."""
    command = TENSOR[rng.integers(len(TENSOR))]
    spec = command.spec.quads
    options = int(rng.integers(256)) & spec.options
    if command == Command.SOLVE and rng.random() > LARGE_SHARE:
        options |= Option.SMALL
    is_sweep = command in (Command.SWEEP_OPERATORS, Command.SWEEP_ROTATIONS)
    address = int(rng.integers(2 if is_sweep else CROWD)) if spec.memory else 0
    if rng.random() < 1 / 30:
        address += tensor.list_capacities(CONFIG)[spec.memory]
    count = 1 + (rng.random() < 0.2)
    if not spec.operands:
        return packet(CONFIG, command, tensor.build_argument(count, options, address))
    records = draw_records(rng, command, count, options)
    return build_packet(CONFIG, command, records, options, address)


@functools.cache
def draw_exchange(count):
    """Return the words of `count` commands on filled memories, and those of the model's replies."""
    rng = np.random.default_rng(count)
    start = fill_memories(CONFIG, rng)
    start += [build_packet(CONFIG, Command.PUT_THRESHOLDS, rng.integers(9, size=(CROWD, 4)))]
    start += [packet(CONFIG, Command.WEIGH, tensor.build_argument(CROWD))]
    return answer_packets(CONFIG, start + [draw_command(rng) for _ in range(count)])


def split_bursts(words):
    ends = np.flatnonzero(words[:, -1]) + 1
    return np.split(words, ends[BURST - 1 : -1 : BURST])


@contextlib.contextmanager
def connect(device):
    with contextlib.ExitStack() as stack:
        if device == "board":
            connection = SerialConnection(stack.enter_context(SimulatedBoard(CONFIG)).path)
        else:
            connection = {"verilator": VerilatorConnection, "netlist": NetlistConnection}[device]()
        yield stack.enter_context(contextlib.closing(connection))


@pytest.mark.long_cases(count=[5_000, 100_000])
@pytest.mark.parametrize(
    ("device", "count"),
    [("verilator", 1_000), ("verilator", 100_000), ("board", 100_000), ("netlist", 5_000)],
)
def test_random_commands_get_the_replies_of_the_golden_model(device, count):
    """The netlist gets fewer, since 100,000 take it an hour."""
    with connect(device) as connection:
        for sent, expected in zip(*map(split_bursts, draw_exchange(count)), strict=True):
            words, last = sent[:, :-1].astype(np.uint32), sent[:, -1].astype(bool)
            replies = connection._exchange(words, last, len(expected))
            np.testing.assert_array_equal(replies, expected[:, :-1])
