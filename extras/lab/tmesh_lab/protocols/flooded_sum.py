"""A baseline protocol: agents flood their signed evidence, and vote for the sign of its sum."""

import networkx as nx
import numpy as np

from tmesh.consensus.finality import quorum
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh_lab.protocols.certifying import Certifying
from tmesh_lab.protocols.game import Game
from tmesh_lab.protocols.protocol import PollAnswers


class FloodedSum(Certifying):
    """A baseline protocol that decides between two outcomes by flooding the mesh twice.

    First, each agent floods its evidence, a number whose sign favours one outcome. It then sums the
    evidence that it received, and floods a vote for the sign of that sum. A quorum of equal votes
    decides.

    Each flood lasts as many steps as the mesh's diameter. If an agent signs two different messages
    in one flood, neither counts.
    """

    name, source = "flooded sum", "the evidence rule of T-MESH, without its rounds"

    def __init__(self, game: Game) -> None:
        super().__init__(game)
        n = game.agents
        self._width = 1 if game.complete else nx.diameter(nx.from_numpy_array(game.near))
        self._quorum = quorum(n, game.faults)
        # Relays matter only where a neighbour does not hear the author itself.
        apart = ~game.near & ~np.eye(n, dtype=np.bool_)
        self._relays = game.near.astype(np.float32) @ apart.astype(np.float32) > 0
        # By step: the statements of each author that an agent has, in two versions.
        self._known = {0: np.zeros((n, n, 2), dtype=np.bool_)}
        self._state(np.arange(n), 0, np.zeros(n, dtype=np.int64))

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Return the peers that each of `agents` polls in a step: all its mesh neighbours."""
        return self.game.neighbours[agents]

    def claims(self, lies: IntArray, truth: FloatArray, step: int) -> FloatArray:
        """Return the answers (m, k) that m agents would get if all k polled peers were Byzantine.

        `lies` (m,) has the answer, 0 or 1, that the attackers want each agent to hear. The honest
        answers, `truth`, only set the result's shape.

        Depending on `step`, the protocol floods either evidence or votes. For votes, an answer is
        the outcome voted for, and is taken from `lies`. For evidence, 0 means the peer's true
        evidence and 1 its negation. Here the answer is taken from `lies` only if
        `self.game.adversary` is "equivocate", and is otherwise 0.
        """
        if step < self._width and self.game.adversary != "equivocate":
            lies = np.zeros_like(lies)
        return super().claims(lies, truth, step)

    def work(self, heard: PollAnswers) -> None:
        """Run one step of flooding: first of the agents' evidence, and later of their votes.

        An agent votes when the flood of evidence ends, and decides on a quorum of equal votes.
        """
        agents, step, n = heard.agents, heard.step, self.game.agents
        before = self._known[step]
        row, place = np.nonzero(~np.isnan(heard.answers))
        peers = heard.peers[row, place]
        liar = self.game.byzantine[peers]
        relays = np.zeros((len(agents), n), dtype=np.float32)
        relays[row[~liar], peers[~liar]] = 1
        known = (relays @ before.reshape(n, 2 * n)).reshape(-1, n, 2) > 0
        known |= before[agents]
        known[row[liar], peers[liar], heard.answers[row[liar], place[liar]].astype(np.int64)] = True
        once = known.sum(axis=2) == 1
        if step + 1 == self._width:
            openings = self.game.evidence * np.where(known[:, :, 0], 1, -1)
            vote = (np.sum(openings * once, axis=1) < 0).astype(np.int64)
            self.words[agents] = vote
            self._state(agents, step + 1, vote)
            return
        self._keep(agents, step + 1, known)
        news = (known & ~before[agents]).any(axis=2) & self._relays[agents]
        self.relayed[agents] = news.sum(axis=1)
        if step >= self._width:
            votes = (known & once[:, :, None]).sum(axis=1)
            enough = votes.max(axis=1) >= self._quorum
            self.certify(agents[enough], votes.argmax(axis=1)[enough])
            self.stopped[agents] |= step > 3 * self._width  # no other vote comes

    def _state(self, agents: IntArray, step: int, version: IntArray) -> None:
        """Start flooding a new message from each of `agents`.

        `version` is the outcome of a vote. For evidence, it is 0 if true and 1 if opposite.
        """
        known = np.zeros((len(agents), self.game.agents, 2), dtype=np.bool_)
        known[np.arange(len(agents)), agents, version] = True
        self._keep(agents, step, known)
        self.relayed[agents] = 0

    def _keep(self, agents: IntArray, step: int, known: BoolArray) -> None:
        stored = self._known.setdefault(step, np.zeros_like(self._known[0]))
        stored[agents] = known
