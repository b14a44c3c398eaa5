"""A baseline for *sections*: agents flood their evidence, and vote once on its sum.

It uses the same signatures, messages and relaying as *sections*, so that costs are comparable.
"""

from tmesh.consensus.sections import SectionAgent
from tmesh.consensus.sections.ballot import Ballot
from tmesh.consensus.sections.instance import Instance
from tmesh.consensus.sections.items import Form, Topic
from tmesh.fusion import Value
from tmesh.simulation.swarm.world import SectionWorld

_VOTES = Topic(Form.COMMIT, 1)


class _SingleVote(Ballot):
    """Voting in a single phase: each agent commits to its own value at once.

    If the agents' values differ, there is no second attempt to agree.
    """

    @property
    def has_attested(self) -> bool:
        return self._scope.pool.get(_VOTES, self._scope.me) is not None

    def attest(self, epoch: int, value: Value) -> None:
        outcome = self._store_value(value)
        if not self.has_attested:
            self._store_votes([self._scope.sign_item(_VOTES, value.digest)])
        self._recount_outcome(outcome)


class _SingleVoteInstance(Instance):
    ballot_class = _SingleVote


class FloodedSumAgent(SectionAgent):
    """A baseline agent that relays all openings, and then a single vote from each agent.

    The decision is final once a quorum has voted for the same value.
    """

    instance_class = _SingleVoteInstance


class FloodedSumWorld(SectionWorld):
    """A simulated swarm whose honest agents flood their evidence and vote once (`FloodedSumAgent`).

    Its scenario must not enable aggregate votes.
    """

    agent_class = FloodedSumAgent
