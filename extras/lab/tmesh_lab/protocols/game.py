"""The setup of a run of a baseline protocol: evidence, links and Byzantine behaviour."""

import dataclasses
from functools import cached_property
from typing import Self

import numpy as np

from tmesh.consensus.finality import tolerated
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.simulation.network import Mesh, Topology
from tmesh.support.errors import InvalidInput

#: Kinds of Byzantine agents. They want outcome 1. All but the first kind begin with true evidence.
KINDS = {
    "evidence": "prefer outcome 1, and keep the rules",
    "stubborn": "answer 1 to everybody, always",
    "hold": "answer what fewer honest agents hold, to keep the swarm undecided",
    "equivocate": "answer 0 to agents with even numbers, and 1 to the others",
    "mute": "answer nothing",
}

#: Marks a missing agent, opinion or outcome in an array.
NONE = -1


@dataclasses.dataclass
class Game:
    """The setup of one run of a baseline protocol, in which agents choose outcome 0 or 1.

    - evidence: each agent's initial opinion, from −1 to 1. Values below 0 favour outcome 1, and all
      others outcome 0.
    - near: a symmetric boolean matrix that marks the pairs of agents in range of each other.
    - byzantine: whether each agent is Byzantine.
    - adversary: the attack that all Byzantine agents run, a key of `KINDS`.
    - faults: the number of Byzantine agents that the protocol expects.
    - most: the run ends after this number of steps.
    """

    evidence: FloatArray
    near: BoolArray
    byzantine: BoolArray
    adversary: str
    faults: int
    rng: np.random.Generator
    most: int = 2000
    _common: list[float] = dataclasses.field(default_factory=list)

    def __post_init__(self) -> None:
        if self.adversary not in KINDS:
            raise InvalidInput(f"adversary: {self.adversary!r} is none of {', '.join(KINDS)}")
        if self.adversary == "evidence":
            self.evidence = np.where(self.byzantine, -np.abs(self.evidence), self.evidence)
            self.byzantine = np.zeros_like(self.byzantine)

    @classmethod
    def between(
        cls,
        agents: int,
        share: float,
        *,
        liars: int = 0,
        adversary: str = "stubborn",
        faults: int | None = None,
        seed: int = 0,
        mesh: Topology | None = None,
        most: int = 2000,
    ) -> Self:
        """Set up a run in which `share` of the honest agents prefer outcome 0, and the rest 1.

        `liars` agents are Byzantine, and run the attack `adversary`. By default, all agents are
        linked, and the protocol's fault bound `faults` is the largest that `agents` agents allow.
        The run ends after `most` steps.
        """
        rng = np.random.default_rng(seed)
        order = rng.permutation(agents)
        byzantine = np.isin(np.arange(agents), order[:liars])
        evidence = np.full(agents, -0.5)
        evidence[order[liars:][: round(share * (agents - liars))]] = 0.5
        near = Mesh(mesh or Topology(kind="complete"), agents, rng).near
        faults = tolerated(agents) if faults is None else faults
        return cls(evidence, near, byzantine, adversary, faults, rng, most)

    @property
    def agents(self) -> int:
        """The number of agents."""
        return len(self.evidence)

    @cached_property
    def preferred(self) -> IntArray:
        """The outcome that each agent prefers at the start."""
        return (self.evidence < 0).astype(np.int64)

    @cached_property
    def neighbours(self) -> IntArray:
        """The neighbours' agent numbers, with a row for each agent, padded with `NONE` (−1)."""
        order = np.argsort(~self.near, axis=1, kind="stable")[:, : self._degree.max()]
        return np.where(np.arange(order.shape[1]) < self._degree[:, None], order, NONE)

    @cached_property
    def _degree(self) -> IntArray:
        return self.near.sum(axis=1)

    @property
    def complete(self) -> bool:
        """Whether every agent is in range of every other."""
        return int(self.near.sum()) == self.agents * (self.agents - 1)

    def sample(self, agents: IntArray, count: int) -> IntArray:
        """Draw `count` neighbours for each of `agents`, with replacement: (len(agents), count)."""
        places = self.rng.random((len(agents), count)) * self._degree[agents, None]
        return self.neighbours[agents[:, None], places.astype(np.int64)]

    def common(self, step: int) -> float:
        """Return the shared random number in [0, 1) that all agents see in protocol step `step`."""
        while len(self._common) <= step:
            self._common.append(self.rng.random())
        return self._common[step]

    def lies(self, opinions: IntArray, askers: IntArray) -> IntArray:
        """Return, for each agent in `askers`, the answer it gets from polling any Byzantine agent.

        An answer is the outcome 0 or 1, or `NONE` for silence. `opinions` has every agent's current
        outcome. The attack ``hold`` reads it, to answer with the outcome that fewer honest agents
        hold.
        """
        match self.adversary:
            case "mute":
                return np.full(len(askers), NONE)
            case "equivocate":
                return askers % 2
            case "hold":
                honest = opinions[~self.byzantine]
                fewer = np.count_nonzero(honest == 1) < np.count_nonzero(honest == 0)
                return np.full(len(askers), int(fewer))
            case _:
                return np.ones(len(askers), dtype=np.int64)
