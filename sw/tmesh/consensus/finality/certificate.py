"""Signed votes, and certificates that anyone with the keys can check."""

import dataclasses
import hashlib
import itertools
import unicodedata
from collections.abc import Iterable, Mapping
from functools import cached_property, lru_cache
from typing import Any, Self

import cbor2

from tmesh.consensus.finality.rules import Act, Vote, quorum, tolerated
from tmesh.consensus.finality.slot import RESOURCE_BYTES, Slot
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bitmasks import AGENTS, BYTES, bitmap, bits, packed, unpacked
from tmesh.consensus.wire.bls import BLS_SIGNATURE_BYTES
from tmesh.consensus.wire.encoding import NUMBERS, array, check_version, loaded, octets, shown
from tmesh.consensus.wire.encoding import number as integer
from tmesh.consensus.wire.keys import NO_SWARM, SIGNATURE_BYTES
from tmesh.fusion import Value
from tmesh.support.errors import InvalidCertificate, InvalidInput

#: Domain tags: the first item of signed or hashed bytes.
VOTE, DECISION, CERTIFICATE = "tmesh vote 1", "tmesh decision 2", "tmesh certificate 2"
VALUE_CERTIFICATE = "tmesh value certificate 1"
FIRST_DECISION, FIRST_CERTIFICATE = "tmesh decision 1", "tmesh certificate 1"

#: The most bytes of a label, and the most labels.
LABEL_BYTES, LABELS = 1 << 6, 1 << 10


@dataclasses.dataclass(frozen=True)
class Decision:
    """The subject of a vote: decision `number` about a `resource`, with its labels and deciders.

    `resource` is bytes that name the contested thing, such as a token. `agents` is the bitmask of
    the deciders, and `faults` of them may be Byzantine.

    Outcome i means `labels[i]`. Labels ascend by their UTF-8 bytes, so one set of labels gives one
    decision. Without labels, the outcome is itself a number. Raises `InvalidInput` for a field of
    the wrong type, size or range.
    """

    resource: bytes
    agents: int
    faults: int
    labels: tuple[str, ...] = ("no", "yes")
    number: int = 0

    def __post_init__(self) -> None:
        fields = {
            "resource": octets("resource", self.resource, most=RESOURCE_BYTES),
            "agents": _check_bitmask("agents", self.agents),
            "faults": integer("faults", self.faults),
            "labels": _check_labels(self.labels),
            "number": integer("number", self.number),
        }
        for name, value in fields.items():
            object.__setattr__(self, name, value)
        if not self.agents:
            raise InvalidInput("agents: the bitmap is empty")
        quorum(self.agents.bit_count(), self.faults)

    @classmethod
    def of_all(
        cls,
        resource: bytes,
        agents: int,
        faults: int | None = None,
        labels: tuple[str, ...] = ("no", "yes"),
        number: int = 0,
    ) -> "Decision":
        """Create a `Decision` in which the agents 0 to `agents` − 1 all vote.

        `faults` defaults to the most Byzantine agents that they can tolerate, ⌊(`agents` − 1)/3⌋.
        """
        agents = integer("agents", agents, least=1, below=AGENTS + 1)
        faults = tolerated(agents) if faults is None else faults
        return cls(resource, (1 << agents) - 1, faults, labels, number)

    @cached_property
    def id(self) -> bytes:
        """The SHA-256 of all fields, by which signatures name the decision."""
        return hashlib.sha256(cbor2.dumps([DECISION, *self.fields], canonical=True)).digest()

    @property
    def name(self) -> str:
        """The resource and number as readable text."""
        return Slot(self.resource, self.number).name

    @cached_property
    def slot(self) -> Slot:
        """The decision's `Slot`: its resource, NFC-normalised if it is text, and its number."""
        return Slot(self.resource, self.number).normalise()

    @property
    def fields(self) -> list[object]:
        """The decision as a list of plain values, to send in a message; `read` converts it back."""
        agents = packed(self.agents)
        return [self.resource, self.number, list(self.labels), agents, self.faults]

    @classmethod
    def read(cls, fields: object) -> "Decision":
        """Rebuild a decision from the list of plain values, `fields`, that a message carried.

        Raises `InvalidInput` if the list is malformed.
        """
        resource, number, labels, agents, faults = array("decision", fields, 5)
        labels = tuple(array("labels", labels))
        return cls(resource, unpacked("agents", agents), faults, labels, number)

    @property
    def quorum(self) -> int:
        """The number of signatures that a certificate needs."""
        return quorum(self.agents.bit_count(), self.faults)

    def is_of_all(self, agents: int, faults: int) -> bool:
        """Return whether this decision has the fault bound `faults`, and all `agents` as voters.

        `agents` is a count: the voters must be exactly the agents 0 to `agents` − 1.
        """
        return (self.agents, self.faults) == ((1 << agents) - 1, faults)

    def body(self, vote: Vote) -> bytes:
        """Return the bytes that an agent signs for a vote: deterministic CBOR (RFC 8949, 4.2.1).

        Raises `InvalidInput` for a vote that is not valid in this decision.
        """
        return _encode_vote(self.id, self.checked(vote))

    def checked(self, vote: object) -> Vote:
        """Return `vote` as a `Vote` if it is valid in this decision, or raise `InvalidInput`."""
        valid_vote = Vote.checked(*array("vote", vote, 3))
        integer("outcome", valid_vote.outcome, below=len(self.labels) or NUMBERS)
        return valid_vote

    def sign(self, signer: Signer, vote: Vote) -> bytes:
        """Sign a vote in this decision, and return the signature."""
        return signer.sign(self.body(vote))

    def holding(self, keys: KeySet, vote: Vote, signed: Mapping[int, bytes]) -> dict[int, bytes]:
        """Verify the signatures of `vote` in `signed`, and return the valid ones by author.

        A signature is valid only if its author is one of this decision's agents.
        """
        try:
            body = self.body(vote)
        except InvalidInput:
            return {}
        valid = keys.holding(body, signed)
        if len(valid) < len(signed) and keys.swarm == NO_SWARM and self._fits_first_release():
            first = FirstDecision(self.resource, self.agents, self.faults)
            valid = keys.holding(first.body(vote), signed) | valid
        return {
            author: signature for author, signature in valid.items() if self.agents >> author & 1
        }

    def _fits_first_release(self) -> bool:
        """Return whether this decision accepts votes in the format of T-MESH's first release.

        That release could only express decisions with the number 0 and the labels "no" and "yes".
        """
        return self.number == 0 and self.labels == Decision.labels


