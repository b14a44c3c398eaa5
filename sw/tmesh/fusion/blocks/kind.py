"""The fusion of a block: it judges the agenda of the block before, and lists the next agenda.

Validity is no belief. It is part of the *question*, which 2f + 1 witnesses must state alike, so an
honest member stands behind it. Only valid entries reach the four stages.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion.blocks.agenda import (
    Agenda,
    SignedTransfer,
    encode_entries,
    fill_agenda,
    read_entries,
)
from tmesh.fusion.blocks.header import BlockHeader, Tip, measure_header, read_count
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.encoding import Reader
from tmesh.fusion.kind import Diagnostics, Kind, Report, Testimony
from tmesh.fusion.transactions.kind import CERTAIN, TransactionKind
from tmesh.fusion.transactions.stages import ABORT, COMMIT, run_batch
from tmesh.support.errors import InvalidInput

#: The group of all invalid entries.
INVALID = 0

#: The stages take less time for this many beliefs than the check of one agenda's signatures.
_BRIEF_BELIEFS = 1024

_GROUP = np.dtype(">u2")
_BELIEF_BYTES = 3
_BELIEF_WEIGHTS = 256 ** np.arange(_BELIEF_BYTES)[::-1]


class BlockEvidence(NamedTuple):
    """A member's view of the agenda of `tip`, and the `entries` that it wants in the next one."""

    tip: Tip
    #: For each entry of the agenda: `INVALID`, or a number that it shares with its rivals.
    groups: Sequence[int]
    #: For each entry of the agenda: the probability that it should commit.
    beliefs: Sequence[float] | FloatArray
    entries: tuple[SignedTransfer, ...] = ()


class LedgerBlock(NamedTuple):
    """A block's value: its signed header, and the agenda whose root the header holds."""

    header: BlockHeader = BlockHeader()
    agenda: Agenda = Agenda()


class BlockKind(Kind[BlockEvidence, BlockEvidence, LedgerBlock]):
    """Decides a ledger's block. Without 2f + 1 witnesses of one question, the block is void."""

    name = "block"
    code = 131
    evidence_type = BlockEvidence
    opcodes = TransactionKind.opcodes
    needs_tensor_engine = True
    is_internal = True

    def encode_report(self, evidence: BlockEvidence, author: int) -> bytes:
        rounded = np.rint(np.asarray(evidence.beliefs, float) * CERTAIN).astype(np.int64)
        digits = (rounded[:, None] // _BELIEF_WEIGHTS % 256).astype(np.uint8)
        question = evidence.tip.encode() + np.array(evidence.groups, _GROUP).tobytes()
        entries = len(evidence.entries).to_bytes(2) + encode_entries(evidence.entries)
        return question + digits.tobytes() + entries

    def read_report(self, reader: Reader) -> Report[BlockEvidence]:
        tip = Tip.read(reader)
        groups = reader.read_bytes("the groups", _GROUP.itemsize * tip.size)
        digits = np.frombuffer(reader.read_bytes("the beliefs", _BELIEF_BYTES * tip.size), np.uint8)
        beliefs = digits.reshape(-1, _BELIEF_BYTES) @ _BELIEF_WEIGHTS / CERTAIN
        if beliefs.max(initial=0) > 1:
            raise InvalidInput("a belief is above 1")
        entries = read_entries(reader, read_count(reader))
        reading = BlockEvidence(tip, np.frombuffer(groups, _GROUP).tolist(), beliefs, entries)
        return Report(reading, options=tip.encode() + groups)

    def collapse(
        self, testimony: Testimony[BlockEvidence], core: CountingCore
    ) -> tuple[LedgerBlock, Diagnostics]:
        if not self.is_backed(LedgerBlock(), testimony):
            return LedgerBlock(), Diagnostics()
        readings = list(testimony.readings.values())
        tip, groups = readings[0].tip, readings[0].groups
        beliefs = np.column_stack([reading.beliefs for reading in readings])
        verdicts = judge_agenda(core, groups, beliefs, testimony.faults)
        authors = order_authors(testimony, tip.height)
        agenda = fill_agenda([testimony.readings[author].entries for author in authors])
        header = BlockHeader(tip, verdicts, agenda.root, len(agenda.entries))
        return LedgerBlock(header, agenda), Diagnostics()

    def is_brief(self, reports: Collection[bytes]) -> bool:
        return sum(Tip.read(Reader(report[1:])).size for report in reports) <= _BRIEF_BELIEFS

    def is_backed(self, answer: LedgerBlock, testimony: Testimony[BlockEvidence]) -> bool:
        return super().is_backed(answer, testimony) and not testimony.is_tied

    def encode_answer(self, answer: LedgerBlock) -> bytes:
        return answer.header.encode() + encode_entries(answer.agenda.entries)

    def read_answer(self, reader: Reader) -> LedgerBlock:
        header = BlockHeader.read(reader)
        agenda = Agenda(read_entries(reader, header.size))
        if agenda.root != header.root:
            raise InvalidInput("the entries are not those of the signed root")
        return LedgerBlock(header, agenda)

    def cut_signed(self, answer: bytes) -> bytes:
        return answer[: measure_header(answer)]

    def to_result(self, answer: LedgerBlock) -> str:
        header = answer.header
        commits = header.verdicts.count(COMMIT)
        return f"a block that commits {commits} of {header.parent.size} and lists {header.size}"


def judge_agenda(
    core: CountingCore, groups: Sequence[int], beliefs: FloatArray, faults: int
) -> tuple[int, ...]:
    """Return each entry's verdict, from its group and its row of `beliefs` (entries, witnesses).

    The first commit in a group aborts the rest. So rivals are resolved after their verdicts, and a
    rival that nobody believes in blocks no other.
    """
    verdicts = [ABORT] * len(groups)
    valid = [place for place, group in enumerate(groups) if group != INVALID]
    taken = set[int]()
    for place, verdict in zip(valid, _run_distinct(core, beliefs[valid], faults), strict=True):
        if groups[place] not in taken:
            verdicts[place] = verdict
            if verdict == COMMIT:
                taken.add(groups[place])
    return tuple(verdicts)


def order_authors(testimony: Testimony[BlockEvidence], height: int) -> list[int]:
    """Sort the witnesses, from the member whose place in the team is `height` modulo n."""
    team = testimony.members or (1 << testimony.agents) - 1

    def count_turns(author: int) -> int:
        place = (team & (1 << author) - 1).bit_count()
        return (place - height) % team.bit_count()

    return sorted(testimony.readings, key=count_turns)


def measure_question(tip: Tip) -> int:
    """Return the bytes of a report on the agenda of `tip`, without its new entries."""
    return 1 + len(tip.encode()) + (_GROUP.itemsize + _BELIEF_BYTES) * tip.size + 2


def _run_distinct(core: CountingCore, beliefs: FloatArray, faults: int) -> list[int]:
    """Run the four stages once for each distinct row of `beliefs`, and return all verdicts."""
    if not len(beliefs):
        return []
    keys = [row.tobytes() for row in beliefs]
    rows = {key: row for row, key in enumerate(keys)}
    verdicts = run_batch(core, beliefs[list(rows.values())], faults).verdicts
    by_key = dict(zip(rows, verdicts.tolist(), strict=True))
    return [by_key[key] for key in keys]
