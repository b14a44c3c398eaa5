"""One agent's voting in one decision: the voting rules, with signatures and a journal added.

Memory is bounded: one Byzantine agent can make a voter store at most 167 votes. The voter keeps:

- Attestations and commits within `HORIZON` epochs of its current epoch. Two of each are kept per
  author and epoch, since two different ones already prove a lie.
- Each author's latest enter vote. A vote more than `HORIZON` epochs ahead is treated as an enter
  vote for its epoch.
- The lock of the highest epoch.

There is one exception to these limits. A quorum of equal votes in one message is counted in any
epoch, unless another outcome already has a quorum there. Agents therefore send all votes of an old
lock in one message.

The limits do not block progress. A lagging agent jumps to a later epoch once it sees a lock of that
epoch, or more agents there than can be Byzantine. Its neighbours then resend the votes it dropped.
"""

import dataclasses
import functools
import itertools
import operator
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple, Protocol, SupportsIndex, TypeVar, cast

import cbor2

from tmesh.consensus.finality.certificate import Certificate, split
from tmesh.consensus.finality.rules import (
    HORIZON,
    Act,
    Collapsed,
    Expired,
    Final,
    Heard,
    Message,
    Reply,
    Rules,
    Sign,
    Vote,
)
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bitmasks import AGENTS, BYTES, bitmap, bits, packed, unpacked
from tmesh.consensus.wire.encoding import array, loaded, number, octets
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.support.deprecation import warn_deprecated
from tmesh.support.errors import CorruptJournal, InvalidInput
from tmesh_legacy.rounds.certificate import RoundsCertificate
from tmesh_legacy.rounds.decision import Decision, FirstDecision

#: The most bytes of a voter's record.
LARGEST_RECORD = 1 << 17

#: The most distinct votes that a voter counts in one step, so that one journal record suffices.
TOGETHER = 32

#: The encoding of no votes, which most messages with statements carry.
NO_VOTES = cbor2.dumps([], canonical=True)


class VoteJournal(Protocol):
    """The interface of the durable storage for a `Voter`'s votes; see `storage.Journal`."""

    path: Path
    records: list[bytes]

    def append(self, record: bytes) -> None:
        """Write a record, and return only when it is on disk."""


#: Votes with the signatures of their authors, by author.
SignedVotes = Mapping[Vote, Mapping[int, bytes]]


class Signed(NamedTuple):
    """A vote with its author and signature. The first release passed votes as a list of these."""

    author: int
    vote: Vote
    signature: bytes


def _group_by_vote(votes: SignedVotes | Iterable[Signed]) -> SignedVotes:
    if isinstance(votes, Mapping):
        return votes
    warn_deprecated("a list of Signed", "pass {vote: {author: signature}}")
    grouped: dict[Vote, dict[int, bytes]] = {}
    for author, vote, signature in votes:
        grouped.setdefault(vote, {})[author] = signature
    return grouped


def pack(votes: SignedVotes | Iterable[Signed]) -> bytes:
    """Encode signed votes as CBOR for sending.

    `votes` maps each vote to its signatures by author. The encoding lists the votes in sorted
    order, each with a bitmask of its authors and their signatures.

    Raises `InvalidInput` if a vote has no signature, or if a vote, author or signature is
    malformed. Also raises it if the encoding exceeds the size limit `BYTES`.
    """
    votes = _group_by_vote(votes)
    if not votes:
        return NO_VOTES
    parts, checked = [], {Vote.checked(*vote): signed for vote, signed in votes.items()}
    for vote, signed in sorted(checked.items()):
        authors = sorted(number("author", author, below=AGENTS) for author in signed)
        signatures = [octets("signature", signed[author], SIGNATURE_BYTES) for author in authors]
        if not authors:
            raise InvalidInput("votes: nobody signed one")
        parts.append([*map(int, vote), packed(bitmap(authors)), b"".join(signatures)])
    return octets("votes", cbor2.dumps(parts, canonical=True), most=BYTES)