@dataclasses.dataclass(frozen=True, eq=False)
class FirstDecision(Decision):
    """A decision in the format of T-MESH's first release, to verify old votes and certificates.

    Its `id` is hashed as in that release, and any number is a valid outcome. It compares equal to
    the `Decision` with the same resource, agents and faults.
    """

    labels: tuple[str, ...] = ()

    @cached_property
    def id(self) -> bytes:
        """The SHA-256 of resource, agents and faults, as the first release computed it."""
        named = [FIRST_DECISION, self.resource, packed(self.agents), self.faults]
        return hashlib.sha256(cbor2.dumps(named, canonical=True)).digest()

    def __eq__(self, other: object) -> bool:
        return other == Decision(self.resource, self.agents, self.faults)

    def __hash__(self) -> int:
        return hash(Decision(self.resource, self.agents, self.faults))


@lru_cache(maxsize=1 << 10)
def _encode_vote(decision: bytes, vote: Vote) -> bytes:
    return cbor2.dumps([VOTE, decision, *map(int, vote)], canonical=True)


@dataclasses.dataclass(frozen=True)
class Certificate:
    """A quorum's signatures of one vote in a decision.

    Signatures of a commit vote make the decision final. Those of an attest vote form a lock.

    Anyone with the agents' public keys can verify the signatures. A verifier must also check that
    `decision` has the expected resource, agents and fault bound. `signers` is a bitmask of agents.
    `signatures` has 64 bytes for each signer, in order, or is one BLS aggregate of 96 bytes.
    """

    decision: Decision
    vote: Vote
    signers: int
    signatures: bytes

    def __post_init__(self) -> None:
        if not isinstance(self.decision, Decision):
            raise InvalidInput(f"decision must be a Decision, not {shown(self.decision)}")
        fields = {
            "vote": self.decision.checked(self.vote),
            "signers": _check_bitmask("signers", self.signers),
            "signatures": octets("signatures", self.signatures),
        }
        for name, value in fields.items():
            object.__setattr__(self, name, value)

    @classmethod
    def of(cls, decision: Decision, vote: Vote, signed: Mapping[int, bytes]) -> "Certificate":
        """Build a certificate from `signed`, the signatures of `vote` by author.

        It keeps only a quorum of them, from the lowest-numbered authors, and does not verify them.
        Raises `InvalidInput` for too few signatures, a signer outside the decision, or an enter
        vote.
        """
        authors = sorted(integer("author", author, below=AGENTS) for author in signed)
        authors = authors[: decision.quorum]
        if len(authors) < decision.quorum:
            raise InvalidInput(f"signed: {len(authors)} signatures, not {decision.quorum}")
        signers = bitmap(authors)
        for author in bits(signers & ~decision.agents):
            raise InvalidCertificate(f"agent {author} is not one of the decision's agents")
        signatures = [octets("signature", signed[author], SIGNATURE_BYTES) for author in authors]
        certificate = cls(decision, vote, signers, b"".join(signatures))
        if certificate.vote.act == Act.ENTER:
            raise InvalidInput("vote: signatures of enter prove nothing")
        return certificate

    @property
    def outcome(self) -> int:
        """The number of the outcome that is decided."""
        return self.vote.outcome

    @property
    def label(self) -> str:
        """The label of the outcome, or its number as text if the decision has no labels."""
        labels = self.decision.labels
        return labels[self.outcome] if labels else str(self.outcome)

    @property
    def value(self) -> Any:
        """The decided result, which is the winning outcome's label. Subclasses have other types."""
        return self.label

    @property
    def slot(self) -> Slot:
        """The slot that the certificate decides."""
        return self.decision.slot

    @property
    def final(self) -> bool:
        """Whether this is a final certificate (of commits) rather than a lock (of attestations)."""
        return self.vote.act == Act.COMMIT

    @property
    def signed(self) -> dict[int, bytes]:
        """A mapping from each signer's agent number to its signature.

        Raises `InvalidInput` if the certificate holds one aggregate signature instead.
        """
        if len(self.signatures) == BLS_SIGNATURE_BYTES:
            raise InvalidInput(
                "certificate: its votes are one aggregate, with no single signatures"
            )
        return split(self.signers, self.signatures)

    @cached_property
    def encoded(self) -> bytes:
        """The certificate as deterministic CBOR, with the signers as a bitmask."""
        return cbor2.dumps(self._list_fields(), canonical=True)

    @classmethod
    def decode(cls, data: bytes) -> "Certificate":
        """Parse a certificate from bytes, without checking its signatures; `verify` does that.

        The result is a `ValueCertificate` if the bytes certify a fused value. Raises
        `InvalidCertificate` for malformed or non-canonical bytes.
        """
        try:
            parts = array("certificate", loaded(data, BYTES))
            check_version(parts, CERTIFICATE, VALUE_CERTIFICATE, FIRST_CERTIFICATE)
            if parts[:1] == [FIRST_CERTIFICATE]:
                return _read_first_certificate(parts, data)
            value = octets("value", parts.pop()) if parts[:1] == [VALUE_CERTIFICATE] else None
            kind, fields, *vote, signers, signatures = array("certificate", parts, 7)
            if kind not in (CERTIFICATE, VALUE_CERTIFICATE):
                raise InvalidInput(f"it is of {shown(kind)}, not of {CERTIFICATE!r}")
            common = Decision.read(fields), Vote(*vote), unpacked("signers", signers), signatures
            if value is None:
                certificate = Certificate(*common)
            else:
                certificate = ValueCertificate(*common, Value.decode(value))
            if certificate.encoded != data:
                raise InvalidInput("the encoding is not canonical")
        except ValueError as error:
            raise InvalidCertificate(f"no certificate: {str(error)[:80]}") from None
        return certificate

    def verify(self, keys: KeySet) -> None:
        """Raise `InvalidCertificate` unless a quorum of the decision's agents signed it."""
        count = self.signers.bit_count()
        if self.vote.act == Act.ENTER or count < self.decision.quorum:
            act = self.vote.act.name.lower()
            raise InvalidCertificate(f"{count} signatures of {act} prove nothing")
        if self.decision.agents >> len(keys):
            raise InvalidCertificate(f"there are no more than {len(keys)} agents")
        self._check_signatures(keys)

    def _check_signatures(self, keys: KeySet) -> None:
        count = self.signers.bit_count()
        if len(self.signatures) != count * SIGNATURE_BYTES:
            raise InvalidCertificate(f"{count} signers, but {len(self.signatures)} bytes")
        valid = bitmap(self._select_valid(keys)) & self.decision.agents
        for author in bits(self.signers & ~valid):
            raise InvalidCertificate(f"agent {author} did not sign it")

    def _list_fields(self) -> list[object]:
        vote, signers = map(int, self.vote), packed(self.signers)
        if isinstance(first := self.decision, FirstDecision):
            subject = first.resource, packed(first.agents), first.faults
            return [FIRST_CERTIFICATE, *subject, *vote, signers, self.signatures]
        return [CERTIFICATE, self.decision.fields, *vote, signers, self.signatures]

    def _select_valid(self, keys: KeySet) -> dict[int, bytes]:
        return self.decision.holding(keys, self.vote, self.signed)


