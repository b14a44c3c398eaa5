"""State that all decisions of one agent share, such as its genesis, key and fraud proofs."""

import dataclasses
import itertools
from pathlib import Path

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.bitmasks import bitmap, bits
from tmesh.support.errors import InvalidProof
from tmesh_legacy.rounds.agent.effects import Effect, Exposed, Failed, Persist, Send
from tmesh_legacy.rounds.agent.history import Entry
from tmesh_legacy.rounds.agent.message import Exposure, Message, decode
from tmesh_legacy.rounds.agent.proof import Proof
from tmesh_legacy.rounds.agent.records import Record, RecordKind

#: A memo is cleared when it holds more checked statements than this.
REMEMBERED = 1 << 16

#: A memo drops its sent messages when more than this many are unreceived, as lost ones pile up.
UNREAD = 1 << 14

#: An agent with more neighbours does not pass proofs on: others ask for them. A proof takes
#: kilobytes, and many agents may find the same lie at once.
DIRECT = 32


@dataclasses.dataclass
class Memo:
    """A cache shared by the agents of one process, so that each statement is checked only once.

    - audits: whether each audited statement was right, by the statement's id.
    - entries: each accepted statement, by its id, with a summary of the statements that it cites.
    - sent: messages in transit between these agents, by their bytes, to save decoding them. It is
      None for an agent that does not share its cache.
    """

    audits: dict[bytes, bool] = dataclasses.field(default_factory=dict)
    entries: dict[bytes, Entry] = dataclasses.field(default_factory=dict)
    sent: dict[bytes, Message] | None = None

    def decode(self, data: bytes) -> Message:
        """Decode a message, from the cache if possible. Raises `InvalidInput` for bad bytes."""
        cached = self.sent.pop(data, None) if self.sent else None
        return decode(data) if cached is None else cached

    def trim(self) -> None:
        """Clear each cache that has outgrown its limit. This costs time, but changes no result."""
        if self.sent and len(self.sent) > UNREAD:
            self.sent.clear()
        if len(self.entries) > REMEMBERED:
            self.audits.clear()
            self.entries.clear()


@dataclasses.dataclass
class Context:
    """State that all decisions of one agent share.

    - effects: queued actions for the host, which the agent returns at the end of each call.
    - proofs: the fraud proof against each excluded agent. `generation` is a bitmask of these
      agents.
    - drawn: for each open decision, the neighbours that this agent exchanges statements with.
    - silent: agents that did not answer in time, and have made no statement since.
    - failed: whether the agent's device has computed a wrong result.
    - refused: the number of messages, statements and votes that broke a rule.
    """

    genesis: Genesis
    signer: Signer
    memo: Memo
    self_check: bool = True
    effects: list[Effect] = dataclasses.field(default_factory=list)
    proofs: dict[int, Proof] = dataclasses.field(default_factory=dict)
    drawn: dict[bytes, tuple[int, ...]] = dataclasses.field(default_factory=dict)
    silent: set[int] = dataclasses.field(default_factory=set)
    generation: int = 0
    failed: bool = False
    refused: int = 0

    @property
    def me(self) -> int:
        """The agent's number."""
        return self.signer.author

    @property
    def dense(self) -> bool:
        """Whether the agent has more than `DIRECT` neighbours, which makes forwarding costly.

        To save traffic, such an agent does not forward every fraud proof to its neighbours.
        """
        return self.genesis.neighbours[self.me].bit_count() > DIRECT

    def exclude(self, proof: Proof) -> None:
        """Store a verified fraud proof, and mark the agent that it convicts as excluded."""
        self.proofs[proof.author] = proof
        self.generation |= 1 << proof.author

    def do(self, effect: Effect) -> None:
        """Queue an effect for the host."""
        self.effects.append(effect)

    def send(self, other: int, message: Message) -> None:
        """Send a message to another agent."""
        if self.memo.sent is not None:
            self.memo.sent[message.encoded] = message
        self.do(Send(other, message.encoded))

    def expose(self, proof: Proof, source: int | None = None) -> None:
        """Verify a fraud proof, exclude the agent that it convicts, and forward the proof.

        `source` is the agent that sent the proof, if any. The proof goes to all agents that this
        one exchanges statements with. It also goes to this agent's other neighbours, except those
        that are neighbours of `source` and so should have it already.

        To save traffic, an agent with more than `DIRECT` (32) neighbours forwards no proof while it
        has an open decision. Its next statement names the excluded agent, and the statement's
        receivers then request the proof.

        Raises `InvalidProof` if the proof shows no fraud.
        """
        if proof.author in self.proofs:
            return
        proof.verify(self.genesis)
        self.exclude(proof)
        self.do(Persist(Record(RecordKind.PROOF, proof.decision.id, proof.encoded).encoded))
        self.do(Exposed(proof))
        if self.dense and self.drawn:
            return
        near = self.genesis.neighbours
        message = Exposure(self.me, proof)
        # The source's neighbours should have the proof already, so it spreads by shortest paths.
        # Drawn neighbours get it anyway, because they may have moved out of the source's range.
        others = bitmap(itertools.chain(*self.drawn.values()))
        others |= near[self.me] if source is None else near[self.me] & ~near[source]
        for other in bits(others & ~self.generation):
            if other != source:
                self.send(other, message)

    def accuse(self, proof: Proof) -> None:
        """Publish a fraud proof that this agent built against another agent.

        The proof is first verified in software. If that fails, this agent's device must have
        miscomputed an audit, so the device is marked as broken.
        """
        try:
            self.expose(proof)
        except InvalidProof as error:
            self.fail(f"an audit was wrong: {error}")

    def fail(self, reason: str) -> None:
        """Record that this agent's device miscomputes, so that the agent makes no more statements.

        The first call reports `reason` to the host, in a `Failed` effect.
        """
        if not self.failed:
            self.failed = True
            self.do(Failed(reason))


class VoterJournal:
    """A journal of an agent's votes in one decision, which lets the votes survive a restart.

    It does no I/O: each write becomes a `Persist` effect, which asks the host to store the bytes.
    The argument `records` has the journal's contents from before the restart.
    """

    path = Path("journal of an agent")

    def __init__(self, context: Context, head: bytes, records: list[bytes]) -> None:
        self._context, self._head, self.records = context, head, records

    def append(self, record: bytes) -> None:
        """Add `record` to the journal of votes, by queueing an effect for the host to store it."""
        self._context.do(Persist(self._head + record))