def unpack(data: bytes) -> SignedVotes:
    """Decode a message of signed votes, as `pack` encodes it, into signatures by vote and author.

    Raises `InvalidInput` for malformed or non-canonical bytes.
    """
    if data == NO_VOTES:
        return {}
    parts, votes, last = array("votes", loaded(data, BYTES)), dict[Vote, dict[int, bytes]](), None
    canonical = cbor2.dumps(parts, canonical=True) == data
    for part in parts:
        act, epoch, outcome, authors, signatures = array("vote", part, 5)
        vote, signers = Vote.checked(act, epoch, outcome), unpacked("authors", authors)
        octets("signatures", signatures, SIGNATURE_BYTES * signers.bit_count())
        canonical &= signers > 0 and packed(signers) == authors and (last is None or last < vote)
        last = vote
        votes[vote] = split(signers, signatures)
    if not votes or not canonical:
        raise InvalidInput("votes: the encoding is not canonical")
    return votes


@dataclasses.dataclass(frozen=True)
class Summary:
    """A list of the votes that an agent holds, without their signatures, to send to neighbours.

    A neighbour reads it to find the signatures that the agent lacks. `known` pairs each vote with
    the bitmask of its signers. Raises `InvalidInput` if a pair is malformed, or if the votes are
    repeated or not in ascending order.
    """

    known: tuple[tuple[Vote, int], ...]

    def __post_init__(self) -> None:
        known = []
        for entry in array("summary", self.known):
            vote, signers = array("summary", entry, 2)
            signers = number("signers", signers, least=1, below=1 << AGENTS)
            known.append((Vote.checked(*array("vote", vote, 3)), signers))
        if any(a[0] >= b[0] for a, b in itertools.pairwise(known)):
            raise InvalidInput("summary: votes are not in order, or twice")
        object.__setattr__(self, "known", tuple(known))

    def has(self, vote: Vote) -> int:
        """Return the bitmask of the agents known to have signed `vote`.

        For an enter vote, agents that entered a later epoch count too.
        """
        if vote.act == Act.ENTER:
            return self.reached([vote.epoch], acts=(Act.ENTER,))[vote.epoch]
        return self._signers.get(vote, 0)

    def reached(
        self, epochs: Iterable[int], agents: int = -1, acts: Container[Act] = tuple(Act)
    ) -> dict[int, int]:
        """Return, for each of `epochs`, a bitmask of the agents known to have reached that epoch.

        An agent has reached an epoch if this summary lists its vote in that epoch or a later one.
        Only agents in the bitmask `agents`, and only the types of vote in `acts`, are considered.
        """
        arrived, reached = 0, dict[int, int]()
        tallies = self._falling
        place = 0
        for epoch in sorted(epochs, reverse=True):
            while place < len(tallies) and tallies[place][0].epoch >= epoch:
                vote, signers = tallies[place]
                if vote.act in acts:
                    arrived |= signers & agents
                place += 1
            reached[epoch] = arrived
        return reached

    @cached_property
    def _signers(self) -> dict[Vote, int]:
        return dict(self.known)

    @cached_property
    def _falling(self) -> list[tuple[Vote, int]]:
        return sorted(self.known, key=lambda tally: tally[0].epoch, reverse=True)

    @cached_property
    def encoded(self) -> bytes:
        """The summary as deterministic CBOR."""
        parts = [[*map(int, vote), packed(signers)] for vote, signers in self.known]
        return cbor2.dumps(parts, canonical=True)

    @classmethod
    def decode(cls, data: bytes) -> "Summary":
        """Parse a summary from CBOR. Raises `InvalidInput` for malformed or non-canonical bytes."""
        known = []
        for entry in array("summary", loaded(data, BYTES)):
            *vote, signers = array("summary", entry, 4)
            known.append((Vote(*vote), unpacked("signers", signers)))
        summary = cls(tuple(known))
        if summary.encoded != data:
            raise InvalidInput("summary: the encoding is not canonical")
        return summary


_Constructor = TypeVar("_Constructor", bound=Callable[..., None])