@dataclasses.dataclass(frozen=True)
class ValueCertificate(Certificate):
    """A certificate for a fused value, as a node returns it in the protocol *sections*.

    It proves that a quorum signed the value `verdict` for `slot`. The signatures do not cover the
    list of agents that may vote, so check that list with `tmesh.node.members.Swarm.verify`.

    If the value is a choice, `decision.labels` lists the winning label, and possibly losing ones.
    `outcome` is the winner's index in that list. Only the winner is signed.

    The node that returns the certificate adds four fields, which are neither signed nor encoded:

    - `late`: whether this robot's evidence came too late to be signed.
    - `stood`: whether the node's last provisional result equals the final one; None if it had none.
    - `own_value`: the result in this robot's own frame, or None if that is not available.
    - `warnings`: messages for the user about the result.
    """

    verdict: Value
    #: Whether the caller's evidence came too late to be signed.
    late: bool = dataclasses.field(default=False, compare=False)
    #: Whether the node's last provisional result was the final one; None without any.
    stood: bool | None = dataclasses.field(default=None, compare=False)
    #: The result in this robot's frame, if the witnesses referred to frames that include it.
    own_value: Any = dataclasses.field(default=None, compare=False)
    warnings: tuple[str, ...] = dataclasses.field(default=(), compare=False)

    def __post_init__(self) -> None:
        super().__post_init__()
        labels, outcome = _place_winner(self.slot, self.verdict, self.decision.labels)
        if (labels, outcome) != (self.decision.labels, self.outcome):
            raise InvalidInput("outcome: it is not that of the signed value")

    @classmethod
    def label_votes(
        cls, decision: Decision, vote: Vote, signers: int, signatures: bytes, verdict: Value
    ) -> Self:
        """Build a certificate from a quorum's `signatures` of the fused value `verdict`.

        If the value is a choice, the certificate lists `decision.labels` and the winning label,
        sorted by their UTF-8 bytes. Its `outcome` is the winner's index in that sorted list.
        """
        labels, outcome = _place_winner(decision.slot, verdict, decision.labels)
        labelled = dataclasses.replace(decision, labels=labels)
        return cls(labelled, vote._replace(outcome=outcome), signers, signatures, verdict)

    def with_labels(self, labels: Iterable[str]) -> Self:
        """Return a copy of this certificate whose list of options is `labels` plus the winner.

        This applies to a choice between labels. Only the winning label is signed, so the signatures
        stay valid.
        """
        placed, outcome = _place_winner(self.slot, self.verdict, labels)
        decision = dataclasses.replace(self.decision, labels=placed)
        vote = self.vote._replace(outcome=outcome)
        return dataclasses.replace(self, decision=decision, vote=vote)

    @property
    def label(self) -> str:
        """The result as short text: the winning label, if the question was a choice.

        For other questions it is the name of their kind, such as "point". Without a result it is
        "inconclusive".
        """
        if self.decision.labels:
            return super().label
        return "inconclusive" if self.value is None else self.verdict.kind

    @property
    def value(self) -> Any:
        """The decided result as a user's object, or None if the evidence was inconclusive.

        A choice gives a label, a point or direction an array, and an attitude a `Rotation`. Frames
        give a dict from agent to `Rotation`, and sightings a `Map`.
        """
        return self.verdict.result

    @property
    def backed(self) -> bool:
        """Whether enough witnesses took part for the kind's promise to hold."""
        return self.verdict.backed

    @property
    def contested(self) -> bool:
        """Whether a link was pruned from a map or frames, or a map has a suspect."""
        return self.verdict.contested

    @property
    def ambiguous(self) -> bool:
        """Whether a grossly different map or set of frames explains the evidence nearly as well."""
        return self.verdict.ambiguous

    @cached_property
    def slot(self) -> Slot:
        """The slot that the certificate decides."""
        return Slot(self.decision.resource, self.decision.number)

    def _list_fields(self) -> list[object]:
        return [VALUE_CERTIFICATE, *super()._list_fields()[1:], self.verdict.encoded]

    def _check_signatures(self, keys: KeySet) -> None:
        if keys.votes is None:
            super()._check_signatures(keys)
        elif self.signers & ~self.decision.agents:
            raise InvalidCertificate("a signer is not one of the decision's agents")
        elif not keys.votes.verify(self.signers, self._build_signed_bytes(), self.signatures):
            raise InvalidCertificate("its aggregate is not that of its signers")

    def _select_valid(self, keys: KeySet) -> dict[int, bytes]:
        return keys.holding(self._build_signed_bytes(), self.signed)

    def _build_signed_bytes(self) -> bytes:
        body_hash = hashlib.sha256(self.verdict.digest).digest()
        return self.slot.build_signed_bytes(self.vote.act, self.vote.epoch, body_hash)


