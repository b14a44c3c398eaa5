"""`tmesh run gossip`: the protocol on density matrices, on the engine of the four blocks."""

import json
import re
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.cli.main import main
from tmesh.simulation.swarm.sensors import frame_errors
from tmesh_lab.experiments.solvers import average_ends, solve_least_squares


@pytest.fixture
def run_gossip(tmp_path, monkeypatch, capsys):
    """Return a function that runs the command, and returns its text and its JSON."""
    monkeypatch.chdir(tmp_path)

    def run(*changes, options="--device model"):
        flags = [word for change in changes for word in ("--set", change)]
        assert not main(["run", "gossip", "--json", "run.json", *options.split(), *flags])
        return capsys.readouterr().out, json.loads(Path("run.json").read_bytes())

    return run


def test_the_verilated_engine_runs_all_stages_and_gives_the_models_certificate(run_gossip):
    text, result = run_gossip(options="--device verilator")
    _, modelled = run_gossip()
    assert result["answers"] == modelled["answers"]
    assert result["answers"][0]["certificate"]
    assert result["cycles"] > 0
    assert not any(result["host_operations"].values())
    titles = re.findall(r"^\d\. ([\w ]+):", text, re.MULTILINE)
    assert titles == ["States", "Gossip", "Sheaf check", "Collapse", "Certificate"]
    assert "ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†)" in text
    counts = dict(re.findall(r"^(\S.*?) +([\d,]+)  operations on verilator$", text, re.MULTILINE))
    assert list(counts) == [
        "Kronecker product",
        "4×4 MAC",
        "partial trace",
        "Jacobi solver",
        "entropy",
    ]
    # A sweep takes a step for each of three qubits on each kept link.
    answer = result["answers"][0]
    steps = answer["stages"]["sweeps"][-1] * 3 * (10 - len(answer["pruned"]))
    assert counts["partial trace"] == f"{steps:,}"


@pytest.mark.parametrize("seed", range(8))
def test_the_swarm_prunes_the_false_links_and_fits_the_others_after_the_partition(seed):
    result = tmesh.run(tmesh.Scenario.shipped("gossip").varied(device="model"), seed=seed)
    (answer,), truth = result.answers, result.bodies
    links = average_ends([answer.evidence[agent].links for agent in range(5)])
    false = {
        (i, j)
        for (i, j), rotation in links.items()
        if np.degrees((rotation.inv() * truth[i] * truth[j].inv()).magnitude()) > 20
    }
    assert (result.decided, result.disagreements) == (1, 0)
    assert min(answer.decided_at.values()) > 1
    answer.certificate.verify(result.genesis)
    assert frame_errors(answer.value, truth, range(5)).max() < 2
    pruned = set(answer.fused.pruned)
    assert pruned == false != set()
    fitted = solve_least_squares({ends: links[ends] for ends in links.keys() - pruned})
    best = Rotation.concatenate(list(fitted.values()))
    assert frame_errors(answer.value, best, range(5)).max() < 0.1


def test_the_text_and_the_picture_show_the_figures_of_the_run(run_gossip):
    text, result = run_gossip(options="--device model --picture run.svg --report run.html")
    (answer,), picture = result["answers"], Path("run.svg").read_text(encoding="utf-8")
    stages, pruned = answer["stages"], answer["pruned"]
    obstructing = sum(cycle["obstructs"] for cycle in stages["cycles_before"])
    assert obstructing == len(pruned) == 1
    assert "1 of 6 cycles obstructs" in text
    assert "0 of 5 cycles obstruct" in text
    assert all(f"{i}–{j}" in text for i, j in pruned)
    worst, limit = max(stages["entropies"][-1]), stages["entropy_limit"]
    assert f"at most {worst:.6f} nat" in text
    assert worst < limit < max(stages["unpruned_entropies"])
    coherence = f"{stages['coherence'][0]:.6f} → {stages['coherence'][-1]:.6f}"
    assert coherence in text
    assert coherence in picture
    assert f"obstructing cycles: {obstructing} → 0" in picture
    assert "3. Sheaf check" in Path("run.html").read_text(encoding="utf-8")


def test_size_liars_partition_and_seed_can_be_varied(run_gossip):
    changes = (
        "agents=9",
        "byzantine.deceive-one=[2, 7]",
        "partitions.0.end=0.3",
        "topology.kind=ring",
    )
    text, result = run_gossip(*changes, "topology.hops=3", options="--device model --seed 5")
    assert (result["agents"], result["seed"], result["decided"]) == (9, 5, 1)
    assert [liar["agent"] for liar in result["byzantine"]] == [2, 7]
    assert "Agents 2 and 7 are Byzantine" in text
    assert "heals at 0.3 s" in text.replace("\n", " ")
    assert "the rotations of 27 links" in text


@pytest.mark.slow_cases(phrase=["No frame for the honest agent 0.", "inconclusive"])
@pytest.mark.slow_cases(phrase=["The frames are wrong", "yet each link fits the frames"])
@pytest.mark.slow_cases(phrase=["pruned no link", "1 excluded by a fraud proof"])
@pytest.mark.parametrize(
    ("changes", "phrase"),
    [
        (["agents=2", "byzantine.deceive-one=0"], "the mesh has no cycle"),
        (["byzantine.deceive-one=0", "partitions=[]"], "pruned no link"),
        (["question.tolerance_degrees=0.1"], "inconclusive"),
        (["seconds=0.5"], "No honest agent has a certificate"),
        (["byzantine={equivocate=[0]}"], "1 excluded by a fraud proof"),
        (["agents=8", "topology.kind=ring"], "The frames are wrong"),
        (["agents=13", "byzantine={bias=4}"], "yet each link fits the frames"),
        (["partitions.0.groups=[[0]]", "partitions.0.end=10"], "No frame for the honest agent 0."),
    ],
)
def test_other_outcomes_are_told_and_drawn(run_gossip, changes, phrase):
    text, _ = run_gossip(*changes, options="--device model --picture run.svg")
    assert phrase in " ".join(text.split())
    assert Path("run.svg").stat().st_size


def test_a_size_for_a_lie_that_has_a_fixed_one_gets_a_warning(capsys):
    assert main(["run", "gossip", "--device", "model", "--set", "question.lie=10"]) == 0
    assert "question.lie has no effect" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("change", "error"),
    [
        ("agents", "it takes KEY=VALUE, such as agents=16, not 'agents'"),
        ("agents=many", "agents: Input should be a valid integer, not 'many'"),
        ("liars=2", "a scenario has no key 'liars'"),
        ("partitions=[", "partitions: '[' is not TOML"),
        ("partitions.1.end=2", "a list of length 1 has no entry '1'"),
    ],
)
def test_a_bad_change_gets_one_line(change, error, capsys):
    assert main(["run", "gossip", "--set", change]) == 2
    assert capsys.readouterr().err == f"tmesh: --set: {error}\n"
