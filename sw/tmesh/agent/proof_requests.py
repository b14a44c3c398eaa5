"""Requests for fraud proofs, in a mesh that is too dense to send them to every neighbour."""

from collections.abc import Sequence

from tmesh.agent.context import Context
from tmesh.agent.statement import Statement
from tmesh.finality import Decision

#: The most agents to ask in one beat. A Byzantine agent may falsely claim to have proofs.
MOST = 3


class ProofRequests:
    """Chooses the agents to ask for fraud proofs. `asked` has the agents asked in this beat."""

    def __init__(self, context: Context, decision: Decision) -> None:
        self._context, self._decision = context, decision
        self.asked = set[int]()

    def wanted(self, statements: Sequence[Statement], sender: int) -> bool:
        """Tell whether to ask `sender` for the unknown fraud proofs that its statements imply."""
        if not self._context.dense or len(self.asked) == MOST or sender in self.asked:
            return False
        known = self._context.generation
        told = any(
            statement.place.generation & self._decision.agents & ~known
            for statement in statements
            if statement.place.decision == self._decision.id and not known >> statement.author & 1
        )
        if told:
            self.asked.add(sender)
        return told
