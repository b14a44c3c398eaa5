"""Keeps the first release's function `sweep` working; it runs one scenario for many seeds.

It runs on the current simulators. `tmesh campaign` is its successor.
"""

import dataclasses
from typing import NamedTuple, Self

import numpy as np

from tmesh.core.devices import Device
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.simulation.swarm import Scenario, run
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.model.course import decide
from tmesh_legacy.rounds.model.rounds import Averaging

#: A swarm has decided when this share of its honest agents has.
DECIDED = 0.95

#: A run of the round model ends after this number of epochs, as in `tmesh measure arena`.
EPOCHS = 2


@dataclasses.dataclass(frozen=True)
class Sweep:
    """The results of one scenario over many seeds. Each array has one entry for each seed."""

    #: Rounds until 95 % of the honest agents had an outcome, or NaN.
    rounds: FloatArray
    #: The outcome of most honest agents, or −1.
    outcomes: IntArray
    #: Whether two honest agents had different outcomes.
    split: BoolArray
    #: Whether an honest agent had another outcome than `preferred`.
    wrong: BoolArray
    #: The share of the honest agents with an outcome.
    settled: FloatArray
    #: The outcome that most honest agents preferred at the start.
    preferred: IntArray
    #: The last Bloch vectors (seeds, agents, 3), and whether each agent is Byzantine.
    states: FloatArray
    lying: BoolArray
    #: The last epoch.
    epochs: IntArray

    @classmethod
    def of(
        cls,
        settled_at: FloatArray,
        outcomes: IntArray,
        preferred: IntArray,
        states: FloatArray,
        lying: BoolArray,
        epochs: IntArray,
    ) -> Self:
        """Summarise the runs of one scenario, given as arrays with one row for each seed.

        `settled_at` (seeds, agents) holds the round in which each agent reached an outcome, or NaN.
        `outcomes` holds that outcome, or −1. `states` holds each agent's last Bloch vector, and
        `lying` marks the Byzantine agents.

        `preferred` (seeds,) is the outcome that most honest agents favoured at the start, and
        `epochs` is each run's last epoch.
        """
        outcomes, seeds = np.where(lying, -1, outcomes), np.arange(len(lying))
        labels = range(int(max(outcomes.max(), preferred.max())) + 1)
        counts = np.stack([np.sum(outcomes == label, axis=1) for label in labels], axis=1)
        total, honest = counts.sum(axis=1), np.sum(~lying, axis=1)
        ascending = np.sort(np.where(lying, np.nan, settled_at), axis=1)  # NaN comes last
        return cls(
            rounds=ascending[seeds, np.ceil(DECIDED * honest).astype(np.int64) - 1],
            outcomes=np.where(total > 0, np.argmax(counts, axis=1), -1),
            split=np.count_nonzero(counts, axis=1) > 1,
            wrong=total > counts[seeds, preferred],
            settled=total / honest,
            preferred=preferred,
            states=states,
            lying=lying,
            epochs=epochs,
        )

    @property
    def decided(self) -> BoolArray:
        """For each seed, whether at least 95 % of the honest agents reached an outcome."""
        return ~np.isnan(self.rounds)


class _Ending(NamedTuple):
    """The result of one simulated run. `Sweep.of` summarises these results over all seeds."""

    settled_at: FloatArray
    outcomes: IntArray
    preferred: int
    states: FloatArray
    lying: BoolArray
    epochs: int


def sweep(scenario: Scenario, device: Device, seeds: int, seed: int = 0) -> Sweep:
    """Simulate a scenario's decision once for each of `seeds` consecutive seeds, from `seed` on.

    The scenario's partitions, kills and motion are ignored: no agent dies or moves, and no
    partition occurs.

    A decision between two outcomes runs in a fast model of synchronous rounds, which takes only the
    number format from `device`. With more outcomes, each message is simulated, and `device` does
    the arithmetic.

    Raises `InvalidInput` unless the scenario has exactly one decision, among all agents, and sets
    no `question`.
    """
    if scenario.decisions != 1 or scenario.subsets or scenario.question is not None:
        raise InvalidInput("decisions: the round model takes one, of all agents")
    first, count = checks.seed("seed", seed), checks.integer("seeds", seeds, least=1)
    still = scenario.topology.model_copy(update={"speed": 0.0})
    timeless = scenario.varied(partitions=(), kills=0, topology=still)
    play = _play_rounds if scenario.outcomes == 2 else _play_messages
    endings = [play(timeless, device, first + offset) for offset in range(count)]
    return Sweep.of(*map(np.array, zip(*endings, strict=True)))


def _play_rounds(scenario: Scenario, device: Device, seed: int) -> _Ending:
    rules, generations = scenario.swarm_rules(device.config.f), list[Averaging]()
    limit = sum(rules.last(1 + epoch) for epoch in range(EPOCHS))
    end = decide(scenario, seed, limit, rules.f, lambda _, ended: generations.append(ended))
    z = generations[-1].z[-1] / rules.one
    # `decide` draws the Byzantine agents first, so the same seed gives the same ones here.
    lying = np.isin(np.arange(scenario.agents), list(scenario.kinds(np.random.default_rng(seed))))
    # A quorum's certificate reaches every agent, unless Byzantine agents cut the mesh.
    is_certified = end.decided & ((generations[-1].settled >= 0) | end.joined)
    settled_at = np.where(is_certified, float(end.rounds), np.nan)
    outcomes = np.where(is_certified, end.outcome, -1)
    return _Ending(settled_at, outcomes, end.preferred, _along_z(z), lying, end.epochs)


def _play_messages(scenario: Scenario, device: Device, seed: int) -> _Ending:
    end = run(scenario, device, seed)
    settled_at = np.where(end.outcomes[0] >= 0, end.statements, np.nan)
    states = _along_z(end.opinions[0])
    return _Ending(settled_at, end.outcomes[0], end.preferred[0], states, end.byzantine, end.epochs)


def _along_z(z: FloatArray) -> FloatArray:
    return np.stack([0 * z, 0 * z, z], axis=-1)
