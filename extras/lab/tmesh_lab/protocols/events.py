"""Runs a baseline protocol asynchronously, over a channel that delays and loses messages."""

import math
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.simulation.network import Network
from tmesh_lab.protocols.game import NONE, Game
from tmesh_lab.protocols.protocol import ANSWER, QUESTION, RELAYED, Ending, PollAnswers, Protocol

#: An agent asks again after this number of mean delays: question and answer take two.
WAIT = 4

#: Timeouts in a step before an agent continues without the missing answers, if faulty agents could
#: explain them. Protocols that poll a few neighbours continue after the first timeout.
PATIENCE = 3


class _Question(NamedTuple):
    sender: int
    step: int
    depth: int


class _Answer(NamedTuple):
    """A message with the value that `sender` holds in one step of a simulated consensus protocol.

    `word` is that value, such as a vote or an opinion, encoded as a number. `last` means that the
    sender has stopped, so the value also holds for all later steps.
    """

    sender: int
    step: int
    depth: int
    word: float
    relayed: int
    last: bool


class _Alarm(NamedTuple):
    step: int


class _Desk:
    """One agent's bookkeeping for its current step: the peers asked, and their answers so far."""

    def __init__(self) -> None:
        self.step = -1
        self.tries = 0
        self.depth = 0  # messages on the longest causal chain up to now
        self.peers: IntArray = np.zeros(0, dtype=np.int64)
        self.answers: FloatArray = np.zeros(0)
        self.missing: dict[int, list[int]] = {}  # places of each peer that has not answered
        self.left = 0  # the number of these places
        self.early: dict[int, dict[int, float]] = {}  # words for later steps, by step and sender
        self.last: dict[int, float] = {}
        self.said: dict[int, float] = {}  # own words, by step
        self.silent = set[int]()  # peers that did not answer in time

    def begin(self, peers: IntArray, known: dict[int, float]) -> None:
        """Start an agent's next protocol step, in which it waits for a value from each of `peers`.

        `known` has the values that the agent already holds, by sender, so it need not wait for
        them.
        """
        self.tries, self.peers = 0, peers
        self.answers = np.array([known.get(peer, np.nan) for peer in peers.tolist()])
        places = np.flatnonzero(np.isnan(self.answers) & (peers != NONE))
        self.missing, self.left = {}, len(places)
        for place, peer in zip(places.tolist(), peers[places].tolist(), strict=True):
            self.missing.setdefault(peer, []).append(place)

    def take(self, answer: _Answer) -> bool:
        """Record a peer's answer for this agent's current protocol step, or for a later one.

        Returns whether the answer was new and useful, rather than repeated, outdated or unasked.
        """
        sender, word = answer.sender, answer.word
        if answer.last:
            self.last[sender] = word
        elif answer.step > self.step:
            early = self.early.setdefault(answer.step, {})
            new = sender not in early
            early[sender] = word
            return new
        if sender not in self.missing or not (answer.last or answer.step == self.step):
            return False
        for place in self.missing.pop(sender):
            self.answers[place] = word
            self.left -= 1
        return True


def play(kind: type[Protocol], game: Game, network: Network) -> Ending:
    """Simulate the baseline consensus protocol `kind` once, and return its decisions and costs.

    `game` sets up the agents: their evidence, their links, and which are Byzantine. `network`
    carries their messages, and must have the same links. Raises `InvalidInput` if the protocol does
    not support that setup.
    """
    return _Run(kind(game), network).play()


