"""The parsers of a node raise only declared errors, and no message or command stops a node."""

import asyncio
import contextlib
import json
import os
import socket
from functools import partial
from unittest import mock

import cbor2
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

import tmesh
from tests.sw.node.handover.test_handover import certify_offline
from tests.sw.node.handover.test_hostile_handover import sign_approvals, sign_rounds_lock
from tests.sw.node.swarms import InlineClock, make_rounds_swarm, make_swarm
from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import SectionRules, Team
from tmesh.consensus.sections import Slot, SlotCertificate
from tmesh.consensus.sections.frame import encode_frames
from tmesh.consensus.sections.items import OPENINGS, Form, Topic, sign_item
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.streams import StreamName
from tmesh.consensus.streams.message import TickMessage
from tmesh.consensus.wire.reconciliation import Reconciler
from tmesh.fusion import encode_evidence
from tmesh.fusion.plain import parse_evidence
from tmesh.node.catch_up import VERSION
from tmesh.node.control import Control
from tmesh.node.handover.seal import Seal
from tmesh.node.home import SETTINGS, Home
from tmesh.node.members import Swarm
from tmesh.node.network import multicast
from tmesh.node.network.envelope import Envelope, Subject
from tmesh.node.network.sender_keys import SenderKeys
from tmesh.payments import Output, Transfer
from tmesh.support.errors import InvalidInput

from .test_parsers import BOMBS, RUNS, inputs, limited

#: `make fuzz` sets the number of inputs. Without it, a few keep this file working.
EXAMPLES = RUNS if "TMESH_FUZZ" in os.environ else 20

OF_MULTICAST = (Subject.FRAME, Subject.SENDER_KEY)

EVIDENCE = [
    {"evidence": {"east": 0.7, "west": 0.3}},
    {"kind": "point", "evidence": [1, 2.5]},
    {"kind": "direction", "evidence": [1, 0, 0], "tolerance_degrees": 8, "frames": None},
    {"kind": "transaction", "evidence": {"name": "pay", "belief": 0.7}},
    {"kind": "attitude", "evidence": [1, 0, 0, 0]},
    {"kind": "frames", "evidence": {"1": [1, 0, 0, 0]}, "one_sided": True},
]
TRACK = {"track": {"resource": "pad", "hertz": 10, "max_age": 1}}
ODD_VALUES = [
    None,
    True,
    -1,
    1 << 32,
    10**400,
    1e308,
    float("nan"),
    "",
    "\ud800",
    "00",
    [],
    {},
    [[]],
]


def list_mutants(tree, values):
    """Yield copies of a tree in which one node is replaced by one of `values`."""
    yield from values
    if isinstance(tree, list | dict):
        for place in range(len(tree)) if isinstance(tree, list) else tree:
            for mutant in list_mutants(tree[place], values):
                copy = tree.copy()
                copy[place] = mutant
                yield copy


def is_cbor_array(data):
    try:
        return 0x80 <= data[0] < 0x98 and cbor2.dumps(cbor2.loads(data)) == data
    except cbor2.CBORError, ValueError:
        return False


def list_odd_encodings(data):
    """Return JSON or a CBOR array with an odd value in each place in turn.

    Other data stay as they are, even a random key that happens to start like JSON or CBOR.
    """
    if data.startswith(b'{"') and data.rstrip().endswith(b"}"):
        return [json.dumps(tree).encode() for tree in list_mutants(json.loads(data), ODD_VALUES)]
    if is_cbor_array(data):
        values = [None, True, -1, 1 << 20_000, "", b"", [], {}]
        return [cbor2.dumps(tree) for tree in list_mutants(cbor2.loads(data), values)]
    return [data]


