"""The stored data and results of 0.11.0 (9ef5dfa6), the first with transactions.

tests/released/9ef5dfa6/README.md describes the record.
"""

import asyncio
import dataclasses
import functools
import json
from pathlib import Path

import numpy as np
import pytest

import tmesh
from tests.compat.checks.commands import check_keys, run_for_answer, run_tmesh, run_to_json, verify
from tests.compat.checks.core import SMALL_ENGINE, hash_results, read_complex, run_call, to_words
from tests.compat.checks.exports import check_interface_and_bench
from tests.compat.checks.nodes import ask_socket, move_to_free_ports, read_metric_names, run_nodes
from tests.compat.checks.records import (
    RELEASED,
    check_stored_value,
    enter_release,
    hash_values,
    read_record,
)
from tests.compat.checks.values import check_run_certificates, check_verified_frames
from tests.waiting import await_condition, run_patiently
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.core.config import core_config
from tmesh.core.devices import attach_core
from tmesh.core.devices.client import PacketClient
from tmesh.core.devices.connection import Connection
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.isa import packets
from tmesh.core.tensor.commands import split_argument
from tmesh.core.tensor.golden import parallel_jacobi, sized_jacobi
from tmesh.fusion import Value, check_report, collapse, encode_evidence
from tmesh.node.storage import records

RECORD = RELEASED / "9ef5dfa6"
EXPECTED, VOTES, CALLS, PACKETS = read_record(RECORD, "expected", "votes", "calls", "packets")

#: The record's integer for the belief or the entropy 1.
BELIEF_SCALE = 2**16

ENGINES = SMALL_ENGINE, "ecpix5-tensor"
JOINT_CALLS = [
    name
    for name in EXPECTED["calls on engines"]
    if CALLS[name][0][0] in ("apply_gates", "evolve_hyperedges")
]


@pytest.fixture
def release(tmp_path, monkeypatch):
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture(scope="module")
def model():
    with tmesh.open_core("model", SMALL_ENGINE) as device:
        yield device


@functools.cache
def read_matrices():
    with np.load(RECORD / "matrices.npz") as archive:
        return {name: array.astype(np.int64) for name, array in archive.items()}


def read_array(name):
    return read_complex(read_matrices()[name])


def check_call(device, name):
    call, pin = CALLS[name]
    assert hash_results(run_call(device, *call, read_array=read_array)) == pin, name


def to_transaction(stored):
    if stored is None:
        return None
    name, belief = stored if isinstance(stored, list) else ("pay", stored)
    return tmesh.Transaction(name, belief / BELIEF_SCALE)


def pin_vote(fused):
    entropy = None if fused.entropy is None else round(fused.entropy * BELIEF_SCALE)
    value = fused.verdict
    return [value.encoded.hex(), value.digest.hex()[:16], [*fused.pruned], fused.witnesses, entropy]


def check_vote(device, name):
    """Collapse a stored vote as a node does, check its pin, and return the result."""
    vote = VOTES[name]
    evidence = map(to_transaction, vote["beliefs"])
    reports = {agent: encode_evidence(own, agent) for agent, own in enumerate(evidence)}
    fused = collapse(reports, len(reports), vote["faults"], device)
    assert pin_vote(fused) == vote["pin"], name
    return fused


def describe_value(value):
    fields = {"kind": value.kind, "backed": value.backed, "digest": value.digest.hex()}
    return dataclasses.asdict(value.result) | fields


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


# Results that stay


def test_reports_of_transactions_keep_their_bytes():
    for name, belief, report in EXPECTED["reports"]:
        assert encode_evidence(tmesh.Transaction(name, belief), 0).hex() == report
    for report in EXPECTED["false reports"]:
        with pytest.raises(tmesh.InvalidInput):
            check_report(bytes.fromhex(report), 0, 4)


