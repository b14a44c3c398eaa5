"""The base class of the baseline protocols, in which agents poll their peers step by step.

A protocol chooses the peers to ask in a step, and computes the next state from their answers. All
arrays have a row for each agent, so one call serves many agents.

Two simulators run these protocols. `tmesh_lab.protocols.rounds` steps all agents synchronously, and
`tmesh_lab.protocols.events` sends their messages over a lossy channel.
"""

import abc
import dataclasses
from typing import ClassVar

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support.errors import InvalidInput
from tmesh_lab.protocols.game import NONE, Game

#: Bytes of a question and of an answer: header, decision, step and sender. An answer also has a
#: number and a signature. Each relayed statement adds its author, value and signature.
QUESTION, ANSWER, RELAYED = 56, 124, 72


@dataclasses.dataclass(frozen=True)
class PollAnswers:
    """The answers that m agents received in one step of a baseline protocol.

    - agents (m,): the agents that asked.
    - peers (m, k): the up to k peers that each one asked, padded with `NONE`.
    - answers (m, k): the number that each peer answered, or NaN if no answer came.
    """

    agents: IntArray
    peers: IntArray
    answers: FloatArray
    step: int

    def counts(self) -> IntArray:
        """Count each agent's answers for outcomes 0 and 1, as an array (m, 2)."""
        return np.stack([np.sum(self.answers == side, axis=1) for side in (0, 1)], axis=1)


@dataclasses.dataclass(frozen=True)
class Ending:
    """The result of one run of a baseline protocol: each agent's decision, and the costs."""

    #: The decision of each agent or `NONE`, (agents,).
    outcomes: IntArray
    #: The most steps of an honest agent.
    steps: int
    #: Messages on the longest causal chain.
    depth: int
    #: Messages of all agents.
    messages: int
    #: Bytes of all agents.
    bytes: int
    #: Signatures that all agents made. An agent signs each of its words once in a step.
    signed: int
    #: Signatures that all agents checked: one for each answer that an agent uses, and one for each
    #: relayed statement.
    checked: int
    #: Time until the last honest agent decided. It is 0 in synchronous rounds.
    seconds: float = 0.0


class Protocol(abc.ABC):
    """The base class of baseline protocols. An instance holds all agents' state in one run.

    In each step, agents ask peers, and each peer answers with one number. A subclass sets its
    `name`, and cites the protocol's origin in `source`. These arrays have an entry per agent:

    - words: the number that the agent currently answers with.
    - decided: its decided outcome, or `NONE`.
    - stopped: whether it takes no more steps. It still answers with its last number.
    - relayed: how many signed messages of other agents its answer carries.
    """

    name: ClassVar[str]
    source: ClassVar[str]

    #: Whether all agents must hear each other.
    complete: ClassVar[bool] = False

    #: Whether a step needs the peers' words from the same step. Peers then send them unasked, and
    #: the choice of peers depends on the step alone.
    lockstep: ClassVar[bool] = False

    #: The fewest answers with which a step can be `ready`.
    least: int = 1 << 31

    def __init__(self, game: Game) -> None:
        if self.complete and not game.complete:
            raise InvalidInput(f"{self.name}: all agents must hear each other")
        self.game = game
        self.words: FloatArray = game.preferred.astype(np.float64)
        self.decided = np.full(game.agents, NONE)
        self.stopped = np.zeros(game.agents, dtype=np.bool_)
        self.relayed = np.zeros(game.agents, dtype=np.int64)

    @abc.abstractmethod
    def ask(self, agents: IntArray, step: int) -> IntArray:
        """Choose the peers whose values each of `agents` requests in a step.

        Returns one row of peers for each agent, padded with `NONE`.
        """

    @abc.abstractmethod
    def hear(self, heard: PollAnswers) -> None:
        """Update the agents `heard.agents` from the answers that their peers gave in one step."""

    def ready(self, heard: PollAnswers) -> bool:
        """Tell whether an agent has enough answers from the peers it polled to end its step early.

        `heard` has the answers that this one agent has received so far. This method is not called
        before `self.least` answers have arrived.
        """
        return False

    def claims(self, lies: IntArray, truth: FloatArray, step: int) -> FloatArray:
        """Return the false answers (m, k) that m agents would get if all k polled peers lied.

        `lies` (m,) has the outcome that the attackers want each agent to hear. `truth` (m, k) has
        the answers that honest peers would give.
        """
        return np.broadcast_to(lies[:, None].astype(np.float64), truth.shape)

    @property
    def opinions(self) -> IntArray:
        """The outcome that each agent holds now, `NONE` for none."""
        return self.words.astype(np.int64)

    @property
    def ended(self) -> bool:
        """Whether all honest agents have stopped."""
        return bool(np.all(self.stopped[~self.game.byzantine]))

    def decide(self, agents: IntArray, outcomes: IntArray) -> None:
        """Record the `outcomes` that `agents` decided, and stop these agents."""
        self.decided[agents] = outcomes
        self.stopped[agents] = True

    def told(self, agents: IntArray, peers: IntArray, truth: FloatArray, step: int) -> FloatArray:
        """Return the answers that `agents` get from their `peers`, with Byzantine lies applied.

        `peers` has one row for each agent, and `truth` the honest answers in the same shape. NaN in
        the result means no answer.
        """
        byzantine = np.append(self.game.byzantine, False)  # the last one stands for `NONE`
        lying = byzantine[peers] & (peers != agents[:, None])
        if not lying.any():
            return truth
        lies = self.game.lies(self.opinions, agents)
        answers = np.where(lying, self.claims(lies, truth, step), truth)
        if np.any(lies == NONE):
            answers[lying & (lies == NONE)[:, None]] = np.nan
        return answers