class Bench:
    """Node 0 of a swarm with a team. It has the swarm's seals, and awaits the team's."""

    def __init__(self, place, runner, stack):
        self.runner, self.folders = runner, make_rounds_swarm(place / "voted")
        self.rounds_lock = sign_rounds_lock(self.list_signers(), b"old", ("a", "b"))
        certify_offline(
            self.folders, self.folders, SectionRules(teams=[Team(prefix="c/", agents=(1,))])
        )
        self.old_signers = self.list_signers()
        certify_offline(self.folders, self.folders, None)
        self.swarm = Home(self.folders[0]).swarm
        self.node = self.start_node(self.folders[0], stack)
        self.migrated_node = self.start_node(make_rounds_swarm(place / "migrated")[0], stack)
        self.ledger_node = self.start_node(make_swarm(place / "ledger", ledger=True)[0], stack)
        folder, neighbour, *_ = make_swarm(place / "multicast")
        self.multicast_neighbour = Home(neighbour).signer
        (folder / SETTINGS).write_text('listen = "127.0.0.1:1"\nmulticast = "lo"')
        unconnected = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        unconnected.setblocking(False)
        with mock.patch.object(multicast, "_join_group", return_value=unconnected):
            self.multicast_node = self.start_node(folder, stack)
        for signer in self.old_signers[1:]:
            part = [1, "", signer.author, 0, Seal.sign(signer, (1, ""), [], []).encoded]
            self.deliver_body(Subject.SEAL_PART, cbor2.dumps(part))

    def list_signers(self):
        return [Home(folder).signer for folder in self.folders]

    def start_node(self, folder, stack):
        node = tmesh.Node(folder)
        # No other member runs, so no datagram needs to leave.
        node._make_wire = lambda: mock.Mock(open=mock.AsyncMock())
        self.runner.run(node.__aenter__())
        stack.callback(lambda: self.runner.run(node.__aexit__()))
        return node

    def sign_quorum(self, form, resource, evidence):
        slot, topic, value = Slot(resource), Topic(form, 1), tmesh.fuse([evidence]).verdict
        signed = {
            s.author: sign_item(s, slot, topic, value.digest).signature for s in self.old_signers
        }
        return SlotCertificate.assemble(slot, topic, value, signed).to_labelled(self.swarm.genesis)

    def check_nodes(self):
        self.runner.run(asyncio.sleep(0.002))
        for node in (self.node, self.migrated_node, self.multicast_node, self.ledger_node):
            assert not node._host.stopped.done(), node._host.stopped.result()

    def deliver_message(self, message):
        for node in (self.node, self.migrated_node):
            self.runner.get_loop().call_soon(node._host.read, 1, message)
        self.check_nodes()

    def deliver_body(self, subject, body):
        if subject in (*OF_MULTICAST, Subject.LEDGER):
            node = self.ledger_node if subject == Subject.LEDGER else self.multicast_node
            message = Envelope(subject, 0, body).encode()
            self.runner.get_loop().call_soon(node._host.read, 1, message)
            self.check_nodes()
        else:
            self.deliver_message(Envelope(subject, self.swarm.generation, body).encode())

    def send_line(self, line):
        async def await_reply(node):
            reader, writer = asyncio.StreamReader(), mock.Mock(drain=mock.AsyncMock())
            reader.feed_data(line + b"\n")
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(0.001):
                    await Control(node, self.folders[0])._serve(reader, writer)

        for node in (self.node, self.migrated_node, self.ledger_node):
            self.runner.run(await_reply(node))
        self.check_nodes()

    def send_update(self, line):
        self.send_line(json.dumps(TRACK).encode() + b"\n" + line)

    def read_signed_seal(self, body):
        Seal.decode(self.old_signers[1].sign(body) + body, self.swarm)

    def list_targets(self):
        """Return the valid inputs and the reader of each target."""
        swarm, proposal = self.swarm, self.swarm.successor(self.swarm.members)
        text, proposed = swarm.model_dump_json().encode(), proposal.model_dump_json()
        locks = [self.rounds_lock, self.sign_quorum(Form.ATTEST, "locked", "east")]
        results = {"dock": "east", "meet": tmesh.Point([1]), "void": None}
        finals = [self.sign_quorum(Form.COMMIT, *result).encoded for result in results.items()]
        seal = Seal.sign(self.old_signers[1], (1, "c/"), [bytes(32)], locks).encoded
        approvals = sign_approvals(self.folders, proposal)
        opening = sign_item(self.list_signers()[1], Slot("pad"), OPENINGS, encode_evidence("a", 1))
        catch_up = {4: Reconciler([bytes(32)]).open(), 5: [Slot("dock").id], 6: finals}
        trees = {
            Subject.CATCH_UP: [[VERSION, *message] for message in catch_up.items()],
            Subject.PULSE: [[[[2, 5, 0]], [bytes(16)] * 3]],
            Subject.ENDORSEMENTS: [[[proposal.genesis.id, approvals]]],
            Subject.CANDIDATE: [[proposed.encode(), approvals]],
            Subject.LOCKS: [[lock.encoded for lock in locks]],
            Subject.SEAL_WANTED: [[1, "", b"\x0f", 0]],
            Subject.SEAL_PART: [[1, "c/", 1, 0, seal]],
            Subject.LEDGER: [[0, [0, 0, 3, bytes(8)]], [1, 0, 0, 0, bytes(8), 0]],
        }
        bodies = {subject: list(map(cbor2.dumps, valid)) for subject, valid in trees.items()}
        bodies[Subject.SWARM] = [text]
        bodies[Subject.GOSSIP] = [Gossip(Slot("pad"), items=(opening,)).encode()]
        heard = sign_item(self.multicast_neighbour, Slot("pad"), OPENINGS, opening.body)
        bodies[Subject.FRAME] = encode_frames(Gossip(Slot("pad"), items=(heard,)), 4, 1000)
        bodies[Subject.SENDER_KEY] = [SenderKeys(1).build_introduction(0, 0)]
        stream = StreamName.of("pad", 10)
        ticked = stream.sign_item(self.list_signers()[1], 1, Form.OPENING, bytes(16) + opening.body)
        bodies[Subject.STREAM] = [TickMessage(stream, 1, items=(ticked,)).encode()]
        updates = [json.dumps({"time": 1.5, **fields}).encode() for fields in EVIDENCE]
        calls = ("believe", "decide", "answer")
        commands = [{c: {"resource": "pad", "number": 1, **e}} for c in calls for e in EVIDENCE]
        commands += [
            {c: {"resource": "pad", "number": 1}} for c in ("final", "provisional", "forget")
        ]
        commands += [
            TRACK,
            {"believe": {"resource": "pad", "evidence": "east", "max_age": 5, "numbers": [1, 3]}},
            {"decide": {"resource": "pad", "evidence": "east", "number": "next"}},
            {"status": {}},
            {"watch": {}},
            {"questions": {}},
            {"amend": {"swarm": proposed}},
        ]
        order = {"amount": 1, "asset": "credit", "to": 1, "memo": "", "team": "", "timeout": 1}
        issue = Transfer([], [Output(bytes(32), "credit", 1)]).encode().hex()
        commands += [
            {"ledger": {"issue": order | {"id": "a"}}},
            {"ledger": {"pay": order | {"issuer": "0"}}},
            {"ledger": {"balance": {"owner": 2}}},
            {"ledger": {"submit": {"body": issue, "proofs": "0000"}}},
            {"ledger": {"receipt": {"id": "00" * 32}}},
        ]
        unicast = [subject for subject in Subject if subject not in (*OF_MULTICAST, Subject.LEDGER)]
        envelopes = [Envelope(s, swarm.generation, bodies[s][0]).encode() for s in unicast]
        return {
            **{s.name: (bodies[s], partial(self.deliver_body, s)) for s in Subject},
            "envelope": (envelopes, self.deliver_message),
            "control line": ([json.dumps(c).encode() for c in commands], self.send_line),
            "line of a stream": (updates, self.send_update),
            "signed seal": ([seal[64:]], self.read_signed_seal),
            "value certificate": (finals, lambda data: swarm.verify(Certificate.decode(data))),
            "swarm file": ([text], Swarm.parse),
            "evidence": ([json.dumps(fields).encode() for fields in EVIDENCE], read_evidence),
        }


