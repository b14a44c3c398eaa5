"""An agent's records in batches, a node's beliefs, and the lines that describe a journal."""

import json

import cbor2
import pytest

from tests.sw.consensus.sections.bench import ATTESTS, EAST
from tests.sw.consensus.sections.harness import PAD, Swarm
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.records import Content, JournalEntry
from tmesh.node.storage import Journal, beliefs, records
from tmesh.node.storage.beliefs import Beliefs, uses_agent_numbers
from tmesh.node.storage.journal_reader import describe_journal, read_quorums
from tmesh.node.storage.records import Records
from tmesh.support.errors import InvalidInput

A, B = b"A" * 32, b"B" * 32

#: Records of 40 bytes: type, slot id and body.
A1, B1, A2 = b"\x12" + A + b"first 1", b"\x12" + B + b"other 1", b"\x13" + A + b"later 2"


class Log:
    """A journal in memory. `file` is what a reopened one would read."""

    def __init__(self, file=()):
        self.records, self.file, self.rewrites = list(file), list(file), 0

    def append(self, record):
        self.file.append(record)

    def rewrite(self, file):
        self.file, self.rewrites = list(file), self.rewrites + 1

    def read_batches(self):
        return list(map(cbor2.loads, self.file))


def test_the_records_since_the_last_write_share_one_entry():
    kept = Records(log := Log(), final=())
    for batch in ([A1, B1], [], [A2]):
        for record in batch:
            kept.add(record)
        kept.write()
    assert (log.read_batches(), list(kept)) == ([[A1, B1], [A2]], [A1, A2, B1])


@pytest.mark.parametrize(("largest", "sizes"), [(107, [2, 2, 1]), (106, [1] * 5), (9, [1] * 5)])
def test_an_entry_leaves_nine_bytes_for_each_header(monkeypatch, largest, sizes):
    monkeypatch.setattr(records, "LARGEST", largest)
    kept = Records(log := Log(), final=())
    for _ in range(5):
        kept.add(A1)
    kept.write()
    assert log.read_batches() == [[A1] * size for size in sizes]


@pytest.mark.parametrize(("final", "left", "rewrites"), [((), [A1, A2, B1], 0), ({A}, [B1], 1)])
def test_a_start_drops_the_records_of_final_slots(final, left, rewrites):
    log = Log([cbor2.dumps([A1, B1]), cbor2.dumps([A2])])
    assert list(Records(log, final)) == left
    assert (log.rewrites, log.records) == (rewrites, [])
    assert sorted(record for batch in log.read_batches() for record in batch) == sorted(left)


def test_the_journal_is_compacted_once_the_waste_exceeds_its_limit(monkeypatch):
    monkeypatch.setattr(records, "WASTE", 80)
    kept, rewrites = Records(log := Log(), final=()), []
    for _ in range(6):
        kept.add(A1)
        for slot_id in (A, B):
            kept.forget(slot_id)
        rewrites.append(log.rewrites)
    kept.add(B1)
    kept.write()
    assert (rewrites, log.read_batches()) == ([0, 0, 1, 1, 1, 2], [[B1]])


@pytest.mark.parametrize("entry", [cbor2.dumps(["text"]), cbor2.dumps(b"no list"), b"\xff"])
def test_an_entry_that_is_no_batch_is_refused(entry):
    with pytest.raises(InvalidInput):
        Records(Log([entry]), final=())


def test_a_journal_can_be_read_while_its_node_runs(tmp_path):
    swarm, path = Swarm(scripted=range(4)), tmp_path / "journal"
    lock = swarm.sign_certificate([0, 1, 3], ATTESTS, EAST)
    assert list(read_quorums(path, swarm.genesis)) == []
    with Journal(path) as journal:
        kept = Records(journal, final=())
        kept.add(JournalEntry(Content.BELIEF, Slot("dock", 2), b"abc").encode())
        kept.add(JournalEntry(Content.LOCK, PAD, lock.encoded).encode())
        kept.write()
        lines = ["dock #2: belief, 3 bytes", f"pad: lock, {len(lock.encoded)} bytes"]
        assert list(describe_journal(path)) == lines
        (read,) = read_quorums(path, swarm.genesis)
    assert (read.slot, read.value, read.signers, read.final) == (PAD, "east", 0b1011, False)


def test_the_last_belief_of_each_resource_survives_a_restart():
    stated = Beliefs(log := Log(), A)
    for resource, evidence in (("süd", "old"), ("dock", None), ("gone", "x"), ("su\u0308d", "new")):
        stated.store(resource, evidence)
    for resource in ("gone", "unknown"):
        stated.forget(resource)
    again = Beliefs(reopened := Log(log.file), B)
    assert (len(log.file), reopened.records) == (5, [])
    assert [Slot(name, 7) in again for name in ("süd", "dock", "gone")] == [True, True, False]
    assert [again.find(Slot(name)) for name in ("süd", "dock", "gone")] == [{"new": 1}, None, None]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [({"kind": "map"}, True), ({"kind": "frames"}, True), ({"frames": ""}, True), ({}, False)],
)
def test_maps_frames_and_evidence_in_a_common_frame_name_agents(fields, expected):
    assert uses_agent_numbers({"kind": "point", **fields}) == expected


@pytest.mark.parametrize(("genesis_id", "is_kept"), [(A, True), (B, False)])
def test_a_belief_that_names_agents_ends_with_its_genesis(caplog, genesis_id, is_kept):
    record = {"resource": "pad", "genesis": A.hex(), "kind": "map", "evidence": []}
    log = Log([json.dumps(record).encode()])
    assert (PAD in Beliefs(log, genesis_id), PAD in Beliefs(Log(log.file), A)) == (is_kept,) * 2
    assert caplog.messages == ["'pad': its belief ends, as it names the old members"] * (
        not is_kept
    )


def test_the_file_of_beliefs_is_compacted_beyond_twice_the_live_ones_and_a_margin(monkeypatch):
    monkeypatch.setattr(beliefs, "WASTE", 1)
    stated = Beliefs(log := Log(), A)
    for resource in ("dock", "mast", "pad"):
        stated.store(resource, "first")
    stated, lengths = Beliefs(log := Log(log.file), A), []
    for number in range(11):
        stated.store("pad", str(number))
        lengths.append(len(log.file))
    assert lengths == [4, 5, 6, 7, 8, 4, 5, 6, 7, 8, 4]
    again = Beliefs(Log(log.file), A)
    assert [again.find(Slot(name)) for name in ("dock", "pad")] == [{"first": 1}, {"10": 1}]
    assert json.loads(log.file[0])["genesis"] == A.hex()
