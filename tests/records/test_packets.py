"""An engine answers the packets of each release as it did, and today's host drives its boards."""

import contextlib

import numpy as np
import pytest

import tmesh
from tests.records.checks.core import SMALL_ENGINE, check_call, to_words
from tests.records.checks.meshes import pin_value, read_meshes
from tests.records.checks.records import hash_values
from tests.records.checks.votes import check_vote
from tests.records.releases import V7, V8, V10, V11, each
from tmesh.core.config import core_config
from tmesh.core.devices import attach_core
from tmesh.core.devices.client import PacketClient
from tmesh.core.devices.connection import Connection
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.devices.verilator import VerilatorConnection
from tmesh.core.isa import packets
from tmesh.core.tensor.commands import split_argument
from tmesh.core.tensor.golden import instructions
from tmesh.fusion import collapse, encode_evidence

ENGINES = SMALL_ENGINE, "ecpix5-tensor"
PACKETS = V11.read("packets")
REQUESTS = V10.read("requests")
PINS = V10.read("pins")
JOINT_CALLS = [
    name
    for name in V11["calls on engines"]
    if V11.read("calls")[name][0][0] in ("apply_gates", "evolve_hyperedges")
]


def list_packets(record, engine):
    """Yield the name, the words and the reply's words of each stored packet."""
    if record is V8:  # these are the packets of its example in C
        stored = V8["swap.c"]
        for number, pair in enumerate(zip(stored["packets"], stored["replies"], strict=True)):
            yield str(number), *(to_words(digits, 32) for digits in pair)
        return
    stored = record.read("packets")[engine]
    for name, *pair in stored["packets"]:
        yield name, *(to_words(digits, stored["link"]) for digits in pair)


@each(
    "engine", {V8: [SMALL_ENGINE]} | {record: record.read("packets") for record in (V7, V10, V11)}
)
def test_the_golden_model_gives_the_released_replies(record, engine):
    model = EngineModel(core_config(engine), digest=1 if record is V7 else 0)
    for name, words, reply in list_packets(record, engine):
        assert model.execute(words).tobytes() == reply.tobytes(), name


@pytest.mark.slow
@pytest.mark.long_cases(engine=ENGINES[1:])
@each("engine", {record: record.read("packets") for record in (V7, V11)})
def test_a_verilated_engine_gives_the_released_replies(record, engine):
    with contextlib.closing(VerilatorConnection(engine)) as connection:
        for name, words, reply in list_packets(record, engine):
            is_last = np.arange(len(words)) == len(words) - 1
            assert connection._exchange(words, is_last, len(reply)).tobytes() == reply.tobytes(), (
                name
            )


@pytest.mark.parametrize("engine", ENGINES)
def test_an_engine_keeps_its_configuration(engine):
    fields, released = vars(core_config(engine)), V7.read("packets")[engine]["config"]
    kept = released.keys() & fields.keys() - {"clock_hz"}  # a board's clock follows its routing
    assert {key: fields[key] for key in kept} == {key: released[key] for key in kept}


def check_request(device, released):
    program = [
        getattr(instructions, name)(*(np.array(x) if isinstance(x, list) else x for x in arguments))
        for name, *arguments in released["program"]
    ]
    arrays = (np.array(released[key]) for key in ("qubits", "rotations", "links"))
    try:
        reply = device.run_request(instructions.LoopRequest(*arrays, program))
    except tmesh.NotSupported:
        assert released["may fall back"]
        assert device.connection
        return
    assert released["reply"] == {
        "qubits": hash_values(reply.qubits),
        "residuals": hash_values(reply.residuals),
        "steps": reply.steps,
        "saturations": reply.saturations,
    }


@pytest.mark.long_cases(device_name=["verilator"])
@pytest.mark.parametrize("device_name", ["model", "verilator"])
def test_a_nodes_collapse_and_released_requests_keep_their_bits(device_name):
    with tmesh.open_core(device_name, SMALL_ENGINE) as device:
        for name in V10["on engines"]:
            mesh = read_meshes()[name]
            reports = {i: encode_evidence(own, i) for i, own in enumerate(mesh.list_evidence())}
            fused = collapse(reports, mesh.agents, (mesh.agents - 1) // 3, device)
            assert pin_value(fused.verdict) == PINS[name]["fuse 5"][0]
        for request in REQUESTS.values():
            check_request(device, request)


def check_votes_and_joint_calls(core):
    for name in V11["votes on engines"]:
        assert not any(check_vote(core, name).host_operations.values())
    for name in JOINT_CALLS:
        check_call(core, V11, name)


@pytest.mark.slow
@pytest.mark.long_cases(engine=ENGINES[1:])
@pytest.mark.parametrize("engine", ENGINES)
def test_votes_and_calls_keep_their_bits_on_a_verilated_engine(engine):
    with tmesh.open_core("verilator", engine) as core:
        check_votes_and_joint_calls(core)


class ReleasedBoard(Connection):
    """The engine's model under a stored identity. A command that the release lacks fails."""

    name = "released"

    def __init__(self, config, released):
        super().__init__(config)
        self._engine, self._released = EngineModel(self.config), released
        self.client = PacketClient(self.config, self._exchange)
        self.client.identify(int(released["build"], 16))

    def close(self):
        pass

    def _exchange(self, words, last, answers):
        sent = np.split(words, np.flatnonzero(last) + 1)[:-1]
        return np.concatenate([words[:0], *map(self._answer, sent)])

    def _answer(self, packet):
        released = self._released
        (header,) = np.frombuffer(packet.tobytes(), packets.HEADER, count=1)
        _, options, _ = split_argument(int(header["argument"]))
        assert not options & ~released["options"][str(header["command"])]
        reply = self._engine.execute(packet)
        if header["command"] == released["IDENTIFY"]:
            identity = to_words(released["identity"][header["argument"]], released["link"])
            reply.flat[1:] = identity.flat[1:]  # the first integer echoes the tag
        return reply


@pytest.mark.parametrize("engine", ENGINES)
def test_a_board_with_the_released_bitstream_computes_on_the_chip(engine):
    with attach_core(ReleasedBoard(engine, PACKETS[engine])) as core:
        check_votes_and_joint_calls(core)


def test_the_released_bitstream_without_tiles_is_retired():
    with pytest.raises(tmesh.NotSupported, match="the bitstream is retired"):
        ReleasedBoard(SMALL_ENGINE, V11["engine without tiles"])
