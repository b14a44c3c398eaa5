"""The evidence, the result and the byte formats of a transaction."""

import dataclasses
import unicodedata
from collections.abc import Iterable, Mapping
from typing import Any, cast

import numpy as np

from tmesh.core.isa.opcodes import Opcode
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.encoding import Reader, encode_label, normalise_label, read_label
from tmesh.fusion.kind import Diagnostics, Kind, Report, Testimony
from tmesh.fusion.transactions.causes import Undecided
from tmesh.fusion.transactions.replay import replay_rounds
from tmesh.fusion.transactions.stages import ENTROPY_LIMIT, UNDECIDED, VERDICTS, Verdict, run_batch
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: The belief 1 in a report.
CERTAIN = 1 << 16


class _Spelling(str):
    """A name as its caller spelt it, which is not in NFC. It equals that name in any Unicode form.

    Programs compare it with their own text, and also with signed names, which are in NFC.
    """

    __slots__ = ()

    def __eq__(self, other: object) -> bool:
        return _compose(self) == _compose(other) if isinstance(other, str) else NotImplemented

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash(_compose(self))


def _compose(name: str) -> str:
    return unicodedata.normalize("NFC", _to_plain(name))


def _to_plain(name: str) -> str:
    """Return the text of any subclass of `str`. For a member of an enum, `str` gives its label."""
    return str.__str__(name) if isinstance(name, str) else str(name)


@dataclasses.dataclass(frozen=True)
class Transaction:
    """Evidence on whether a transaction should commit.

    Parameters
    ----------
    name
        Text of 1 to 64 bytes that identifies the transaction, such as its hexadecimal SHA-256.
        Agents sign it in Unicode's form NFC, and the caller gets its own spelling back.
    belief
        The probability from 0 to 1 that it should commit. A report rounds it to 16 bits.

    Raises
    ------
    InvalidInput
        For any other name or belief.
    """

    name: str
    belief: float

    def __post_init__(self) -> None:
        try:
            signed = normalise_label(self.name)
        except InvalidInput as error:
            raise InvalidInput(f"name: {error}") from None
        is_composed = unicodedata.is_normalized("NFC", self.name)
        object.__setattr__(self, "name", signed if is_composed else _Spelling(_to_plain(self.name)))
        object.__setattr__(self, "belief", checks.real("belief", self.belief))
        if not 0 <= self.belief <= 1:
            raise InvalidInput(f"belief must be from 0 to 1, not {self.belief}")


class _VerdictWord(str):
    """The word of a verdict. Plain text would let ``if result.verdict:`` pass for an abort."""

    __slots__ = ()

    def __bool__(self) -> bool:
        return self == "commit"


def spell_verdict(verdict: Verdict) -> Verdict:
    """Return a verdict as text that is true only for a commit."""
    return cast(Verdict, _VerdictWord(verdict))


@dataclasses.dataclass(frozen=True)
class Ruling:
    """The result of a transaction. Before you act on it, call its certificate's `commits`."""

    name: str  #: the name with most witnesses
    verdict: Verdict  #: "commit", "abort" or "undecided"; only the first is true

    def __post_init__(self) -> None:
        object.__setattr__(self, "verdict", spell_verdict(self.verdict))

    def __bool__(self) -> bool:
        return bool(self.verdict)


def is_ruling_on(ruling: Ruling, name: str) -> bool:
    """Compare the names in Unicode's NFC. Another implementation may have signed another form."""
    return _compose(ruling.name) == _compose(name)


class TransactionKind(Kind[Transaction, float, Ruling]):
    """Decides the transaction with most witnesses, by `tmesh.fusion.transactions.stages`."""

    name = "transaction"
    code = 130
    evidence_type = Transaction
    opcodes = (Opcode.EVOLVE, Opcode.EIGENVALUES_2)
    is_repeatable = False

    def encode_report(self, evidence: Transaction, author: int) -> bytes:
        belief = round(evidence.belief * CERTAIN)
        return encode_label(_compose(evidence.name)) + belief.to_bytes(3)

    def read_report(self, reader: Reader) -> Report[float]:
        name = read_label(reader)
        belief = reader.read_unsigned("the belief", 3, 0, CERTAIN) / CERTAIN
        return Report(belief, options=name.encode())

    def collapse(self, testimony: Testimony[float], core: FusionCore) -> tuple[Ruling, Diagnostics]:
        undecided = Ruling(testimony.options.decode(), "undecided")
        if testimony.is_tied:
            return undecided, Diagnostics(cause=Undecided.TIED_RIVAL)
        if not self.is_backed(undecided, testimony):
            return undecided, Diagnostics(cause=Undecided.TOO_FEW_WITNESSES)
        authors = np.array(list(testimony.readings))
        beliefs = np.array(list(testimony.readings.values()))
        [verdict], [kept], [entropy] = run_batch(core, beliefs[None], testimony.faults)
        diagnostics = Diagnostics(pruned=tuple(authors[~kept].tolist()), entropy=float(entropy))
        if verdict == UNDECIDED:
            cause = Undecided.NO_MAJORITY if entropy < ENTROPY_LIMIT else Undecided.NEAR_TIE
            diagnostics = dataclasses.replace(diagnostics, cause=cause)
        if testimony.traced:
            entropies = replay_rounds(core.open_model(), beliefs[kept]).entropies.tolist()
            diagnostics = dataclasses.replace(diagnostics, trace=tuple(enumerate(entropies)))
        return Ruling(undecided.name, VERDICTS[verdict]), diagnostics

    def is_backed(self, answer: Ruling, testimony: Testimony[float]) -> bool:
        return super().is_backed(answer, testimony) and not testimony.is_tied

    def make_provisional(self, answer: Ruling) -> Ruling:
        """Withhold a commit, since each side of a split could get one for its own rival."""
        return Ruling(answer.name, "undecided") if answer.verdict == "commit" else answer

    def list_labels(self, report: Report[float]) -> Iterable[str]:
        return [report.options.decode()]

    def explain_mismatch(self, answer: Ruling, evidence: Transaction) -> str | None:
        if is_ruling_on(answer, evidence.name):
            return None
        return f"the transaction {evidence.name!r} lost this slot to {answer.name!r}"

    def encode_answer(self, answer: Ruling) -> bytes:
        return encode_label(answer.name) + bytes([VERDICTS.index(answer.verdict)])

    def read_answer(self, reader: Reader) -> Ruling:
        name = read_label(reader)
        return Ruling(name, VERDICTS[reader.read_unsigned("the verdict", 1, 0, 2)])

    def to_result(self, answer: Ruling) -> Ruling:
        return answer

    def describe_evidence(self, evidence: Transaction) -> dict[str, Any]:
        return {"evidence": {"name": evidence.name, "belief": evidence.belief}}

    def parse_evidence(self, fields: Mapping[str, Any]) -> Transaction:
        data = fields["evidence"]
        if not isinstance(data, dict) or data.keys() != {"name", "belief"}:
            raise InvalidInput("evidence: a transaction has exactly the keys `name` and `belief`")
        return Transaction(**data)

    def describe_result(self, result: Ruling) -> dict[str, str]:
        return {"name": result.name, "verdict": result.verdict}