def _read_first_certificate(parts: list[Any], data: bytes) -> Certificate:
    _, resource, agents, faults, *vote, signers, signatures = array("certificate", parts, 9)
    decision = FirstDecision(resource, unpacked("agents", agents), faults)
    certificate = Certificate(decision, Vote(*vote), unpacked("signers", signers), signatures)
    if certificate.encoded != data:
        raise InvalidInput("the encoding is not canonical")
    return certificate


def _place_winner(slot: Slot, verdict: Value, labels: Iterable[str]) -> tuple[tuple[str, ...], int]:
    """Return the sorted labels for a certificate of the value `verdict`, and the winner's index.

    If the value is a choice, the labels are `labels` plus its winning label. Any other kind of
    value gives no labels and index 0.

    One kind of choice differs: a `slot` that is reserved for a change of members. Its certificate
    approves that change, so the labels are always "no" and "yes", and "yes" wins.
    """
    if verdict.kind != "choice":
        return (), 0
    if slot.is_reserved:  # the value names the successor; callers of `amend` read "yes"
        return ("no", "yes"), 1
    ordered = sorted(set(labels), key=_utf8)
    spellings = (text for text in ordered if unicodedata.normalize("NFC", text) == verdict.result)
    winner = next(spellings, verdict.result)
    losers = [label for label in ordered if label != winner][: LABELS - 1]
    placed = tuple(sorted([winner, *losers], key=_utf8))
    return placed, placed.index(winner)


