"""The fusion of a block: it judges the agenda of the block before, and lists the next agenda.

Validity is no belief. It is part of the *question*, which 2f + 1 witnesses must state alike, so an
honest member stands behind it. Only valid entries reach the four stages.

From version 2 on, a block also commits those new entries at once that enough witnesses vouch for.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import ClassVar, NamedTuple

import numpy as np

from tmesh.fusion.blocks.agenda import Agenda, encode_entries, fill_agenda, read_entries
from tmesh.fusion.blocks.header import BlockHeader, Tip, measure_header
from tmesh.fusion.blocks.report import BlockEvidence, Claims
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.encoding import Reader
from tmesh.fusion.kind import Diagnostics, Kind, Report, Testimony
from tmesh.fusion.transactions.kind import TransactionKind
from tmesh.fusion.transactions.stages import ABORT, COMMIT, run_batch
from tmesh.support.errors import InvalidInput

#: The stages take less time for this many beliefs than the check of one agenda's signatures.
_BRIEF_BELIEFS = 1024

#: The beliefs of all witnesses in one entry.
Row = tuple[float, ...]


class LedgerBlock(NamedTuple):
    """A block's value: its signed header, and the agenda whose root the header holds."""

    header: BlockHeader = BlockHeader()
    agenda: Agenda = Agenda()


class BlockKind(Kind[BlockEvidence, BlockEvidence, LedgerBlock]):
    """Decides a ledger's block. Without 2f + 1 witnesses of one question, the block is void."""

    version: ClassVar[int] = 1
    name = VERSIONS[version].kind
    code = VERSIONS[version].code
    evidence_type = BlockEvidence
    opcodes = TransactionKind.opcodes
    is_internal = True

    def accepts(self, evidence: object) -> bool:
        return isinstance(evidence, BlockEvidence) and evidence.version == self.version

    def encode_report(self, evidence: BlockEvidence, author: int) -> bytes:
        return evidence.encode()

    def read_report(self, reader: Reader) -> Report[BlockEvidence]:
        reading = BlockEvidence.read(reader, self.version)
        return Report(reading, options=reading.encode_question())

    def collapse(
        self, testimony: Testimony[BlockEvidence], core: FusionCore
    ) -> tuple[LedgerBlock, Diagnostics]:
        if not self.is_backed(LedgerBlock(), testimony):
            return LedgerBlock(BlockHeader(version=self.version)), Diagnostics()
        readings = list(testimony.readings.values())
        tip, claims = readings[0].tip, readings[0].claims
        authors = order_authors(testimony, tip.height)
        agenda = fill_agenda([testimony.readings[author].entries for author in authors])
        rows = zip(*(reading.beliefs for reading in readings), strict=True)
        judged = {place: row for place, row in enumerate(rows) if claims[place]}
        needed = _find_team(testimony).bit_count() - testimony.faults
        marked = dict(mark_entries(agenda, [reading.vouched for reading in readings], needed))
        outcomes = run_distinct(core, [*judged.values(), *marked.values()], testimony.faults)
        verdicts = resolve_rivals(claims, {place: outcomes[row] for place, row in judged.items()})
        marks = sum(1 << place for place, row in marked.items() if outcomes[row] == COMMIT)
        header = BlockHeader(tip, verdicts, agenda.root, len(agenda.entries), marks, self.version)
        return LedgerBlock(header, agenda), Diagnostics()

    def is_brief(self, reports: Collection[bytes]) -> bool:
        return sum(Tip.read(Reader(report[1:])).size for report in reports) <= _BRIEF_BELIEFS

    def is_backed(self, answer: LedgerBlock, testimony: Testimony[BlockEvidence]) -> bool:
        return super().is_backed(answer, testimony) and not testimony.is_tied

    def encode_answer(self, answer: LedgerBlock) -> bytes:
        assert answer.header.version == self.version
        return answer.header.encode() + encode_entries(answer.agenda.entries)

    def read_answer(self, reader: Reader) -> LedgerBlock:
        header = BlockHeader.read(reader, self.version)
        agenda = Agenda(read_entries(reader, header.size))
        if agenda.root != header.root:
            raise InvalidInput("the entries are not those of the signed root")
        return LedgerBlock(header, agenda)

    def cut_signed(self, answer: bytes) -> bytes:
        return answer[: measure_header(answer, self.version)]

    def to_result(self, answer: LedgerBlock) -> str:
        header = answer.header
        commits = header.verdicts.count(COMMIT)
        result = f"a block that commits {commits} of {header.parent.size} and lists {header.size}"
        return f"{result}, {header.marks.bit_count()} of them marked" if header.marks else result


class SecondBlockKind(BlockKind):
    """Decides a block of version 2."""

    version = 2
    name = VERSIONS[version].kind
    code = VERSIONS[version].code


def resolve_rivals(claims: Claims, outcomes: dict[int, int]) -> tuple[int, ...]:
    """Return each entry's verdict, from the `outcomes` of the stages by the valid entries' places.

    Only a commit takes its claims. In version 2, a refused entry therefore blocks no other. In
    version 1, it can still join two entries into one group, whose members all have the same claim.
    """
    verdicts = [ABORT] * len(claims)
    taken = set[int]()
    for place, outcome in outcomes.items():
        if taken.isdisjoint(claims[place]):
            verdicts[place] = outcome
            if outcome == COMMIT:
                taken.update(claims[place])
    return tuple(verdicts)


def mark_entries(
    agenda: Agenda, vouched: Sequence[Collection[bytes]], needed: int
) -> Iterator[tuple[int, Row]]:
    """Yield each marked entry's place and beliefs, from the leaves that each witness `vouched` for.

    The `needed` vouchers of an entry must vouch for all marked entries before it too. So one honest
    member vouches for them all, and has checked that no two are rivals.
    """
    common = {witness for witness, leaves in enumerate(vouched) if leaves}
    for place, leaf in enumerate(agenda.leaves if len(common) >= needed else ()):
        vouchers = {witness for witness in common if leaf in vouched[witness]}
        if len(vouchers) >= needed:
            common = vouchers
            yield place, tuple(float(witness in common) for witness in range(len(vouched)))


def order_authors(testimony: Testimony[BlockEvidence], height: int) -> list[int]:
    """Sort the witnesses, from the member whose place in the team is `height` modulo n."""
    team = _find_team(testimony)

    def count_turns(author: int) -> int:
        place = (team & (1 << author) - 1).bit_count()
        return (place - height) % team.bit_count()

    return sorted(testimony.readings, key=count_turns)


def run_distinct(core: FusionCore, rows: Sequence[Row], faults: int) -> dict[Row, int]:
    """Run the four stages once for each distinct row of beliefs, and return their outcomes."""
    if not (distinct := list(dict.fromkeys(rows))):
        return {}
    verdicts = run_batch(core, np.array(distinct), faults).verdicts
    return dict(zip(distinct, verdicts.tolist(), strict=True))


def _find_team(testimony: Testimony[BlockEvidence]) -> int:
    return testimony.members or (1 << testimony.agents) - 1
