"""Requests for fraud proofs, in a mesh that is too dense to send them to every neighbour."""

from collections.abc import Sequence

from tmesh_legacy.rounds.agent.context import Context
from tmesh_legacy.rounds.agent.statement import Statement
from tmesh_legacy.rounds.decision import Decision

#: The most agents to ask in one beat. A Byzantine agent may falsely claim to have proofs.
MOST = 3


class ProofRequests:
    """Chooses the neighbours to ask for fraud proofs that this agent lacks.

    To limit the rate of requests, `asked` records the agents asked in the current beat.
    """

    def __init__(self, context: Context, decision: Decision) -> None:
        self._context, self._decision = context, decision
        self.asked = set[int]()

    def wanted(self, statements: Sequence[Statement], sender: int) -> bool:
        """Tell whether to ask `sender` for fraud proofs, and record the request if so.

        Each statement names the agents that its author has excluded. If the received `statements`
        name one that this agent has not excluded, this agent lacks a proof. It asks only in a dense
        mesh, where proofs are not forwarded unasked, and at a limited rate.
        """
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
