"""`tmesh check oracles`: checks each baseline protocol against a figure from theory or a paper."""

import dataclasses
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
from scipy.linalg import expm, logm
from scipy.stats import sem, t

from tmesh.core.numeric import FloatArray
from tmesh.simulation.network import Topology
from tmesh_lab.protocols import PROTOCOLS, Ending, Game, rounds
from tmesh_lab.protocols.game import NONE
from tmesh_lab.protocols.means import GeodesicGossip, LinearGossip
from tmesh_lab.protocols.protocol import PollAnswers

#: The runs behind each figure, and the confidence of its interval. At this confidence, a correct
#: figure hardly ever falls outside by chance.
SEEDS, CONFIDENCE = 20, 0.9999


#: The head of the table, as Markdown.
HEAD = """| protocol | figure | source | known | measured | from | to |
|---|---|---|--:|--:|--:|--:|"""


@dataclasses.dataclass(frozen=True)
class Oracle:
    """A number that theory or a paper predicts for a protocol, and a way to measure it.

    `measure` returns the simulated number for a seed. `rounding` is the tolerance for a rounded
    `expected` value: half a unit of its last digit.
    """

    protocol: str
    figure: str
    source: str
    expected: float
    measure: Callable[[int], float]
    rounding: float = 1e-9


@dataclasses.dataclass(frozen=True)
class SimulatedMean:
    """The simulated mean of a number that theory predicts, and its confidence interval."""

    oracle: Oracle
    mean: float
    low: float
    high: float

    @property
    def holds(self) -> bool:
        """Whether the predicted value lies within the measurement's confidence interval."""
        slack = self.oracle.rounding
        return self.low - slack <= self.oracle.expected <= self.high + slack


def measured(oracle: Oracle) -> SimulatedMean:
    """Simulate the number that `oracle` predicts, and return its mean and confidence interval."""
    values = [oracle.measure(seed) for seed in range(SEEDS)]
    mean, spread = float(np.mean(values)), float(sem(values))
    half = spread * float(t.ppf((1 + CONFIDENCE) / 2, len(values) - 1))
    return SimulatedMean(oracle, mean, mean - half, mean + half)


def row(one: SimulatedMean) -> str:
    """Format a predicted number, its measured mean and the confidence interval as a table row."""
    known = one.oracle
    figures = (f"{value:.5g}" for value in (known.expected, one.mean, one.low, one.high))
    return f"| {known.protocol} | {known.figure} | {known.source} | {' | '.join(figures)} |"


def _end(name: str, share: float, agents: int, seed: int, **fields: Any) -> Ending:
    return rounds.play(PROTOCOLS[name], Game.between(agents, share, seed=seed, **fields))


def _wins(name: str, share: float, agents: int, seed: int, runs: int = 1, **fields: Any) -> float:
    """Simulate the protocol `name`; return the share of runs in which all honest agents decide 0.

    The agents choose between the outcomes 0 and 1, and `share` of the honest ones start with 0.
    """
    ends = (_end(name, share, agents, runs * seed + run, **fields) for run in range(runs))
    honest = agents - fields.get("liars", 0)
    return float(np.mean([np.count_nonzero(end.outcomes == 0) == honest for end in ends]))


def _after(name: str, share: float, seed: int) -> FloatArray:
    """Run one step of the protocol `name` on 500 agents, of which `share` start with outcome 0.

    Returns the shares of agents that then hold outcome 0, outcome 1, and no outcome.
    """
    run = PROTOCOLS[name](Game.between(500, share, seed=seed))
    everybody = np.arange(500)
    peers = run.ask(everybody, 0)
    run.hear(PollAnswers(everybody, peers, run.words[peers], 0))
    return np.array([np.mean(run.opinions == outcome) for outcome in (0, 1, NONE)])


def _polls(seed: int) -> float:
    """Simulate the protocol Snowball, and return how often an honest agent polls until it decides.

    The result is the mean over the honest agents. 50 of the 501 agents lie.
    """
    game = Game.between(501, 1, liars=50, seed=seed)
    run, polls = PROTOCOLS["snowball"](game), 0
    while not run.ended:
        agents = np.flatnonzero(~run.stopped & ~game.byzantine)
        peers = run.ask(agents, 0)
        run.hear(PollAnswers(agents, peers, run.told(agents, peers, run.words[peers], 0), 0))
        polls += len(agents)
    return polls / int(np.sum(~game.byzantine))