def _accept_outcomes(construct: _Constructor) -> _Constructor:
    """Let `Voter` take the first release's argument `outcomes`, by keyword or after `signer`."""

    @functools.wraps(construct)
    def translate(
        self: "Voter", decision: Decision, keys: KeySet, signer: Signer, *rest: Any, **options: Any
    ) -> None:
        if rest and isinstance(rest[0], SupportsIndex):
            options["outcomes"], rest = rest[0], rest[1:]
        if "outcomes" in options:
            warn_deprecated("the argument `outcomes` of Voter", "give the Decision its labels")
            first = FirstDecision(decision.resource, decision.agents, decision.faults)
            if operator.index(options.pop("outcomes")) > 2 and first == decision:
                decision = first
        construct(self, decision, keys, signer, *rest, **options)

    return cast(_Constructor, translate)


class Voter:
    """One agent's voting in one decision: it signs its votes, and verifies and counts the others'.

    The voter appends events to the list `replies`, and the caller must act on them. `Begin`
    announces a new epoch, `Start` requests an epoch's timer, and `Final` announces the result. The
    voter sends nothing itself: the caller gets the votes to send from `lacking`.

    The agent's signatures are written to `journal` before they can be sent. After a restart with
    the same journal, the agent has all its votes, and the lock that justified its last commit. Each
    decision needs a separate journal.

    Each call writes its changes as one journal record before it applies them. After an ``OSError``
    the voter is therefore unchanged, and the call can be retried. Only `hear` may write several
    records, one for every 32 distinct votes; a retry continues after the last one written.
    """

    @_accept_outcomes
    def __init__(
        self,
        decision: Decision,
        keys: KeySet,
        signer: Signer,
        journal: VoteJournal | None = None,
    ) -> None:
        self.decision, self._keys, self._signer, self._journal = decision, keys, signer, journal
        self.me = signer.author
        if not decision.agents >> self.me & 1:
            raise InvalidInput(f"signer: agent {self.me} has no part in the decision")
        if decision.agents >> len(keys):
            raise InvalidInput(f"decision: agents without keys, there are {len(keys)}")
        if keys[self.me] != signer.public:
            raise InvalidInput(f"signer: its key is not that of agent {self.me}")
        if keys.swarm != signer.swarm:
            raise InvalidInput("signer: it signs for another swarm")
        proof = decision.quorum * SIGNATURE_BYTES + len(packed(decision.agents))
        proof += len(cbor2.dumps(decision.fields))
        if journal is not None and proof > LARGEST_RECORD // 2:  # the other half is for votes
            raise InvalidInput(f"journal: a proof of {proof} bytes does not fit into a record")
        self._rules = Rules(self.me, decision.agents, decision.faults)
        self._signatures: dict[Vote, dict[int, bytes]] = {}
        self.certificate: Certificate | None = None
        self.replies: list[Reply] = []
        own, certificates = self._read_journal()
        self.state, replies = self._rules.resume(vote for vote, _ in own)
        self._summary = self.state, Summary(self.state.tallies)  # of the state at hand
        draft = _Draft(self)
        for vote, signature in own:
            draft.store(vote, {self.me: signature})
        final = next((stored for stored in certificates if stored.final), None)
        if final is not None:
            draft.end(final)
        else:
            draft.act(replies)
            for lock in certificates:
                draft.hear(lock.vote, lock.signed)
        self._adopt(draft)

    @property
    def epoch(self) -> int:
        """The epoch that the agent is in."""
        return self.state.epoch

    @property
    def divided(self) -> bool:
        """Whether the agents disagree in epoch 1, so that the caller may end that epoch early.

        True once n − f agents have attested, and not all for the same outcome. Here n agents may
        vote, and up to f of them are Byzantine.

        After epoch 1 the result is always False. If every epoch could end early, one Byzantine vote
        could prevent a decision for ever, by ending each epoch before slow honest agents vote.
        """
        if self.epoch > 1:
            return False
        attested = [
            signers
            for vote, signers in self.state.tallies
            if vote.act == Act.ATTEST and vote.epoch == self.epoch
        ]
        agents = functools.reduce(operator.or_, attested, 0).bit_count()
        return (
            len(attested) > 1 and agents >= self.decision.agents.bit_count() - self.decision.faults
        )

    @property
    def tombstones(self) -> list[Vote]:
        """This agent's attestations of outcomes that lost; empty until the decision is final.

        The voter does not keep attestations more than `HORIZON` epochs away from its current epoch,
        so those are missing.
        """
        final = self.state.final
        if final is None:
            return []
        return sorted(
            vote
            for vote, signed in self._signatures.items()
            if vote.act == Act.ATTEST and vote.outcome != final.outcome and self.me in signed
        )

    def collapsed(self, outcome: int) -> None:
        """Attest `outcome` in the current epoch, because the agent's opinion has settled on it.

        The call does nothing if the decision is final, or if the agent has already attested in this
        epoch. An agent that has committed may attest only the outcome of the latest lock it knows.
        Raises `InvalidInput` for an outcome that this decision cannot have.
        """
        vote = self.decision.checked((Act.ATTEST, self.epoch, outcome))
        self._step(Collapsed(vote.epoch, vote.outcome))

    def expired(self, epoch: int) -> None:
        """Handle the end of an epoch's timer: enter the next epoch, unless the timer is stale."""
        self._step(Expired(number("epoch", epoch)))

    def hear(
        self,
        votes: SignedVotes | Iterable[Signed] | None = None,
        *,
        heard: SignedVotes | Iterable[Signed] = (),
    ) -> int:
        """Verify and count other agents' votes. Return the number of invalid signatures.

        `heard` is the first release's name of `votes`.
        """
        votes = _group_by_vote(heard if votes is None else votes)
        if self.state.final is not None:
            return 0
        refused, new = 0, dict[Vote, dict[int, bytes]]()
        for vote, signed in votes.items():
            known = self._signatures.get(vote, {})
            unknown = {
                author: signature for author, signature in signed.items() if author not in known
            }
            valid = self.decision.holding(self._keys, vote, unknown)
            refused += len(unknown) - len(valid)
            if valid:
                new[self.decision.checked(vote)] = valid
        ordered = sorted(new.items())
        for first in range(0, len(ordered), TOGETHER):
            draft = _Draft(self)
            for vote, signed in ordered[first : first + TOGETHER]:
                draft.hear(vote, signed)
            self._adopt(draft)
        return refused

    def settle(self, certificate: Certificate) -> None:
        """Adopt a final certificate from another agent.

        Raises `InvalidCertificate` if it does not verify, and `InvalidInput` if it is not final or
        belongs to another decision.
        """
        if certificate.decision != self.decision:
            raise InvalidInput("certificate: it is of another decision")
        if not (certificate.final and self._is_valid_vote(certificate.vote)):
            raise InvalidInput("certificate: it makes no outcome of this decision final")
        certificate.verify(self._keys)
        self.hear({certificate.vote: certificate.signed})

    @property
    def summary(self) -> Summary:
        """The `Summary` of the signatures that this voter holds."""
        state, summary = self._summary
        if state is not self.state:
            summary = Summary(self.state.tallies)
            self._summary = self.state, summary
        return summary

    def lacking(self, summary: Summary, limit: int | None = None) -> SignedVotes:
        """Select the vote signatures to send to a neighbour, whose `summary` lists those it has.

        Once the decision is final, the result is the certificate's signatures that the neighbour
        lacks. Until then, it is up to `limit` missing signatures, chosen by these sort keys:

        1. Signers that the neighbour has not yet seen reach the vote's epoch come first.
        2. Votes from epochs nearer to this agent's epoch come first.
        3. Among the signatures of one vote, this agent's comes first.

        A missing lock from a much earlier epoch is added whole, beyond `limit`. The neighbour would
        drop its votes if they arrived singly.
        """
        if self.certificate is not None:
            return self._select_final_proof(self.certificate, summary)
        missing = self._select_old_proof(summary)
        first, later = list[tuple[Vote, int]](), list[tuple[Vote, int]]()
        tallies, agents = dict(self.state.tallies), self.decision.agents
        epochs = {vote.epoch for vote in self._signatures}
        entered = summary.reached(epochs, agents, (Act.ENTER,))
        reached = summary.reached(epochs, agents)

        def urgency(vote: Vote) -> tuple[int, int]:
            return abs(vote.epoch - self.epoch), -vote.act

        for vote in sorted(self._signatures.keys() - missing.keys(), key=urgency):
            signed, known = self._signatures[vote], reached[vote.epoch]
            has = entered[vote.epoch] if vote.act == Act.ENTER else summary.has(vote)
            authors = [author for author in bits(tallies[vote] & ~has) if author in signed]
            authors.sort(key=lambda author: (author - self.me) % agents.bit_length())
            for author in authors:
                # A far vote counts only as an enter vote, so no summary ever lists it. Sorted by
                # urgency alone, the same few votes would fill every message.
                queue = later if known >> author & 1 else first
                queue.append((vote, author))
        for vote, author in (first + later)[:limit]:
            missing.setdefault(vote, {})[author] = self._signatures[vote][author]
        return missing

    def _select_final_proof(self, certificate: Certificate, summary: Summary) -> SignedVotes:
        """Return only those signatures of the final `certificate` that a neighbour is missing.

        `summary` lists the votes that the neighbour holds, with their signers. The result is empty
        if the neighbour already has a quorum of commits.
        """
        agents, quorum = self.decision.agents, self.decision.quorum
        for known, signers in summary.known:
            if known.act == Act.COMMIT and (signers & agents).bit_count() >= quorum:
                return {}
        has = summary.has(certificate.vote)
        missing = {
            author: signature
            for author, signature in certificate.signed.items()
            if not has >> author & 1
        }
        return {certificate.vote: missing} if missing else {}

    def _select_old_proof(self, summary: Summary) -> dict[Vote, dict[int, bytes]]:
        """Return the signatures of this agent's latest lock, if it is old and a neighbour lacks it.

        Agents drop single votes from long-past epochs, so an old lock must be sent whole. Old means
        at least `HORIZON` / 2 epochs ago. The result is empty if the lock is not that old. It is
        also empty if the neighbour's `summary` shows a lock of the same or a later epoch.
        """
        last = max(self.state.locks, default=None)
        if last is None or last.epoch > self.epoch - HORIZON // 2:
            return {}
        vote = Vote(Act.ATTEST, *last)
        signed = self._signatures.get(vote, {})
        later = any(
            known.act == Act.ATTEST
            and known.epoch >= last.epoch
            and signers.bit_count() >= self.decision.quorum
            for known, signers in summary.known
        )
        return {} if later or len(signed) < self.decision.quorum else {vote: dict(signed)}

    def _is_valid_vote(self, vote: Vote) -> bool:
        try:
            self.decision.checked(vote)
        except InvalidInput:
            return False
        return True

    def _step(self, message: Message) -> None:
        draft = _Draft(self)
        draft.step(message)
        self._adopt(draft)

    def _adopt(self, draft: "_Draft") -> None:
        """Write the pending changes in `draft` to the journal, and only then apply them."""
        record = draft.record()
        if record is not None and self._journal is not None:
            self._journal.append(record)
        known, counted = dict(self.state.tallies), dict(draft.state.tallies)
        for vote, signed in draft.signatures.items():
            self._signatures.setdefault(vote, {}).update(signed)
            known[vote] = known.get(vote, 0) | bitmap(signed)
        for vote, signers in known.items():  # keep no signatures that the rules do not count
            signed = self._signatures.get(vote, {})
            for author in bits(signers & ~counted.get(vote, 0)):
                signed.pop(author, None)
            if not signed:
                self._signatures.pop(vote, None)
        self.state, self.certificate = draft.state, draft.certificate
        self.replies += draft.replies

    def _read_journal(self) -> tuple[list[tuple[Vote, bytes]], list[Certificate]]:
        """Read the agent's signed votes and its certificates from the journal.

        Raises `CorruptJournal` for a malformed record, and `InvalidInput` for the journal of
        another decision or agent.
        """
        own, certificates = [], []
        for record in self._journal.records if self._journal is not None else ():
            try:
                votes, proof = read_record(record)
                signed = [(self.decision.checked(fields[:3]), fields[3]) for fields in votes]
                certificate = Certificate.decode(proof) if proof else None
            except (ValueError, TypeError, LookupError) as error:
                path = self._journal.path if self._journal is not None else ""
                raise CorruptJournal(f"{path}: no journal of a voter: {error}") from None
            for vote, signature in signed:
                if not self.decision.holding(self._keys, vote, {self.me: signature}):
                    raise InvalidInput("journal: it is of another decision, or of another agent")
                own.append((vote, signature))
            if certificate is not None:
                if certificate.decision != self.decision:
                    raise InvalidInput("journal: it is of another decision")
                certificate.verify(self._keys)
                certificates.append(certificate)
        return own, certificates


