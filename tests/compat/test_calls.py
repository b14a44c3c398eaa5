"""Calls as programs of the release e2e02b9 wrote them have their effect, and warn."""

import dataclasses
import json
import pickle
import warnings
from pathlib import Path

import numpy as np
import pytest
from amaranth import Module, Signal, signed
from amaranth.sim import Simulator
from pydantic import BaseModel

import tmesh
from tmesh import finality
from tmesh.consensus.finality import Act, Vote
from tmesh.core.isa.opcodes import Opcode
from tmesh.simulation.network import Channel, Mesh, Topology
from tmesh.simulation.swarm import Scenario
from tmesh.support.deprecation import Deprecated
from tmesh.support.errors import InvalidInput
from tmesh_hw import export, numbers, vendor
from tmesh_hw.blocks import StreamRegister
from tmesh_legacy.first_release.adversaries import Adversary
from tmesh_legacy.first_release.scenario_keys import ADVICE
from tmesh_legacy.hw.resident import PauliLane
from tmesh_legacy.ledger import Journal, KeySet
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.swarm.result import Result
from tmesh_legacy.rounds.voter import Voter

pytestmark = pytest.mark.filterwarnings("ignore::tmesh.support.deprecation.Deprecated")

KEYS, SIGNERS = KeySet.simulated(4, seed=5)
SMALL = {"agents": 7, "topology": {"kind": "complete"}, "device": "model", "majority": 1.0}


@pytest.fixture(scope="module")
def result():
    return tmesh.run(Scenario(**SMALL, byzantine={"stubborn": [2]}))


# Scenarios


def test_each_old_key_warns_once_at_the_users_line(surface):
    assert ADVICE.keys() == surface["defaults"].keys() - Scenario.model_fields.keys()
    with pytest.warns(Deprecated) as caught:
        Scenario(**surface["defaults"])
    assert sorted(str(each.message).split("`")[1] for each in caught) == sorted(ADVICE)
    assert {each.filename for each in caught} == {__file__}


def test_old_keys_set_their_successors_and_read_back():
    old = {"k": 5, "amplify": "interfere", "kappa": 8, "epsilon": 0.2, "beta": 2}
    more = {"timeout": 10, "rounds": 50, "faulty": 3, "adversary": "flip"}
    scenario = Scenario(**old, **more, channel="lan")
    assert scenario.rules == old | {"epoch_beats": 150}
    assert scenario.byzantine == {"flip": 3}
    assert scenario.seconds == pytest.approx(750 * 4 * 0.0003)
    assert {key: getattr(scenario, key) for key in old | more} == old | more


def test_old_keys_vary_a_scenario():
    scenario = Scenario.checked(k=5, kappa=2, faulty=3, adversary="flip")
    assert scenario.model_copy(update={"k": 4}).rules == {"k": 4, "kappa": 2}
    assert scenario.varied(faulty=1).byzantine == {"flip": 1}
    assert scenario.varied(adversary="mute").byzantine == {"mute": 3}
    assert Scenario.checked(**{**scenario.model_dump(), "k": 6}).k == 6


@pytest.mark.parametrize(
    ("keys", "reason"),
    [
        ({"kappa": 3}, "kappa: Input should be 1, 2, 4 or 8"),
        ({"faulty": -1}, "faulty must be"),
        ({"faulty": 1, "adversary": "nobody"}, "'nobody' is none of"),
        ({"adversary": 3}, "adversary must be text"),
        ({"rounds": "many"}, "rounds must be"),
        ({"rounds": 3, "channel": 3}, "channel must be"),
        ({"k": 3, "rules": 3}, "rules must be a table"),
        ({"states": "none.csv"}, "none.csv: No such file"),
        ({"states": "states.csv"}, "states.csv: states: 8 states, but 64 agents"),
        ({"states": "keys.txt"}, "keys.txt: states: "),
        ({"states": "long.csv"}, "long.csv: states: row 1 is no density matrix"),
    ],
)
def test_a_bad_value_of_an_old_key_is_refused_in_one_line(keys, reason):
    Path("long.csv").write_text("0,0,1\n1,1,1\n", encoding="utf-8")
    with pytest.raises(InvalidInput, match=reason):
        Scenario(**keys)


@pytest.mark.parametrize("name", ["states.csv", "r.npz", "rho.npz"])
def test_states_become_their_probabilities_of_up_and_down(name):
    Path("data").mkdir()
    vectors = [[0.6, 0, 0.8], [0, 0.5, -0.5]]
    np.savetxt("data/states.csv", vectors, delimiter=",")
    np.savez("data/r.npz", r=vectors)
    np.savez("data/rho.npz", rho=[[[0.9, 0.3], [0.3, 0.1]], [[0.25, -0.25j], [0.25j, 0.75]]])
    Path("data/edges.csv").write_text("0,1\n", encoding="utf-8")
    scenario = Scenario(agents=2, states=name, edges="edges.csv", folder="data")
    arguments = np.random.default_rng(0), np.zeros(2, dtype=bool), np.ones(2, dtype=bool)
    assert scenario.initial_evidence(*arguments) == pytest.approx(
        np.array([[0.9, 0.1], [0.25, 0.75]])
    )
    assert scenario.initial_states(*arguments)[:, 2] == pytest.approx([0.8, -0.5])
    assert scenario.initial_edges().tolist() == [[0, 1]]


