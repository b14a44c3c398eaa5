"""The protocol *rounds* as a node sees it; `tmesh.node.protocols` describes the interface."""

import hashlib
import unicodedata
from collections.abc import Iterable, Iterator, Sequence

from tmesh.consensus.finality import Act, Certificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire.encoding import loaded
from tmesh.core.config import CoreConfig
from tmesh.fusion import KINDS, Choice, Value
from tmesh.node.members import names_deciders_of
from tmesh.node.protocols import NodeProtocol
from tmesh.node.storage.journal import LARGEST
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.agent.agent import opening
from tmesh_legacy.rounds.agent.proof import Proof
from tmesh_legacy.rounds.agent.records import Record, RecordKind
from tmesh_legacy.rounds.agent.statement import Statement
from tmesh_legacy.rounds.decision import build_decision, succession
from tmesh_legacy.rounds.host import RoundsHost
from tmesh_legacy.rounds.rules import SwarmRules


class Rounds(NodeProtocol):
    """The protocol *rounds*. Beyond the interface, it hands out the types of released arguments."""

    host, arithmetic = RoundsHost, 1
    rules_type = SwarmRules
    build_decision = staticmethod(build_decision)

    def __init__(self, genesis: Genesis) -> None:
        self._genesis, self.f, self.beat = genesis, genesis.rules.f, genesis.rules.beat

    async def prepare(self) -> None:
        _ = self._genesis.rules.certain  # it takes a fifth of a second

    def accepts_device(self, config: CoreConfig) -> bool:
        return config.f == self.f

    def name_slot(self, resource: str, number: int) -> Slot:
        return Slot(resource.encode(), number)  # *rounds* signs text as it was given

    def read_quorums(self, records: Iterable[bytes]) -> Iterator[Certificate]:
        for record in map(Record.decode, records):
            if record.kind == RecordKind.VOTES:
                _, proof = loaded(record.body, LARGEST)
                if proof and names_deciders_of(quorum := Certificate.decode(proof), self._genesis):
                    yield quorum

    @staticmethod
    def describe_records(records: Iterable[bytes]) -> Iterator[str]:
        names = dict[bytes, str]()
        for record in map(Record.decode, records):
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
                    place = f"epoch {statement.place.epoch} round {statement.round}"
                    opinions = " ".join(f"{z:+d}" for z in statement.opinions.z)
                    description = f"statement {place}: {opinions}"
                case RecordKind.PROOF:
                    fraud = Proof.decode(record.body)
                    description = f"proof against agent {fraud.author}: {fraud.kind.name.lower()}"
            yield f"{names.get(record.decision, record.decision.hex()[:16])}: {description}"

    @staticmethod
    def make_key(certificate: Certificate, *, inherited: bool = False) -> bytes:
        if not inherited:
            return certificate.decision.id
        # Two geneses of *rounds* may have certified different outcomes of one decision.
        return hashlib.sha256(certificate.decision.id + certificate.outcome.to_bytes(4)).digest()

    @staticmethod
    def approves(certificate: Certificate, genesis: Genesis, successor: Genesis) -> bool:
        return certificate.decision == succession(genesis, successor) and certificate.value == "yes"

    @staticmethod
    def list_values(quorums: Sequence[Certificate]) -> list[Value]:
        """Return a choice for each outcome; each list of a slot's outcomes was decided apart."""
        labels = sorted({unicodedata.normalize("NFC", quorum.label) for quorum in quorums})
        return [Value.from_answer(KINDS["choice"], label, backed=False) for label in labels]

    @staticmethod
    def find_conflict(quorums: Sequence[Certificate], *, is_final: bool) -> str | None:
        """Report two different outcomes, or a locked one that is no valid choice in *sections*."""
        labels = [value.result for value in Rounds.list_values(quorums)]
        if len(labels) > 1:
            return f"conflict: rounds decided or locked it as {' and as '.join(map(repr, labels))}"
        if not is_final:
            try:
                Choice(labels[0])
            except InvalidInput as error:
                return f"rounds locked it, but {error}"
        return None

    @staticmethod
    def list_adversaries() -> Iterable[str]:
        """Return the kinds of Byzantine agent that *rounds* has."""
        from tmesh_legacy.rounds import adversaries  # honest nodes never load it

        return adversaries.names()