def split(signers: int, signatures: bytes, size: int = SIGNATURE_BYTES) -> dict[int, bytes]:
    """Split concatenated signatures of `size` bytes by author, given the bitmask `signers`."""
    each = (signatures[first : first + size] for first in range(0, len(signatures), size))
    return dict(zip(bits(signers), each, strict=True))


def _check_labels(labels: object) -> tuple[str, ...]:
    """Validate a decision's outcome labels, and return them as a tuple.

    Raises `InvalidInput` unless they are at most `LABELS` strings of at most `LABEL_BYTES` bytes
    each, in strictly ascending UTF-8 order.
    """
    texts = array("labels", labels)
    integer("labels", len(texts), below=LABELS + 1)
    for label in texts:
        if not isinstance(label, str):
            raise InvalidInput(f"labels: {shown(label)} is no text")
        octets("labels", _utf8(label), most=LABEL_BYTES)
    for a, b in itertools.pairwise(texts):
        if _utf8(a) >= _utf8(b):
            raise InvalidInput(f"labels: {shown(b)} does not come after {shown(a)}")
    return tuple(texts)


def _utf8(text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError:  # a lone surrogate
        raise InvalidInput(f"labels: {shown(text)} has no UTF-8") from None


def _check_bitmask(name: str, value: object) -> int:
    """Check that `value` is a bitmask of agents, which may be wider than 64 bits."""
    return integer(name, value, below=1 << AGENTS)
