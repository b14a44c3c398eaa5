"""Sweeps on the Verilated engine: its packets, and the calls of devices against `model`."""

import dataclasses
from collections.abc import Iterator

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh import CoreConfig, Device, density, open_device
from tmesh.core.config import CONFIGS
from tmesh.core.devices.client import EngineClient
from tmesh.core.devices.engine import EngineDevice
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import COUPLINGS
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion.sheaf.graph import Graph
from tmesh_legacy.sim.engine_packets import list_refused
from tmesh_legacy.sim.sweep_commands import draw_requests
from tmesh_sim.engine_packets import packet

BOARD = CONFIGS["ecpix5"]


@pytest.fixture(scope="module")
def core() -> Iterator[Device]:
    with open_device("verilator", BOARD) as device:
        yield device


class ModelledEngine(EngineDevice):
    """A host that expects one configuration, before the model of an engine of another one."""

    name, info = "modelled engine", None

    def __init__(self, built: CoreConfig, expected: CoreConfig = BOARD) -> None:
        super().__init__(expected)
        self.engine, self.commands = EngineModel(built), []
        self._client = EngineClient(expected, 1, self._exchange)
        self._client.identify()

    def _exchange(self, words, last, answers):
        packets = np.split(words, np.flatnonzero(last) + 1)[:-1]
        self.commands += [Command(sent[0, 0] & 0xFF) for sent in packets]
        return np.concatenate([words[:0], *map(self.engine.execute, packets)])


def draw_mesh(agents: int, links: int, sweeps: int, axes: int = 3, seed: int = 0) -> tuple:
    """Return the arguments of `run_sweeps` for random links."""
    rng = np.random.default_rng(seed)
    every_pair = np.transpose(np.triu_indices(agents, 1))
    pairs = every_pair[np.sort(rng.choice(len(every_pair), links, replace=False))]
    colours = Graph(agents, pairs).colour_links()
    order = np.argsort(colours, kind="stable")
    rotations = BOARD.q.quantise(Rotation.random(links, rng=rng).as_quat())
    rho = density(Rotation.random(agents * axes, rng=rng).apply([0, 0, 0.5]))
    states = BOARD.q.quantise(np.stack([rho.real, rho.imag], axis=-1))
    angles = rng.uniform(-3, 3, sweeps)
    couplings = BOARD.q.quantise(np.column_stack([np.cos(angles), np.sin(angles)]))
    coloured = ColouredLinks(pairs[order], rotations, colours[order])
    return states.reshape(agents, axes, 2, 2, 2), coloured, couplings


def check_against_model(device: Device, *arguments) -> None:
    expected = open_device("model", device.config).run_sweeps(*arguments)
    np.testing.assert_array_equal(device.run_sweeps(*arguments), expected)


def test_the_engine_gives_the_models_reply_to_good_and_bad_packets() -> None:
    small, rng = dataclasses.replace(BOARD, agents=13, links=12), np.random.default_rng(0)
    requests = []
    for scene in range(4):
        *before, last = draw_requests(small, rng, scene)
        requests += [*before, *list_refused(BOARD), last]
    requests += [(Command.READ_QUBIT, address, ()) for address in range(39)]
    sent = [packet(BOARD, *request, tag=tag) for tag, request in enumerate(requests)]
    expected = np.concatenate(list(map(EngineModel(BOARD).execute, sent)))
    ends = np.concatenate([np.arange(len(words)) == len(words) - 1 for words in sent])
    with open_device("verilator", BOARD) as fresh_core:
        replies = fresh_core._exchange(np.concatenate(sent), ends, len(expected))
    np.testing.assert_array_equal(replies, expected)


@pytest.mark.long
def test_a_full_unit_takes_four_cycles_a_step(core: Device) -> None:
    states, links, couplings = draw_mesh(1024, BOARD.links, 2)
    cycles = []
    for sweeps in (0, 1, 2):
        before = core.cycles
        check_against_model(core, states, links, couplings[:sweeps])
        cycles.append(core.cycles - before)
    # The links travel in the second call alone, so the third one differs from the first by steps.
    assert 4 <= (cycles[2] - cycles[0]) / (2 * 3 * BOARD.links) < 4.1


@pytest.mark.parametrize(
    ("agents", "links", "sweeps", "axes"),
    [(2, 1, COUPLINGS + 3, 3), (9, 36, 5, 3), (4, 0, 2, 3), (5, 6, 2, 1), (5, 6, 2, 4)],
)
def test_small_meshes_have_the_bits_of_the_model(
    core: Device, agents: int, links: int, sweeps: int, axes: int
) -> None:
    for seed in range(2):  # the second mesh must replace the resident one
        check_against_model(core, *draw_mesh(agents, links, sweeps, axes, seed))


def test_a_step_that_clips_is_repeated_on_the_matrix_path(core: Device) -> None:
    states, links, couplings = draw_mesh(4, 6, 2)
    states[:] = 0
    states[:, :, 0, 0, 0] = 1 << BOARD.f  # |0⟩⟨0| ⊗ |0⟩⟨0| has a 1, which K lacks
    check_against_model(core, states, links, couplings)


@pytest.mark.parametrize(("room", "written"), [(10, 10), (9, 10 + 2 * 2), (4, 3 * 10)])
def test_links_beyond_the_memory_stream_past_resident_qubits(room: int, written: int) -> None:
    device = ModelledEngine(dataclasses.replace(BOARD, links=room))
    check_against_model(device, *draw_mesh(6, 10, 3))
    assert device.commands.count(Command.WRITE_LINK) == written
    assert device.commands.count(Command.WRITE_QUBIT) == 6 * 3
    assert Command.MATRIX not in device.commands


def test_agents_beyond_the_memory_take_the_matrix_path() -> None:
    device = ModelledEngine(BOARD)
    states, links, couplings = draw_mesh(3, 2, 1)
    check_against_model(device, np.resize(states, (1025, 3, 2, 2, 2)), links, couplings)
    assert Command.SWEEP not in device.commands


def test_a_board_without_the_unit_serves_a_host_that_expects_one() -> None:
    built = CONFIGS["ulx3s-85f"]
    device = ModelledEngine(built, dataclasses.replace(built, links=8192))
    check_against_model(device, *draw_mesh(4, 5, 2))
    assert set(device.commands) == {Command.IDENTIFY, Command.MATRIX}
