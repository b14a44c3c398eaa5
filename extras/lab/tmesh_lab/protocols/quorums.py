"""Protocols with a leader, whose proposal wins if a quorum accepts it."""

import abc

import numpy as np

from tmesh.consensus.finality import quorum
from tmesh.core.numeric import FloatArray, IntArray
from tmesh_lab.protocols.certifying import Certifying
from tmesh_lab.protocols.game import NONE, Game
from tmesh_lab.protocols.protocol import PollAnswers


class _Views(Certifying):
    """The base of leader-based protocols. Leaders take turns, and each turn is called a view.

    An agent locks the outcome that a quorum accepted. It then accepts another outcome only from a
    leader whose lock is at least as recent.

    A proposal holds an outcome, 0 or 1, and the view v in which that outcome was locked. Views
    count from 1, and v is 0 without a lock. The proposal is encoded as the number outcome + 2 · v.
    """

    complete = True

    #: Steps of a view.
    steps: int

    def __init__(self, game: Game) -> None:
        super().__init__(game)
        self._quorum = quorum(game.agents, game.faults)
        self.least = self._quorum - 1  # and the leader's vote
        self.leaders = game.rng.permutation(game.agents)
        self._outcome = game.preferred.copy()
        self._locked = np.zeros(game.agents, dtype=np.int64)  # the view, counted from 1; 0: never

    def leader(self, step: int) -> int:
        """Return the agent that is the leader at `step`. Leaders change at a fixed interval."""
        return int(self.leaders[step // self.steps % self.game.agents])

    def everybody(self, agents: IntArray) -> IntArray:
        """Return the peers of `agents` for a step in which each of them listens to the whole swarm.

        The array has one row for each of `agents`, and every row lists all agent numbers.
        """
        return np.tile(np.arange(self.game.agents), (len(agents), 1))

    def accept(self, heard: PollAnswers) -> None:
        """Make each agent vote for the outcome that the leader proposed, if its lock allows that.

        The proposal says when the leader locked its outcome. An agent refuses the proposal if it
        locked the opposite outcome later than that.
        """
        agents, proposal = heard.agents, heard.answers[:, 0]
        side, view = np.nan_to_num(proposal) % 2, np.nan_to_num(proposal) // 2
        bound = (self._locked[agents] > view) & (self._outcome[agents] != side)
        self.words[agents] = np.where(np.isnan(proposal) | bound, NONE, side)

    def lock(self, agents: IntArray, outcomes: IntArray, step: int) -> None:
        """Lock each of `agents` on its entry in `outcomes`, and record when that happened.

        `step` is the current protocol step. The lock records the number of the current view, which
        is one leader's turn.
        """
        self._outcome[agents], self._locked[agents] = outcomes, step // self.steps + 1

    def propose(self, heard: PollAnswers) -> None:
        """Prepare a change of leader: each agent adopts the most recent lock that it has heard of.

        The next leader will propose the outcome of the lock that it adopted.
        """
        agents = heard.agents
        best = np.max(np.nan_to_num(heard.answers, nan=NONE), axis=1, initial=NONE)
        later = best // 2 > self._locked[agents]
        self._outcome[agents[later]] = best[later] % 2
        self._locked[agents[later]] = best[later] // 2
        self.show(agents)

    def show(self, agents: IntArray) -> None:
        """Set the message in which each of `agents` will next report its outcome and its lock.

        A view is one leader's term, numbered from 1. The message is the number outcome + 2 · view.
        The outcome is 0 or 1, and the view is the one in which the agent locked it, or 0 without a
        lock.
        """
        self.words[agents] = self._outcome[agents] + 2 * self._locked[agents]

    def work(self, heard: PollAnswers) -> None:
        """Run one step of a leader's term (view): the proposal, a vote, or the change of leader."""
        phase = heard.step % self.steps
        if phase == 0:
            self.accept(heard)
        elif phase == self.steps - 1:
            self.propose(heard)
        else:
            self.agree(heard, phase)

    @abc.abstractmethod
    def agree(self, heard: PollAnswers, phase: int) -> None:
        """Run one step of voting on the leader's proposal, `phase` steps after it was made."""


class Pbft(_Views):
    """Practical Byzantine fault tolerance (PBFT), as a baseline protocol.

    A leader proposes an outcome, and all agents vote on it twice: prepare, then commit. If no
    quorum commits, the agents exchange their locks, and the next leader proposes.
    """

    name, source, steps = "PBFT", "Castro and Liskov 1999", 4

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Return the peers that each agent listens to in a step of PBFT.

        In the proposal step, that is the leader alone. In all other steps it is every agent, except
        that the prepare step omits the leader, whose proposal counts as its vote.
        """
        if step % self.steps == 0:
            return np.full((len(agents), 1), self.leader(step))
        peers = self.everybody(agents)
        if step % self.steps == 1:
            peers[:, self.leader(step)] = NONE
        return peers

    def ready(self, heard: PollAnswers) -> bool:
        """Tell whether an agent can end a voting step early, because a quorum of votes agree."""
        return heard.step % self.steps in (1, 2) and int(self._votes(heard).max()) >= self._quorum

    def agree(self, heard: PollAnswers, phase: int) -> None:
        """Lock an outcome that a quorum prepared, or decide one that a quorum committed."""
        agents, votes = heard.agents, self._votes(heard)
        enough, side = votes.max(axis=1) >= self._quorum, votes.argmax(axis=1)
        if phase == 1:
            self.words[agents] = np.where(enough, side, NONE)
            self.lock(agents[enough], side[enough], heard.step)
        else:
            self.show(agents)
            self.certify(agents[enough], side[enough])

    def _votes(self, heard: PollAnswers) -> IntArray:
        votes = heard.counts()
        if heard.step % self.steps == 1:  # the proposal that the agent accepted
            accepted = self.opinions[heard.agents]
            votes += accepted[:, None] == np.arange(2)
        return votes


class HotStuff2(_Views):
    """The consensus protocol HotStuff-2, in which all messages go to or from a leader.

    Agents vote twice on the leader's proposal. A quorum in the first vote locks the outcome, and a
    quorum in the second decides it.
    """

    name, source, steps = "HotStuff-2", "Malkhi and Nayak, IACR 2023/397", 6

    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Return the peers that each agent listens to in a step of HotStuff-2.

        In even steps, all agents listen to the leader. In odd steps, the leader listens to all.
        """
        phase = step % self.steps
        if phase % 2 == 0:
            return np.full((len(agents), 1), self.leader(step))
        peers = self.everybody(agents)
        peers[agents != self.leader(step + (phase == 5))] = NONE
        return peers

    def claims(self, lies: IntArray, truth: FloatArray, step: int) -> FloatArray:
        """Return the answers that Byzantine agents give in a step of HotStuff-2.

        `lies` has the outcome that they want each listener to hear, and `truth` has the honest
        answers. The Byzantine agents tell the truth only in the two steps in which the leader must
        show a quorum's signatures, which they cannot forge.
        """
        return truth if step % self.steps in (2, 4) else super().claims(lies, truth, step)

    def ready(self, heard: PollAnswers) -> bool:
        """Tell whether the leader can stop collecting votes, because a quorum of them agree."""
        return heard.step % self.steps in (1, 3) and int(heard.counts().max()) >= self._quorum

    def agree(self, heard: PollAnswers, phase: int) -> None:
        """Run one of HotStuff-2's four voting steps, numbered by `phase`.

        In phases 1 and 3, the leader counts votes. If it announces a quorum, the agents lock the
        outcome in phase 2, and decide it in phase 4.
        """
        agents = heard.agents
        if phase % 2:
            votes = heard.counts()
            enough = (votes.max(axis=1) >= self._quorum) & (agents == self.leader(heard.step))
            self.words[agents] = np.where(enough, votes.argmax(axis=1), NONE)
        else:
            told = np.nan_to_num(heard.answers[:, 0], nan=NONE).astype(np.int64)
            informed, side = agents[told != NONE], told[told != NONE]
            if phase == 2:
                self.words[agents] = told
                self.lock(informed, side, heard.step)
            else:
                self.show(agents)
                self.certify(informed, side)
