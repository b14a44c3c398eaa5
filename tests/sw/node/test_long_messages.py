"""No message of a member blocks a node for long, and honest long messages still pass."""

import asyncio
import dataclasses
import itertools
import json
from unittest import mock

import cbor2
import pytest

import tmesh
from tests.sw.consensus.sections.harness import make_long_value
from tmesh.consensus.finality import Act, ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.fusion import Value
from tmesh.node import catch_up
from tmesh.node.home import Home
from tmesh.node.host import pulses
from tmesh.node.members import Swarm, check_sendable
from tmesh.node.network.envelope import Envelope, Subject
from tmesh.node.network.reach import Reach
from tmesh.support.errors import InvalidInput

from .handover.test_handover import certify_offline
from .handover.test_hostile_handover import deliver
from .swarms import make_swarm, now, running, simulated
from .test_streams import await_certificate, start_all

FLOOD = cbor2.dumps([[]] * 30_000)
CERTIFICATES = [catch_up.VERSION, int(catch_up.MessageKind.CERTIFICATES)]
EAST = tmesh.fuse(["east"]).verdict


def certify(folders, numbers, value=EAST, act=Act.COMMIT):
    """Return certificates or locks that three of the folders' members signed."""
    signers, deciders = (
        [Home(f).signer for f in folders[:3]],
        Home(folders[0]).swarm.genesis.deciders,
    )
    return [
        ValueCertificate(
            slot=slot,
            deciders=deciders[""],
            verdict=value,
            act=act,
            signers=0b111,
            signatures=b"".join(
                sign_item(signer, slot, Topic(Form(act), 1), value.digest).signature
                for signer in signers
            ),
        )
        for slot in (Slot("pad", number) for number in numbers)
    ]


@pytest.mark.parametrize(
    ("subject", "body"),
    [
        *((subject, FLOOD) for subject in Subject),
        (Subject.CATCH_UP, [*CERTIFICATES, [FLOOD]]),
        (Subject.CATCH_UP, [*CERTIFICATES, [b""] * 600]),
        (Subject.CATCH_UP, [catch_up.VERSION, int(catch_up.MessageKind.RANGES), FLOOD * 2]),
        (Subject.LOCKS, [FLOOD]),
        (Subject.GOSSIP, ["s1", b"pad", 0, [], 0, b"", b"", 0, [], FLOOD, b"", b""]),
    ],
    ids=lambda value: value.name if isinstance(value, Subject) else "",
)
@simulated
async def test_no_subject_makes_a_node_decode_more_fields_than_an_honest_message_has(
    tmp_path, subject, body
):
    decoded, loads = [], cbor2.loads

    def count_fields(value):
        return 1 + sum(map(count_fields, value)) if isinstance(value, list) else 1

    def note_decoded(*arguments, **options):
        decoded.append(count_fields(value := loads(*arguments, **options)))
        return value

    async with running(make_swarm(tmp_path, ledger=subject == Subject.LEDGER)[:1]) as (node,):
        with mock.patch("cbor2.loads", note_decoded):
            deliver(node, subject, body)
        assert (node.status()["refused"], sum(decoded) < 20) == (1, True)


@pytest.mark.parametrize("key", ["members", "earlier"])
@simulated
async def test_a_swarm_file_is_refused_at_its_first_bad_entry(tmp_path, key):
    async with running(make_swarm(tmp_path)[:1]) as (node,):
        fields = json.loads(node._home.swarm.model_dump_json()) | {key: [{"key": "bad"}] * 1000}
        with mock.patch("tmesh.support.settings._describe_error", return_value="bad") as describe:
            deliver(node, Subject.SWARM, json.dumps(fields).encode())
        assert (node.status()["refused"], describe.call_count < 5) == (1, True)


@pytest.mark.parametrize("subject", [Subject.SWARM, Subject.CANDIDATE], ids=lambda s: s.name)
@simulated
async def test_a_swarm_file_of_tiny_values_is_not_parsed(tmp_path, subject):
    text = json.dumps({"members": [[]] * 20_000}).encode()
    async with running(make_swarm(tmp_path)[:1]) as (node,):
        with mock.patch.object(Swarm, "model_validate_json") as parse:
            deliver(node, subject, text if subject == Subject.SWARM else [text, []])
        assert (node.status()["refused"], parse.called) == (1, False)


@pytest.mark.parametrize("subject", [Subject.SWARM, Subject.CANDIDATE], ids=lambda s: s.name)
@simulated
async def test_false_swarm_files_take_a_twentieth_of_a_node_s_time(tmp_path, subject):
    def parse_slowly(*_):
        asyncio.get_running_loop().now += 0.3
        raise InvalidInput("swarm: it is false")

    async with running(make_swarm(tmp_path)[:1]) as (node,):
        with mock.patch.object(Swarm, "parse_later", parse_slowly):
            end = now() + 57
            while now() < end:
                deliver(node, subject, b"{}" if subject == Subject.SWARM else [b"{}", []])
                await asyncio.sleep(0.1)
        assert node.status()["refused"] == 10