def test_a_channel_and_a_mesh_take_their_old_arguments():
    channel = Channel(delay="fixed", minimum=0.25, spread=0.5, loss=0.1)
    assert (channel.mean, channel.lost) == (0.75, 0.1)
    assert pickle.loads(pickle.dumps(Scenario(channel=channel))).channel == channel
    path, rng = np.array([[0, 1], [1, 2]]), np.random.default_rng(0)
    assert Mesh(Topology(), 3, rng, path, 1).neighbours[1].tolist() == [0, 2]
    with pytest.raises(InvalidInput, match="k: 2 neighbours, but agent 0 has 1"):
        Mesh(Topology(), 3, rng, edges=path, k=2)


# Runs


def test_a_result_has_its_old_attributes(result):
    assert (result.accused, np.flatnonzero(result.lying).tolist()) == ((2,), [2])
    assert (result.heals, result.tombstones) == ((), 0)
    assert result.updates.sum() == result.round_counts.sum() == result.events
    up = np.clip((1 + result.opinions) / 2, 1e-12, 1 - 1e-12)
    assert result.entropies == pytest.approx(-up * np.log(up) - (1 - up) * np.log(1 - up), abs=1e-3)
    assert (result.history[0]["collapsed"], result.history[-1]["collapsed"]) == (0, 1)
    assert result.history[0]["rounds"] < result.history[-1]["rounds"]


def test_simulated_keys_verify_the_certificate_of_their_run(result):
    (certificate,) = result.certificates
    certificate.verify(KeySet.simulated(7, seed=0)[0])
    with pytest.raises(InvalidInput, match="did not sign"):
        certificate.verify(KeySet.simulated(7, seed=1)[0])


def test_a_result_is_made_from_its_old_fields(result, surface):
    fields = {name: getattr(result, name) for name in surface["names"]["tmesh:Result"].split()}
    fields |= {"delays": result.depths, "refused": {"forged": 2}, "accused": (5,)}
    for made in (Result(**fields), Result(*fields.values())):
        values = json.loads(made.to_json())
        assert (values["outcome"], values["accused"], values["refused"]) == (0, [5], 2)
        assert (values["purity"], made.delays) == (result.to_dict()["purity"], result.delays)
    assert dataclasses.replace(result, lying=~result.lying).byzantine.sum() == 6


def test_a_run_on_reference_uses_the_model_and_reports_shares():
    shares = []

    def note_share(share):
        assert 0 <= share <= 1
        shares.append(f"{share:.0%} {round(100 * share)}")

    with pytest.warns(Deprecated, match="`model` runs instead"):
        end = tmesh.run(Scenario(**SMALL), tmesh.open_device("reference"), 0, note_share)
    assert (end.device, end.decided, shares[0]) == ("model", 1, "0% 0")
    assert tmesh.run(Scenario(**SMALL | {"device": "reference"})).device == "model"


@pytest.mark.parametrize("outcomes", [2, 3])
def test_a_sweep_finds_the_favourite_and_stalls_without_a_quorum(outcomes):
    device, keys = tmesh.open_device("reference"), SMALL | {"outcomes": outcomes, "majority": 0.0}
    keys |= {"agents": 4, "confidence": 0.9, "evidence": "evidence.csv"}
    Path("evidence.csv").write_text(("0.1,0.9" + ",0" * (outcomes - 2) + "\n") * 4, "utf-8")
    ends = tmesh.swarm.sweep(Scenario(**keys, byzantine={"stubborn": [1]}), device, seeds=2)
    assert (ends.outcomes.tolist(), ends.decided.all()) == ([1, 1], True)
    assert (ends.split.any(), ends.wrong.any(), ends.states.shape) == (False, False, (2, 4, 3))
    assert ends.lying.tolist() == [[False, True, False, False]] * 2
    hopeless = Scenario(**keys, faulty=2, adversary="stubborn", rounds=2, rules={"averaging": 4})
    assert tmesh.swarm.sweep(hopeless, device, seeds=1).outcomes.tolist() == [-1]


class Contrary(Adversary):
    """A user's kind."""

    name = "contrary"
    views = []  # noqa: RUF012

    def statements(self, view):
        self.views.append(view)
        return view.along_z(-view.camps)


class Meek(Adversary):
    """A user's kind that tells the truth."""


