"""Running a whole decision in the round model, through its generations and epochs."""

import dataclasses
from collections.abc import Callable, Sequence

import numpy as np

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import KeySet, Signer
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.simulation.network import Mesh
from tmesh.simulation.network.topology import links_of
from tmesh.simulation.swarm.scenario import Scenario
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.adversaries import kind
from tmesh_legacy.rounds.agent.coin import Coin, side
from tmesh_legacy.rounds.agent.opinion import quantise_lead
from tmesh_legacy.rounds.agent.statement import Place
from tmesh_legacy.rounds.agent.step import PlaceRules
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.model.rounds import Adversary, Averaging, average
from tmesh_legacy.rounds.swarm.outcomes import preferred, rival

#: A callback that gets the rules and the rounds of each generation when it ends.
Watch = Callable[[PlaceRules, Averaging], None]


@dataclasses.dataclass(frozen=True)
class Ending:
    """The summary of a two-outcome decision in the round model, a fast simulation without messages.

    - rounds, epochs, generations: how many of each the decision took in total.
    - decided: whether a quorum of agents settled on one outcome.
    - outcome: the outcome on which most honest agents settled, or −1 for none.
    - split: whether honest agents settled on different outcomes.
    - preferred: the outcome that most honest agents prefer at the start.
    - stated: the outcome favoured by the mean initial opinion of all agents that are not excluded.
    - margin: the magnitude of that mean, divided by the setting `cap` that limits initial opinions.
    - settled: the share of the honest agents that settled on an outcome.
    - joined: whether the mesh connects the honest agents without the Byzantine ones.
    """

    rounds: int
    epochs: int
    generations: int
    decided: bool
    outcome: int
    split: bool
    preferred: int
    stated: int
    margin: float
    settled: float
    joined: bool


@dataclasses.dataclass(frozen=True)
class Course:
    """The final state of a decision in the round model, the fast simulation without messages.

    - place: the decision's id, and its last epoch and generation.
    - last: the record of that generation, such as each agent's opinions and when it settled.
    - rounds, generations: the totals over all epochs.
    - legal: the mask of agents without a fraud proof against them.
    - decided: whether a quorum of these agents settled on one outcome.
    """

    place: Place
    last: Averaging
    rounds: int
    generations: int
    legal: BoolArray
    decided: bool

    @property
    def sides(self) -> IntArray:
        """The outcome that each agent settled on, −1 for none."""
        return np.where(self.last.settled >= 0, (self.last.z[-1] < 0).astype(np.int64), -1)


def course(
    genesis: Genesis,
    decision: Decision,
    openings: IntArray,
    adversary: Adversary,
    most: int,
    watch: Watch | None = None,
) -> Course:
    """Simulate a decision until a quorum settles on one outcome, or `most` rounds have passed.

    A detected lie starts a new generation without the liar. An epoch ends when all agents have
    settled, or after its own maximum of rounds. If no outcome has a quorum then, a new epoch
    starts. The callback `watch` gets each finished generation.
    """
    place, total, generations = Place(decision.id, 1, 0), 0, 0
    while True:
        generations += 1
        ended = average(genesis, decision, openings, adversary, place, most - total)
        if watch is not None:
            watch(PlaceRules(genesis, decision, place), ended)
        total += ended.rounds
        lied = sum(1 << agent for agent in np.nonzero(ended.lied)[0].tolist())
        proven = place.generation | lied
        legal = np.array([not proven >> agent & 1 for agent in range(len(openings))])
        so_far = Course(place, ended, total, generations, legal, False)
        votes = np.bincount(so_far.sides[legal & (so_far.sides >= 0)], minlength=2)
        if not lied and votes.max() >= decision.quorum:
            return dataclasses.replace(so_far, decided=True)
        # The first proven lie proves the later ones too.
        total += ended.diameter if lied else 0
        if total >= most:
            return dataclasses.replace(so_far, rounds=min(most, total))
        place = place._replace(epoch=place.epoch + (not lied), generation=proven)


def falls(genesis: Genesis, coin: Coin, signers: Sequence[Signer]) -> int:
    """Return the result, 1 or −1, of the coin that breaks a tie between two outcomes.

    The result is derived from the signature of `coin.leader`, which must not be None. `signers` has
    each agent's signing key.
    """
    assert coin.leader is not None
    return side(coin.sign(signers[coin.leader].within(genesis.id)), 0)


def check_round_model(scenario: Scenario) -> None:
    """Raise `InvalidInput` if the round model cannot simulate a scenario."""
    if scenario.question is not None:
        raise InvalidInput("question: the round model has none; simulate messages instead")
    if scenario.decisions != 1 or scenario.subsets or scenario.outcomes != 2:
        raise InvalidInput("decisions: the round model takes one, of all agents, on two outcomes")
    if scenario.partitions or scenario.kills or scenario.topology.speed:
        raise InvalidInput("partitions: the round model has no time")


def decide(
    scenario: Scenario, seed: int = 0, most: int = 100, f: int = 16, watch: Watch | None = None
) -> Ending:
    """Simulate a scenario in the round model for at most `most` rounds, and summarise the result.

    Opinions have `f` fraction bits. If agents are caught lying, the others must still fill the same
    quorum. The callback `watch` gets each finished generation.

    Raises `InvalidInput` unless the scenario has exactly one decision, of all agents, between two
    outcomes. The settings `question`, `partitions` and `kills`, and a moving mesh, are refused too.
    """
    seed = checks.seed("seed", seed)
    check_round_model(scenario)
    rng = np.random.default_rng(seed)
    n = scenario.agents
    kinds = {agent: kind(name) for agent, name in scenario.kinds(rng).items()}
    byzantine = np.isin(np.arange(n), list(kinds))
    mesh = Mesh(scenario.topology, n, rng, scenario.edges_given())
    keys, signers = KeySet.simulated(n, seed)
    rules = scenario.swarm_rules(f)
    genesis = Genesis(keys, scenario.declared, links_of(mesh), rules)
    decision = Decision(b"swarm", (1 << n) - 1, scenario.declared, ("0", "1"))
    belief = scenario.beliefs(rng, byzantine, np.ones(n, dtype=np.bool_))
    wanted = rival(belief, ~byzantine)
    for agent, liar_class in kinds.items():
        belief[agent] = liar_class.believe(belief[agent].tolist(), wanted)
    openings = np.array([quantise_lead(low - high, rules, n) for low, high in belief.tolist()])

    def fall(coin: Coin) -> int:
        assert coin.leader is not None
        coin_side = falls(genesis, coin, signers)
        liar = kinds.get(coin.leader)
        favours = (0 if coin_side > 0 else 1) == wanted
        return coin_side if liar is None or liar.publishes(favours) else 0

    whole = course(genesis, decision, openings, Adversary(kinds, wanted, fall), most, watch)
    settled, sides = whole.last.settled >= 0, whole.sides
    honest = np.bincount(sides[settled & ~byzantine], minlength=2)
    mean = float(openings[whole.legal].mean()) / rules.most
    return Ending(
        rounds=whole.rounds,
        epochs=whole.place.epoch,
        generations=whole.generations,
        decided=whole.decided,
        outcome=int(np.argmax(honest)) if honest.any() else -1,
        split=bool(np.all(honest > 0)),
        preferred=preferred(belief, ~byzantine),
        stated=int(mean < 0),
        margin=abs(mean),
        settled=float(np.mean(settled[~byzantine])),
        joined=mesh.joins(~byzantine),
    )
