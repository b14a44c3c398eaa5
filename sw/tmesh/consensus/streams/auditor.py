"""Deciding when a stream's track needs an audit.

An audit is an acquisition, which can take many periods, and it seldom wins. So each agent first
rehearses it in the background. Only if it wins there do the agent's openings ask for a real one.
"""

from tmesh.consensus.sections.effects import Collapse
from tmesh.consensus.streams.checkpoints import is_acquisition
from tmesh.consensus.streams.effects import Rehearsal
from tmesh.fusion import Value
from tmesh.fusion.trails.recipe import is_audit_due

#: The checkpoints for which an agent keeps asking. Each audit makes one, so this bounds their cost.
ATTEMPTS = 2


class Auditor:
    """Runs one rehearsal at a time for a stream, and remembers whether it won."""

    def __init__(self) -> None:
        #: The token of the running rehearsal, or nothing.
        self.token = b""
        self._last_checkpoint, self._attempts = b"", 0
        #: Whether the track that the running rehearsal challenges has been replaced.
        self._is_outdated = False

    @property
    def wants_audit(self) -> bool:
        """Whether the agent asks for an audit."""
        return self._attempts > 0

    def plan(self, job: Collapse) -> Rehearsal | None:
        """Return the rehearsal of a tick's finished job, if its checkpoint is new and due."""
        if self.token or not job.checkpoint or job.checkpoint == self._last_checkpoint:
            return None
        self._last_checkpoint = job.checkpoint
        if not is_audit_due(job.checkpoint):
            return None
        self.token, self._is_outdated = job.token + b"rehearsal", False
        return Rehearsal(self.token, job.reports, job.agents, job.faults, job.checkpoint, True)

    def take_value(self, verdict: Value) -> None:
        """Take the result of the running rehearsal."""
        self.token = b""
        self._attempts = ATTEMPTS if is_acquisition(verdict) and not self._is_outdated else 0

    def note_checkpoint(self, verdict: Value) -> None:
        """Note the value that carries the agent's new checkpoint."""
        self._is_outdated |= is_acquisition(verdict)
        self._attempts = 0 if self._is_outdated else max(0, self._attempts - 1)
