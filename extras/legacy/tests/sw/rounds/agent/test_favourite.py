"""A favourite that no agent disputes wins. Each test plants the favourite that it expects."""

import dataclasses
from pathlib import Path

import numpy as np
import pytest

from tmesh.simulation.network import Topology
from tmesh.simulation.swarm import Scenario
from tmesh_legacy.rounds.agent.opinion import Tree
from tmesh_legacy.rounds.model.course import decide
from tmesh_legacy.rounds.rules import SwarmRules

from .orderly import OrderlyRun

#: Leads of a favourite. The narrow one is far below the resolution of an opinion.
CLEAR, NARROW = 0.3, 1e-9


@dataclasses.dataclass
class WitnessedRun(OrderlyRun):
    """A run whose first agents have the given evidence. The others are undecided."""

    witnesses: list[list[float]] = dataclasses.field(default_factory=list)

    def evidence(self, agent: int) -> list[float]:
        undecided = [1 / len(self.labels)] * len(self.labels)
        return self.witnesses[agent] if agent < len(self.witnesses) else undecided


def plant_favourite(outcomes: int, favourite: int, lead: float, seed: int = 0) -> list[float]:
    """Draw probabilities in which the favourite exceeds its best rival by the share `lead`."""
    weights = np.random.default_rng([outcomes, favourite, seed]).uniform(0.5, 1, outcomes)
    weights[favourite] = np.delete(weights, favourite).max() * (1 + lead)
    return (weights / weights.sum()).tolist()


def certify_outcome(witnesses: list[list[float]], agents: int = 4, **fields: object) -> int:
    labels = tuple(f"{outcome:02}" for outcome in range(len(witnesses[0])))
    run = WitnessedRun(agents, seed=0, labels=labels, witnesses=witnesses, **fields).play(100_000)
    assert run.done
    (outcome,) = {certificate.outcome for certificate in run.certificates.values()}
    return outcome


@pytest.mark.parametrize("outcomes", range(2, 18))
def test_the_signs_of_an_opening_lead_to_its_favourite(outcomes: int) -> None:
    tree = Tree(outcomes)
    for favourite in range(outcomes):
        for lead in (CLEAR, NARROW):
            opening = tree.opening(plant_favourite(outcomes, favourite, lead), SwarmRules())
            assert tree.leaning(opening) == favourite


@pytest.mark.parametrize("outcomes", range(2, 18))
@pytest.mark.parametrize("early", [False, True])
def test_agents_certify_an_undisputed_favourite(outcomes: int, early: bool) -> None:
    """The last outcome is on the smaller side of each branching."""
    rules = SwarmRules(kappa=8, beta=1, early=early)
    cases = [(outcomes - 1, CLEAR, 4), (outcomes - 1, NARROW, 1), (outcomes // 3, NARROW, 4)]
    for favourite, lead, count in cases:
        witnesses = [plant_favourite(outcomes, favourite, lead, seed) for seed in range(count)]
        assert certify_outcome(witnesses, rules=rules) == favourite


@pytest.mark.parametrize("level", ["closure", "sampled"])
def test_the_narrow_favourite_of_a_single_witness_crosses_a_ring(level: str) -> None:
    ring = sorted([(0, 6), *((agent, agent + 1) for agent in range(6))])
    rules = SwarmRules(averaging=12, level=level)
    assert certify_outcome([plant_favourite(5, 4, NARROW)], 7, rules=rules, links=ring) == 4


def test_a_tie_ends_with_one_of_the_tied_outcomes() -> None:
    assert certify_outcome([[0.1, 0.35, 0.1, 0.1, 0.35]] * 4) in (1, 4)


@pytest.mark.parametrize("witness", range(8))
def test_the_round_model_follows_a_single_narrow_favourite(witness: int, tmp_path: Path) -> None:
    path, favourite = tmp_path / "evidence.csv", witness % 2
    evidence = np.full((64, 2), 0.5)
    evidence[witness] = plant_favourite(2, favourite, NARROW)
    np.savetxt(path, evidence, delimiter=",")
    scenario = Scenario(agents=64, evidence=str(path), topology=Topology(kind="complete"))
    ending = decide(scenario, seed=witness)
    assert (ending.decided, ending.epochs, ending.outcome) == (True, 1, favourite)