def test_a_users_old_adversary_speaks_and_is_excluded_only_if_it_lies():
    end = tmesh.run(Scenario(**SMALL, faulty=1, adversary="contrary"))
    view = Contrary.views[0]
    assert end.accused == tuple(view.senders) == tuple(np.flatnonzero(view.lying))
    assert (end.outcome, view.camps.tolist(), view.mean[0, 2] > 0) == (0, [1], True)
    assert tmesh.run(Scenario(**SMALL, faulty=1, adversary=f"{__name__}:Meek")).accused == ()


# Votes


def test_votes_may_be_a_list_of_signed():
    decision, vote = Decision.of_all(b"pad", 4), Vote(Act.COMMIT, 1, 1)
    votes = [finality.Signed(a, vote, decision.sign(SIGNERS[a], vote)) for a in (1, 2, 3)]
    assert [decision.verify(KEYS, a, vote, votes[0].signature) for a in (1, 2)] == [True, False]
    assert list(finality.unpack(finality.pack(votes))[vote]) == [1, 2, 3]
    voter = Voter(decision, KEYS, SIGNERS[0])
    assert (voter.hear(votes[:1]), voter.hear(heard=votes[1:])) == (0, 0)
    assert voter.certificate.outcome == 1


def test_old_voters_of_five_outcomes_finish_from_their_journals(expected):
    decision = Decision.of_all(b"dock", 4)
    with Journal("dock-0.journal") as finished, Journal("dock-3.journal") as unfinished:
        ahead = Voter(decision, KEYS, SIGNERS[0], 5, finished)
        behind = Voter(decision, KEYS, SIGNERS[3], outcomes=5, journal=unfinished)
        assert behind.certificate is None
        behind.hear(ahead.lacking(behind.summary))
    assert behind.certificate.decision == decision
    assert behind.certificate.encoded == Path("dock.cert").read_bytes()


def test_the_old_coin_gives_its_old_number(expected):
    coin = finality.Coin("ideal", "pad", 2)
    round_ = coin.commit(0, 1)
    assert (coin.number(round_), coin.opened(round_)) == (expected["coin"], False)
    assert coin.opened(coin.commit(1, 1))


# The core


def test_a_configuration_says_what_it_has():
    codes = Opcode.EVOLVE, Opcode.EIGENVALUES_4, Opcode.EIGENVECTORS_4
    assert list(map(tmesh.CoreConfig(eigenvectors=False).has, codes)) == [True, True, False]
    assert list(map(tmesh.CoreConfig(cordics=0).has, codes)) == [True, False, False]


def test_a_lane_takes_far_and_verilog_a_platform():
    lane = PauliLane(f=16, far=True)
    assert lane.far
    assert lane.latency == PauliLane.latency_of(far=True) > PauliLane.latency_of(False)
    assert "module tmesh(" in export.verilog(StreamRegister(shape=8), vendor.Verilator())


def test_old_functions_of_numbers_compute():
    m, a, b, minus = Module(), Signal(signed(8), init=7), Signal(signed(8), init=-3), Signal(init=1)
    results = [
        numbers.add_subtract(m, a, b, minus, None),
        numbers.multiply(m, a, b, None),
        numbers.delayed(m, a, 2, None),
        *numbers.copies(m, minus, 2, None, name="minus"),
    ]
    seen = []

    async def read_results(context):
        await context.tick().repeat(numbers.MULTIPLY_LATENCY)
        seen.extend(map(context.get, results))

    simulator = Simulator(m)
    simulator.add_clock(1e-6)
    simulator.add_testbench(read_results)
    simulator.run()
    assert seen == [10, -21, 7, 1, 1]


def test_a_pickled_result_gets_todays_fields(result, surface):
    old = object.__new__(Result)
    for name in surface["names"]["tmesh:Result"].split():
        vars(old)[name] = getattr(result, name)
    vars(old).update(delays=result.depths, refused={"forged": 2})
    with warnings.catch_warnings(action="error"):
        loaded = pickle.loads(pickle.dumps(old))
    values = loaded.to_dict()
    assert (values["outcome"], values["faulty"], values["refused"]) == (0, 1, 2)


def test_a_pickled_scenario_keeps_its_liars_and_its_channel(monkeypatch):
    def make_old(model, **keys):
        old = object.__new__(model)
        BaseModel.__setstate__(old, {"__dict__": keys, "__pydantic_fields_set__": set(keys)})
        return old

    monkeypatch.setattr(Channel, "__abstractmethods__", frozenset())  # it was concrete then
    old = make_old(Scenario, agents=8, faulty=2, channel=make_old(Channel, loss=0.25))
    with warnings.catch_warnings(action="error"):
        loaded = pickle.loads(pickle.dumps(old))
    assert (loaded.agents, loaded.faulty, loaded.channel.loss) == (8, 2, 0.25)
