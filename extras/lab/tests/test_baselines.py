"""Each protocol against a published or closed-form figure."""

import dataclasses

import numpy as np
import pytest

from tmesh.simulation.network import PROFILES, Mesh, Network, Topology
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.oracles import ORACLES, Oracle, measured
from tmesh_lab.protocols import PROTOCOLS, Ending, Game, events, rounds
from tmesh_lab.protocols.quorums import HotStuff2, Pbft


def play(name: str, runs: int, *, channel: str = "", **fields: object) -> list[Ending]:
    """The ends of some runs, for the honest agents; in rounds, or over a channel."""
    found = []
    for seed in range(runs):
        one = Game.between(**{"agents": 200, "share": 0.6, "seed": seed, **fields})  # type: ignore[arg-type]
        if channel:
            rng = np.random.default_rng(seed)
            mesh = Mesh(Topology(kind="complete"), one.agents, rng)
            network = Network(PROFILES[channel], mesh, rng)
            ended = events.play(PROTOCOLS[name], one, network)
        else:
            ended = rounds.play(PROTOCOLS[name], one)
        found.append(dataclasses.replace(ended, outcomes=ended.outcomes[~one.byzantine]))
    return found


def wins(ends: list[Ending]) -> float:
    """The share of runs that decided outcome 0 everywhere."""
    return float(np.mean([np.all(one.outcomes == 0) for one in ends]))


@pytest.mark.parametrize("oracle", ORACLES, ids=lambda one: one.protocol)
def test_a_protocol_meets_its_known_figure(oracle: Oracle) -> None:
    found = measured(oracle)
    assert found.holds, found
    wrong = dataclasses.replace(oracle, expected=1.3 * oracle.expected)
    assert not dataclasses.replace(found, oracle=wrong).holds


def test_every_protocol_has_a_known_figure() -> None:
    assert {one.protocol for one in ORACLES} == set(PROTOCOLS)


@pytest.mark.long_cases(name=["snowball", "snowflake"])
@pytest.mark.parametrize("name", PROTOCOLS)
def test_agents_that_agree_stay_with_it(name: str) -> None:
    assert wins(play(name, 3, agents=50, share=1.0)) == 1
    assert wins(play(name, 1, agents=50, share=1.0, channel="uav-mesh")) == 1


@pytest.mark.parametrize("name", ["flooded sum", "W-MSR", "Ben-Or", "PBFT", "HotStuff-2"])
@pytest.mark.parametrize("adversary", ["stubborn", "equivocate", "mute"])
def test_honest_agents_never_split_over_a_bad_channel(name: str, adversary: str) -> None:
    for ended in play(name, 3, agents=22, liars=4, adversary=adversary, channel="uav-mesh"):
        assert len(set(ended.outcomes.tolist()) - {-1}) <= 1


@pytest.mark.long
def test_liars_that_lead_first_do_not_split_the_others() -> None:
    """They cannot forge a certificate, also where messages are lost."""

    class LiarsFirst(HotStuff2):
        def __init__(self, game: Game) -> None:
            super().__init__(game)
            self.leaders = np.argsort(~game.byzantine, kind="stable")

    for seed in range(20):
        one = Game.between(22, 0.6, liars=7, adversary="equivocate", seed=seed)
        mesh = Mesh(Topology(kind="complete"), 22, one.rng)
        ended = events.play(LiarsFirst, one, Network(PROFILES["uav-mesh"], mesh, one.rng))
        assert len(set(ended.outcomes[~one.byzantine].tolist()) - {-1}) <= 1


@pytest.mark.parametrize("name", ["linear gossip", "W-MSR", "PBFT", "HotStuff-2"])
def test_lockstep_takes_the_same_steps_over_a_channel(name: str) -> None:
    ideal, wifi = (play(name, 1, agents=40, channel=one)[0] for one in ("", "wifi"))
    assert ideal.steps == wifi.steps
    assert ideal.outcomes.tolist() == wifi.outcomes.tolist()


@pytest.mark.parametrize(
    ("liars", "adversary", "least", "most"),
    [(0, "mute", 22, 27), (100, "stubborn", 60, 100), (200, "hold", 300, 300)],
)
def test_snowball_takes_the_rounds_of_another_simulation(
    liars: int, adversary: str, least: int, most: int
) -> None:
    """With 1,000 agents and avalanchego's parameters it took 24 rounds without liars and 71 to 89
    with a tenth, and stalled with a fifth."""
    ends = play("snowball", 3, agents=1000, liars=liars, adversary=adversary, most=300)
    assert least <= np.median([one.steps for one in ends]) <= most


def test_trimming_keeps_liars_out_where_plain_gossip_follows_them() -> None:
    assert wins(play("W-MSR", 5, agents=60, share=0.9, liars=10)) == 1
    assert wins(play("linear gossip", 5, agents=60, share=0.9, liars=10)) == 0


def test_approximate_majority_takes_logarithmic_time() -> None:
    rounds = []
    for agents in (100, 800):
        ends = play("approximate majority", 10, agents=agents, share=0.7)
        assert wins(ends) > 0.9
        rounds.append(np.median([one.steps for one in ends]))
    assert rounds[1] < 2.5 * rounds[0]


def test_fpc_needs_a_clear_majority() -> None:
    """Its first threshold is 0.666."""
    assert wins(play("FPC", 20, agents=100, share=0.9)) > 0.9
    assert 0.2 < wins(play("FPC", 40, agents=100, share=0.58)) < 0.8


def test_ben_or_decides_in_two_phases_after_the_coin() -> None:
    ends = play("Ben-Or", 40, agents=40, share=0.5, liars=7, adversary="mute")
    assert all(set(one.outcomes.tolist()) <= {0, 1} for one in ends)
    assert np.mean([one.steps for one in ends]) < 10


@pytest.mark.parametrize("agents", [4, 10, 100])
def test_leaders_need_the_messages_of_their_closed_forms(agents: int) -> None:
    """PBFT: three delays and 2n(n − 1) messages, as 24, 180 and 19,800. HotStuff-2: five delays."""
    pbft, hotstuff = (play(name, 1, agents=agents, share=1.0)[0] for name in ("PBFT", "HotStuff-2"))
    assert (pbft.steps, pbft.messages) == (3, 2 * agents * (agents - 1))
    assert (hotstuff.steps, hotstuff.messages) == (5, 5 * (agents - 1))


def test_the_flooded_sum_follows_the_evidence() -> None:
    assert wins(play("flooded sum", 3, liars=20, adversary="equivocate")) == 1
    assert wins(play("flooded sum", 3, liars=60, adversary="evidence")) == 0


def test_a_game_that_a_protocol_is_not_made_for_is_refused() -> None:
    with pytest.raises(InvalidInput, match="hear each other"):
        Pbft(Game.between(10, 0.6, mesh=Topology(kind="ring")))
    with pytest.raises(InvalidInput, match="adversary: 'slow' is none of"):
        Game.between(10, 0.6, adversary="slow")
