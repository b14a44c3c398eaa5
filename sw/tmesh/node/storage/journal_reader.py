"""Reading a node's journal without running its agent, to print it or to build a seal."""

from collections.abc import Iterable, Iterator
from pathlib import Path

from tmesh.consensus.finality import Act, Certificate
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.records import Content, JournalEntry
from tmesh.consensus.wire.encoding import loaded
from tmesh.legacy.rounds.agent.agent import opening
from tmesh.legacy.rounds.agent.proof import Proof
from tmesh.legacy.rounds.agent.records import Record, RecordKind
from tmesh.legacy.rounds.agent.statement import Statement
from tmesh.node.members import names_deciders_of
from tmesh.node.storage.journal import LARGEST
from tmesh.node.storage.records import stored


def read_quorums(path: Path, genesis: Genesis) -> Iterator[Certificate]:
    """Yield the locks and certificates that an agent recorded in its journal file at `path`."""
    for data in stored(path) if path.exists() else ():
        if genesis.sections is not None:
            entry = JournalEntry.decode(data)
            if entry.content in (Content.LOCK, Content.CERTIFICATE):
                yield SlotCertificate.decode(entry.body).to_labelled(genesis)
        elif (record := Record.decode(data)).kind == RecordKind.VOTES:
            _, proof = loaded(record.body, LARGEST)
            if proof and names_deciders_of(quorum := Certificate.decode(proof), genesis):
                yield quorum


def describe_journal(path: Path) -> Iterator[str]:
    """Yield a line for each record of a journal of either protocol."""
    records = stored(path)
    if records and records[0][:1] >= bytes([min(Content)]):
        return map(_describe_entry, map(JournalEntry.decode, records))
    return _describe_rounds(map(Record.decode, records))


def _describe_entry(entry: JournalEntry) -> str:
    description = f"{entry.content.name.lower()}, {len(entry.body)} bytes"
    for (form, epoch), _, body, _ in entry.read_items():
        description = (
            f"{form.name.lower()}{f' epoch {epoch}' if epoch else ''} {body.hex()[:32]}".strip()
        )
    return f"{entry.slot.name}: {description}"


def _describe_rounds(records: Iterable[Record]) -> Iterator[str]:
    names = dict[bytes, str]()
    for record in records:
        match record.kind:
            case RecordKind.OPENING:
                decision, z = opening(record)
                names[record.decision] = decision.name
                description = f"opening {' '.join(f'{opinion:+d}' for opinion in z)}"
            case RecordKind.VOTES:
                votes, proof = loaded(record.body, LARGEST)
                description = ", ".join(
                    f"{Act(act).name.lower()} epoch {epoch}"
                    + (f" outcome {outcome}" if act != Act.ENTER else "")
                    for act, epoch, outcome, _ in votes
                )
                description += ", with a proof" if proof else ""
            case RecordKind.STATEMENT:
                statement = Statement.decode(record.body)
                opinions = " ".join(f"{z:+d}" for z in statement.opinions.z)
                description = (
                    f"statement epoch {statement.place.epoch} round {statement.round}: {opinions}"
                )
            case RecordKind.PROOF:
                proof_ = Proof.decode(record.body)
                description = f"proof against agent {proof_.author}: {proof_.kind.name.lower()}"
        yield f"{names.get(record.decision, record.decision.hex()[:16])}: {description}"
