"""Packs one decision's statements and votes into messages for the neighbours."""

from collections.abc import Iterator, Sequence

from tmesh_legacy.rounds.agent.context import Context
from tmesh_legacy.rounds.agent.message import Bundle
from tmesh_legacy.rounds.agent.statement import Statement
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.voter import SignedVotes

#: Statements beyond these bytes go into a further message.
MESSAGE_BYTES = 1 << 18


class Outbox:
    """Sends one decision's statements and votes to other agents.

    A receiver may not know of the decision yet, so messages also carry its description. The bitmask
    `acquainted` marks the agents known to have that description; messages to them omit it.
    """

    def __init__(self, context: Context, decision: Decision) -> None:
        self._context, self._decision, self.acquainted = context, decision, 0
        self._last = Bundle(context.me, decision.id)

    def send(self, other: int, statements: Sequence[Statement], votes: SignedVotes) -> None:
        """Send statements and votes to agent `other`, in as many messages as they need."""
        description = None if self.acquainted >> other & 1 else self._decision
        for part in _split_statements(statements):
            bundle = Bundle(self._context.me, self._decision.id, description, part, votes)
            if bundle != self._last:  # most neighbours get the same, which is encoded once
                self._last = bundle
            self._context.send(other, self._last)
            votes = {}


def _split_statements(statements: Sequence[Statement]) -> Iterator[tuple[Statement, ...]]:
    """Split statements into batches of about `MESSAGE_BYTES`. Yields at least one batch."""
    part, size = list[Statement](), 0
    for statement in statements:
        size += len(statement.encoded)
        if part and size > MESSAGE_BYTES:
            yield tuple(part)
            part, size = [], len(statement.encoded)
        part.append(statement)
    yield tuple(part)