class _Run:
    def __init__(self, run: Protocol, network: Network) -> None:
        self._run, self._game, self._network = run, run.game, network
        self._wait = WAIT * network.channel.mean
        self._desks = [_Desk() for _ in range(run.game.agents)]
        self._audience: dict[int, list[list[int]]] = {}
        self._signed, self._checked = set[tuple[int, int, float]](), 0
        self._ended = False

    def play(self) -> Ending:
        """Simulate until all honest agents stop or time runs out, and return the result."""
        run, network = self._run, self._network
        for agent in range(self._game.agents):
            self._begin(agent)
            self._work(agent)
        until = self._game.most * self._wait
        while not self._ended and (arrived := network.window(until)):
            end = network.now
            for time, agent, message in arrived:
                network.now = time
                self._take(agent, message)
                if self._ended:
                    end = time
                    break
            network.now = end
        honest = np.nonzero(~self._game.byzantine)[0]
        return Ending(
            outcomes=np.where(self._game.byzantine, NONE, run.decided),
            steps=1 + max(self._desks[agent].step for agent in honest),
            depth=max(self._desks[agent].depth for agent in honest),
            messages=network.frames,
            bytes=network.bytes,
            signed=len(self._signed),
            checked=self._checked,
            seconds=network.now,
        )

    def _take(self, agent: int, message: _Question | _Answer | _Alarm) -> None:
        desk, stopped = self._desks[agent], bool(self._run.stopped[agent])
        match message:
            case _Question(sender, step, depth):
                if not self._run.lockstep or stopped or step <= desk.step:
                    desk.depth = max(desk.depth, depth)
                    self._tell(agent, [sender], step)
            case _Answer(sender, step) if stopped:
                if self._run.lockstep and step > desk.step and not message.last:
                    self._tell(agent, [sender], step)
            case _Answer(sender):
                desk.depth = max(desk.depth, message.depth)
                desk.silent.discard(sender)
                if desk.take(message):
                    self._checked += 1 + message.relayed
                    self._work(agent)
            case _Alarm(step) if step == desk.step and not stopped:
                self._expire(agent)

    def _begin(self, agent: int) -> None:
        """Start an agent's next step of the protocol, and set its timeout.

        If the protocol runs in lockstep, the agent sends its value unasked to all agents that need
        it. Otherwise it asks its chosen peers for their values.
        """
        desk, run = self._desks[agent], self._run
        desk.step += 1
        peers, word = run.ask(np.array([agent]), desk.step)[0], float(run.words[agent])
        self._network.wake(agent, self._wait, _Alarm(desk.step))
        if run.lockstep:
            desk.said[desk.step] = word
            self._tell(agent, self._listeners(agent, desk.step), desk.step)
            desk.begin(peers, {agent: word} | desk.last | desk.early.pop(desk.step, {}))
        else:
            desk.begin(peers, {agent: word})
            self._ask(agent)

    def _work(self, agent: int) -> None:
        """Advance an agent through every step for which it already has enough answers."""
        run, desk = self._run, self._desks[agent]
        while not run.stopped[agent]:
            if not desk.missing.keys() <= desk.silent:
                enough = len(desk.peers) - desk.left >= run.least
                if not (enough and run.ready(self._heard(agent))):
                    return
            self._end(agent)

    def _expire(self, agent: int) -> None:
        """Handle an agent's timeout: poll its peers again, or end its step without them."""
        desk, run = self._desks[agent], self._run
        desk.tries += 1
        if not run.lockstep or (desk.tries >= PATIENCE and len(desk.missing) <= self._game.faults):
            desk.silent |= desk.missing.keys() if run.lockstep else set()
            self._end(agent)
            self._work(agent)
        else:
            self._ask(agent)
            self._network.wake(agent, self._wait, _Alarm(desk.step))

    def _end(self, agent: int) -> None:
        self._run.hear(self._heard(agent))
        self._ended = self._run.ended
        if not self._run.stopped[agent]:
            self._begin(agent)

    def _heard(self, agent: int) -> PollAnswers:
        desk = self._desks[agent]
        return PollAnswers(np.array([agent]), desk.peers[None], desk.answers[None], desk.step)

    def _ask(self, agent: int) -> None:
        """Make `agent` ask each peer whose value it still lacks in its current protocol step."""
        desk = self._desks[agent]
        question = _Question(agent, desk.step, desk.depth + 1)
        for peer in desk.missing:
            self._network.send(agent, peer, question, QUESTION)

    def _tell(self, agent: int, others: list[int], step: int) -> None:
        """Send the value that `agent` holds in a step of the protocol to the agents `others`.

        A Byzantine agent may send each of them a different value, or none.
        """
        run, desk = self._run, self._desks[agent]
        relayed = int(run.relayed[agent])
        last = bool(run.stopped[agent]) and not self._game.byzantine[agent]
        word = float(run.words[agent])
        words = [word if last else desk.said.get(step, word)] * len(others)
        if self._game.byzantine[agent]:
            peers, truth = np.full((len(others), 1), agent), np.array(words)[:, None]
            words = run.told(np.array(others, dtype=np.int64), peers, truth, step)[:, 0].tolist()
        for other, word in zip(others, words, strict=True):
            if not math.isnan(word):
                self._signed.add((agent, step, word))
                answer = _Answer(agent, step, desk.depth + 1, word, relayed, last)
                self._network.send(agent, other, answer, ANSWER + RELAYED * relayed)

    def _listeners(self, agent: int, step: int) -> list[int]:
        """Return the agents that need the value of `agent` in a step of the simulated protocol."""
        if step not in self._audience:
            agents = np.arange(self._game.agents)
            asked = self._run.ask(agents, step)
            self._audience[step] = [
                agents[np.any(asked == peer, axis=1) & (agents != peer)].tolist() for peer in agents
            ]
        return self._audience[step][agent]