@pytest.mark.parametrize("name", VOTES)
def test_a_vote_keeps_its_bits(name):
    vote = VOTES[name]
    fused = tmesh.fuse([*map(to_transaction, vote["beliefs"])], faults=vote["faults"])
    assert pin_vote(fused) == vote["pin"]


def test_a_nodes_collapse_keeps_its_bits(model):
    for name in EXPECTED["votes on engines"]:
        check_vote(model, name)


@pytest.mark.parametrize("name", CALLS)
def test_a_call_keeps_its_bits(name, model):
    check_call(model, name)


@pytest.mark.parametrize("call", EXPECTED["refused calls"], ids=lambda call: call[0])
def test_a_refused_call_is_still_refused(call, model):
    with pytest.raises(tmesh.InvalidInput):
        run_call(model, *call, read_array=read_array)


@pytest.mark.long_cases(config=ENGINES[1:])
@pytest.mark.slow
@pytest.mark.parametrize("config", ENGINES)
def test_votes_and_calls_keep_their_bits_on_a_verilated_engine(config):
    with tmesh.open_core("verilator", config) as device:
        for name in EXPECTED["votes on engines"]:
            assert not any(check_vote(device, name).host_operations.values())
        for name in JOINT_CALLS:
            check_call(device, name)


@pytest.mark.parametrize("config", ENGINES)
def test_a_board_with_the_released_bitstream_computes_on_the_chip(config):
    with attach_core(ReleasedBoard(config, PACKETS[config])) as device:
        for name in EXPECTED["votes on engines"]:
            assert not any(check_vote(device, name).host_operations.values())
        for name in JOINT_CALLS:
            check_call(device, name)


def test_the_released_bitstream_without_tiles_is_retired():
    with pytest.raises(tmesh.NotSupported, match="the bitstream is retired"):
        ReleasedBoard(SMALL_ENGINE, EXPECTED["engine without tiles"])


@pytest.mark.parametrize("words", EXPECTED["solvers"])
def test_a_solver_keeps_its_bits_and_flags(words):
    block, *options = words.split()
    size, f, vectors = (json.loads(option.partition("=")[2]) for option in options)
    matrices = read_matrices()[f"hard{size}"] >> 20 - f
    if block == "parallel-jacobi":
        spectrum = parallel_jacobi.eigh(matrices, vectors=vectors)
    else:
        spectrum = sized_jacobi.eigh(matrices, f, vectors=vectors)
    flags = "".join(map(str, spectrum.saturated + 2 * spectrum.unconverged))
    assert [hash_values(spectrum.values, spectrum.vectors), flags] == EXPECTED["solvers"][words]


@pytest.mark.parametrize("arguments", EXPECTED["tmesh glue"])
def test_glued_frames_keep_their_bits(arguments, release):
    glued = run_for_answer(f"glue {arguments}")
    glued["reasons"] = sorted(set(glued["reasons"]))
    check_stored_value(glued, EXPECTED["tmesh glue"][arguments])


def test_the_run_of_a_transaction_keeps_its_value_and_its_keys(release):
    run = run_to_json("run transaction --device model")
    check_keys("run transaction", run)
    certificate = SlotCertificate.decode(bytes.fromhex(run["answers"][0]["certificate"]))
    assert describe_value(certificate.verdict) == EXPECTED["run"]


@pytest.mark.long
@pytest.mark.parametrize("name", EXPECTED["blocks"])
def test_an_export_keeps_its_interface_and_passes_its_released_bench(name, release):
    check_interface_and_bench(name, EXPECTED["blocks"][name])


# Stored data


def test_values_of_transactions_keep_their_meaning():
    for encoded, released in EXPECTED["values"].items():
        value = Value.decode(bytes.fromhex(encoded))
        assert (value.encoded.hex(), describe_value(value)) == (encoded, released)


@pytest.mark.parametrize("config", PACKETS)
def test_released_packets_keep_their_replies(config):
    engine = EngineModel(core_config(config))
    for command, packet, reply in PACKETS[config]["packets"]:
        words = to_words(packet, PACKETS[config]["link"])
        assert engine.execute(words).tobytes().hex() == reply, command


