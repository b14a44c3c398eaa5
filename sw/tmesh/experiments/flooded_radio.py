"""A baseline for *sections*: the flooded sum, with the same signatures, messages and relaying."""

from tmesh.fusion import Value
from tmesh.sections import SectionAgent
from tmesh.sections.ballot import Ballot
from tmesh.sections.instance import Instance
from tmesh.sections.items import Form, Topic
from tmesh.swarm.section_world import SectionWorld

_VOTES = Topic(Form.COMMIT, 1)


class _SingleVote(Ballot):
    """Commits to the agent's value at once. If the values differ, no second round helps."""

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
    """Relays all openings, and then one vote of each agent. A quorum of equal votes decides."""

    instance_class = _SingleVoteInstance


class FloodedSumWorld(SectionWorld):
    """A run whose honest agents follow the flooded sum. Its scenario must not aggregate votes."""

    agent_class = FloodedSumAgent