def read_evidence(data):
    try:
        fields = json.loads(data)
    except ValueError:
        return
    if isinstance(fields, dict) and "evidence" in fields:
        encode_evidence(parse_evidence(fields), 0)


@pytest.fixture(scope="module")
def bench(tmp_path_factory):
    with asyncio.Runner(loop_factory=InlineClock) as runner, contextlib.ExitStack() as stack:
        yield Bench(tmp_path_factory.mktemp("nodes"), runner, stack)


PARSERS = ["signed seal", "value certificate", "swarm file", "evidence"]
WHOLE_INPUTS = ["envelope", "control line", "line of a stream"]


@pytest.mark.parametrize("name", [*PARSERS, *Subject.__members__, *WHOLE_INPUTS])
def test_hostile_bytes_raise_only_declared_errors_and_stop_no_node(bench, name):
    (valid, read), host = bench.list_targets()[name], bench.node._host
    declared = [InvalidInput] if name in PARSERS else []
    transfer = host.runtime.membership.transfer

    def try_input(data):
        transfer._downloads.clear()  # a finished download ignores further parts
        with limited(), contextlib.suppress(*declared):
            read(data)

    refused = host.describe()["refused"]
    for data in valid:
        read(data)
    assert host.describe()["refused"] == refused
    odd = [mutant for data in valid for mutant in list_odd_encodings(data)]
    for data in [*BOMBS.values(), *(odd if "TMESH_FUZZ" in os.environ else ())]:
        try_input(data)
    settings(max_examples=EXAMPLES, suppress_health_check=list(HealthCheck))(
        given(inputs(valid) | st.sampled_from(odd))(try_input)
    )()