def read_record(record: bytes) -> tuple[list[Any], Any]:
    """Parse a record of a voter's journal into the voter's signed votes and a certificate.

    The certificate stays encoded as bytes, which are empty if the record has none.
    """
    content = loaded(record, LARGEST_RECORD)
    # The first release wrote a certificate alone, or one vote: act, epoch, outcome, signature.
    if isinstance(content, bytes) and content:
        return [], content
    if len(array("record", content)) == 4:
        return [content], b""
    votes, proof = array("record", content, 2)
    return array("votes", votes), proof


class _Draft:
    """Pending changes to a `Voter`, which take effect only once they are written to its journal.

    They are written as one record, which holds the agent's new votes. It may also hold the final
    certificate, or the lock that justified the agent's last commit. After a crash, the agent can
    thus still show that lock to other agents.
    """

    def __init__(self, voter: Voter) -> None:
        self._voter, self._rules = voter, voter._rules
        self.state, self.certificate = voter.state, voter.certificate
        self.signatures: dict[Vote, dict[int, bytes]] = {}
        self.replies: list[Reply] = []
        self._votes: list[Sequence[int | bytes]] = []
        self._proof: Certificate | None = None

    def hear(self, vote: Vote, signed: dict[int, bytes]) -> None:
        """Add a vote's verified signatures to this pending update, and run the voting rules."""
        self.store(vote, signed)
        self.step(Heard(vote, bitmap(signed)))

    def store(self, vote: Vote, signed: dict[int, bytes]) -> None:
        """Add a vote's verified signatures to this pending update, without counting the vote.

        Unlike `hear`, this triggers no reaction, such as a commit or a new epoch.
        """
        self.signatures.setdefault(vote, {}).update(signed)

    def end(self, final: Certificate) -> None:
        """Mark the decision as final after a restart, given its certificate from the journal."""
        tallies = dict(self.state.tallies)
        tallies[final.vote] = tallies.get(final.vote, 0) | final.signers
        known = tuple(sorted(tallies.items()))
        self.state = dataclasses.replace(self.state, tallies=known, final=final.vote)
        self.certificate = final
        self.store(final.vote, final.signed)

    def step(self, message: Message) -> None:
        """Run the voting rules on one input, and carry out the actions that they request."""
        self.state, replies = self._rules.step(self.state, message)
        self.act(replies)

    def act(self, replies: Iterable[Reply]) -> None:
        """Carry out `replies`, the actions that the voting rules request, in this pending update.

        For a `Sign` action, sign its vote; for a commit, also assemble the lock that justifies it.
        For a `Final` action, assemble the certificate. Every action except `Sign` is also queued
        for the code that uses the `Voter`.
        """
        for reply in replies:
            match reply:
                case Sign(vote):
                    signature = self._voter.decision.sign(self._voter._signer, vote)
                    self._votes.append([*map(int, vote), signature])
                    self.store(vote, {self._voter.me: signature})
                    if vote.act == Act.COMMIT:
                        self._prove(vote._replace(act=Act.ATTEST))
                case Final(vote):
                    self.certificate = self._prove(vote)
                    self.replies.append(reply)
                case _:
                    self.replies.append(reply)

    def record(self) -> bytes | None:
        """Encode the newly signed votes and any new lock or certificate as one journal record.

        Returns None if there is nothing to write.
        """
        if not self._votes and self._proof is None:
            return None
        proof = b"" if self._proof is None else self._proof.encoded
        return cbor2.dumps([self._votes, proof], canonical=True)

    def _prove(self, vote: Vote) -> Certificate:
        signed = self._voter._signatures.get(vote, {}) | self.signatures.get(vote, {})
        proof = RoundsCertificate.assemble(self._voter.decision, vote, signed)
        self._proof = proof
        return proof