@pytest.mark.long_cases(config=ENGINES[1:])
@pytest.mark.slow
@pytest.mark.parametrize("config", ENGINES)
def test_a_verilated_engine_gives_the_released_replies(config):
    with tmesh.open_core("verilator", config) as device:
        for command, packet, reply in PACKETS[config]["packets"]:
            words = to_words(packet, PACKETS[config]["link"])
            is_last = np.arange(len(words)) == len(words) - 1
            length = len(to_words(reply, PACKETS[config]["link"]))
            assert device.connection._exchange(words, is_last, length).tobytes().hex() == reply, (
                command
            )


def test_the_certificates_of_runs_verify_under_their_geneses(release):
    for name, released in EXPECTED["runs"].items():
        check_run_certificates(name, released)
    run = json.loads(Path("certificates/run.json").read_bytes())
    certificate = SlotCertificate.decode(bytes.fromhex(run["answers"][0]["certificate"]))
    certificate.verify(Genesis.decode(bytes.fromhex(run["genesis"])))
    assert describe_value(certificate.verdict) == EXPECTED["run"]


@pytest.mark.parametrize("file", EXPECTED["tmesh verify"])
def test_the_certificates_of_nodes_verify(file, release):
    released = EXPECTED["tmesh verify"][file]
    if released["kind"] == "frames":
        check_verified_frames(file, released)
    else:
        (result,) = verify(file)
        result.pop("error", None)
        check_stored_value(result, released)


@pytest.mark.parametrize("name", EXPECTED["journals"])
def test_a_journal_keeps_its_records(name, release):
    (path,) = Path("testnet", name).glob("*.journal")
    stored = [record.hex() for record in records.stored(path)]
    assert hash_values(stored) == EXPECTED["journals"][name]


async def check_final(node, released):
    certificate = await node.final(released["resource"], released["number"])
    assert certificate.verdict.encoded.hex() == released["verdict"]


@pytest.mark.parametrize("name", EXPECTED["agents"])
def test_a_node_finds_its_certificates_in_its_own_files(name, release):
    move_to_free_ports()
    stored = dict(EXPECTED["tmesh verify"])
    if name == "delta":
        del stored["certificates/missed.cert"]

    async def work():
        async with run_nodes([Path("testnet", name)]) as (node,):
            assert node.agent == EXPECTED["agents"][name]
            assert node.status()["swarm"] == EXPECTED["swarm"]
            assert node.status()["certificates"] == len(stored)
            for released in stored.values():
                await check_final(node, released)

    for _ in range(2):  # the first start may rewrite files
        run_patiently(work())


def test_a_node_serves_the_released_metrics(release):
    assert set(EXPECTED["metrics"]) <= read_metric_names(move_to_free_ports()[0])


@pytest.mark.slow
def test_the_nodes_catch_up_use_their_stored_beliefs_and_certify_new_frames(release):
    folders = move_to_free_ports()
    stored = EXPECTED["tmesh verify"]

    async def work():
        async with run_nodes(folders) as (alpha, *_, delta):
            await await_condition(lambda: delta.status()["certificates"] == len(stored))
            await check_final(delta, stored["certificates/missed.cert"])

            # Without the stored beliefs, one witness would leave the slot undecided.
            evidence = {"name": "pay Eve", "belief": 0.8}
            answer = await ask_socket(
                folders[0], "decide", resource="coin 9", kind="transaction", evidence=evidence
            )
            check_keys("socket decide", answer)
            check_stored_value(answer, EXPECTED["believed"])

            old = await ask_socket(folders[0], "certify_frames", evidence=None, number=0)
            check_keys("socket certify_frames", old)
            await asyncio.to_thread(run_tmesh, "node frames testnet --links links.csv --number 1")
            new = await alpha.final("frames", 1)
            assert new.verdict.encoded.hex() == stored["certificates/frames.cert"]["verdict"]

    run_patiently(work())