def test_a_megabyte_of_cards_can_be_sent(tmp_path):
    swarm = Home(make_swarm(tmp_path)[0]).swarm
    text = swarm.model_copy(update={"members": swarm.members * 820}).model_dump_json().encode()
    assert len(text) > 1 << 20
    check_sendable(text)


@simulated
async def test_a_replay_of_the_present_swarm_file_checks_no_card(tmp_path):
    async with running(make_swarm(tmp_path)[:1]) as (node,):
        with mock.patch.object(Swarm, "check") as check:
            deliver(node, Subject.SWARM, node._home.swarm.model_dump_json().encode())
        assert (node.status()["refused"], check.called) == (0, False)


@pytest.mark.parametrize("act", [Act.COMMIT, Act.ATTEST], ids=["catch-up", "handover"])
@simulated
async def test_a_node_parses_a_long_value_only_under_the_signatures_of_a_quorum(tmp_path, act):
    folders = make_swarm(tmp_path)
    [genuine] = certify(folders, [0], make_long_value(), act)
    certify_offline(folders, folders, None)
    async with running(folders[:1]) as (node,):

        def show(certificate):
            with mock.patch.object(Value, "decode", wraps=Value.decode) as decode:
                if act == Act.COMMIT:
                    deliver(node, Subject.CATCH_UP, [*CERTIFICATES, [certificate.encoded]])
                else:
                    deliver(node, Subject.LOCKS, [certificate.encoded])
            return mock.call(genuine.verdict.encoded) in decode.mock_calls, node.status()["refused"]

        assert show(dataclasses.replace(genuine, signatures=bytes(192))) == (False, 1)
        assert show(genuine) == (True, 1)


@pytest.mark.slow
@pytest.mark.parametrize("subject", [Subject.CATCH_UP, Subject.LOCKS], ids=lambda s: s.name)
@simulated
async def test_ticks_keep_their_pace_while_a_node_verifies_a_long_list(tmp_path, subject):
    """Each of 60 certificates takes 10 ms, as with aggregate votes on a small computer."""
    folders, loop, find_generation = (
        make_swarm(tmp_path),
        asyncio.get_running_loop(),
        Swarm.find_generation,
    )
    act = Act.COMMIT if subject == Subject.CATCH_UP else Act.ATTEST
    listed = [certificate.encoded for certificate in certify(folders, range(60), act=act)]
    body = [*CERTIFICATES, listed] if subject == Subject.CATCH_UP else listed
    certify_offline(folders, folders, None)
    verified = set()

    def verify_slowly(swarm, certificate):
        if swarm is nodes[0]._home.swarm:
            loop.now += 0.01
            verified.add(certificate.slot.number)
        return find_generation(swarm, certificate)

    async with running(folders) as nodes:
        streams = start_all([nodes[0], *nodes[2:]])
        await await_certificate(streams[0])
        with (
            mock.patch.object(Swarm, "find_generation", verify_slowly),
            mock.patch("time.perf_counter", loop.time),
        ):
            nodes[3]._transport.send(0, Envelope(subject, 1, cbor2.dumps(body)).encode())
            ends = [now()]
            while len(verified) < 60:
                await await_certificate(streams[0])
                ends.append(now())
    assert max(b - a for a, b in itertools.pairwise(ends)) < 0.3
    assert ends[-1] - ends[0] < 5


@simulated
async def test_a_node_catches_up_with_full_messages_of_certificates(tmp_path):
    folders = make_swarm(tmp_path)
    certificates = certify(folders, range(catch_up.WANTED + 1))
    async with running(folders[:1]) as (holder,):
        for certificate in certificates:
            holder._host.runtime.archive.add(certificate)
        holder._host.runtime.archive.write()
        async with running(folders[1:2]) as (node,):
            await asyncio.sleep(1)
            assert (node.status()["certificates"], node.status()["refused"]) == (513, 0)


def test_the_pulse_of_a_node_that_reaches_a_large_swarm_fits_its_bound():
    reach = Reach(agents := 70_000)
    reach.merge([[agent, 2**17, 2**16] for agent in range(agents)], now=2**14, neighbours=1)
    pulse = cbor2.dumps([reach.list_reachable(2**14), [bytes(16)] * 3])
    assert 12 * agents < len(pulse) <= pulses._PULSE_BYTES + pulses._ENTRY_BYTES * agents