def _decay(seed: int) -> float:
    """Return the factor by which one step of linear gossip shrinks disagreement on a ring.

    The ring has 30 agents. Their values form one period of a cosine, the pattern that decays most
    slowly.
    """
    ring = Game.between(30, 0.5, seed=seed, mesh=Topology(kind="ring"))
    wave = np.cos(2 * np.pi / 30 * np.arange(30))
    return float(LinearGossip.mix(wave, wave[ring.neighbours], 0)[0] / wave[0])


#: z of states whose geodesic mean follows from matrix logarithms.
STATES = np.array([0.3, -0.9, 0.5, 0.99])


def _logarithms() -> float:
    mean = expm(np.mean([logm(np.diag([1 + z, 1 - z]) / 2) for z in STATES], axis=0))
    return float((mean[0, 0] - mean[1, 1]) / np.trace(mean))


ORACLES: Sequence[Oracle] = (
    Oracle(
        "flooded sum",
        "messages of 64 agents",
        "2n(n − 1)",
        8064,
        lambda seed: _end("flooded sum", 0.6, 64, seed).messages,
    ),
    Oracle("linear gossip", "decay on a ring of 30", "(1 + 2 cos 2π/n)/3", 0.98543, _decay, 5e-6),
    Oracle(
        "geodesic gossip",
        "mean of four states",
        "matrix logarithms",
        _logarithms(),
        lambda seed: float(GeodesicGossip.mix(STATES[:1], STATES[None, 1:], 0)[0]),
    ),
    Oracle(
        "W-MSR",
        "right runs, 14 of 60 Byzantine",
        "LeBlanc et al.: 2F < n/2",
        1,
        lambda seed: _wins("W-MSR", 0.9, 60, seed, liars=14, faults=14),
    ),
    Oracle(
        "voter",
        "runs won by 70 % of 20",
        "martingale",
        0.7,
        lambda seed: _wins("voter", 0.7, 20, seed, runs=20),
    ),
    Oracle(
        "3-majority",
        "share after a step, from 60 %",
        "3x² − 2x³",
        0.648,
        lambda seed: _after("3-majority", 0.6, seed)[0],
    ),
    Oracle(
        "approximate majority",
        "share after a step, from 60 %",
        "x²",
        0.36,
        lambda seed: _after("approximate majority", 0.6, seed)[0],
    ),
    Oracle(
        "snowflake",
        "share after a poll, from 80 %",
        "x + (1 − x) P[Bin(20, x) ≥ 15]",
        0.9608,
        lambda seed: _after("snowflake", 0.8, seed)[0],
    ),
    Oracle(
        "snowball",
        "rounds of 1,000 agents, from 60 %",
        "a separate simulation",
        24,
        lambda seed: _end("snowball", 0.6, 1000, seed).steps,
        0.5,
    ),
    Oracle(
        "snowball", "polls, 10 % contradict", "(s⁻²⁰ − 1)/(1 − s), s = 0.9887", 22.6, _polls, 0.05
    ),
    Oracle(
        "FPC",
        "above the first threshold, at 50 %",
        "P[Bin(11, 0.5) ≥ 8]",
        0.1133,
        lambda seed: _after("FPC", 0.5, seed)[:2].min(),
    ),
    Oracle(
        "Ben-Or",
        "steps from a tie of 40",
        "one coin, then agreement",
        4,
        lambda seed: _end("Ben-Or", 0.5, 40, seed).steps,
    ),
    Oracle(
        "PBFT",
        "messages of 100 agents",
        "2n(n − 1)",
        19800,
        lambda seed: _end("PBFT", 1, 100, seed).messages,
    ),
    Oracle(
        "HotStuff-2",
        "message delays",
        "Malkhi and Nayak",
        5,
        lambda seed: _end("HotStuff-2", 1, 100, seed).depth,
    ),
)


def report() -> int:
    """Print a row for each oracle. Return the exit status: 1 if any fails, else 0."""
    print(HEAD)
    has_failed = False
    for oracle in ORACLES:
        result = measured(oracle)
        print(row(result), flush=True)
        has_failed |= not result.holds
    return int(has_failed)
