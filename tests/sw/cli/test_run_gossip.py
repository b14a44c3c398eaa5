"""`tmesh run gossip`: the protocol on density matrices, on the engine of the four blocks."""

import itertools
import json
import re
from pathlib import Path

import numpy as np
import pytest
from PIL import Image
from scipy.spatial.transform import Rotation
from scipy.stats import entropy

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


def list_titles(text):
    return ", ".join(re.findall(r"^\d\. ([\w ]+):", text, re.MULTILINE))


def test_the_verilated_engine_runs_all_stages_and_gives_the_models_certificate(run_gossip):
    text, result = run_gossip(options="--device verilator")
    _, modelled = run_gossip()
    assert result["answers"] == modelled["answers"]
    assert result["answers"][0]["certificate"]
    assert result["cycles"] > 0
    assert not any(result["host_operations"].values())
    assert "weighed by       verilator" in text
    stages = "Sheaf check, Gossip, Collapse, Certificate"
    assert list_titles(text) == stages
    assert "ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†)" in text
    counts = dict(re.findall(r"^(\S.*?) +([\d,]+)  operations on verilator", text, re.MULTILINE))
    assert list(counts) == [
        "Kronecker product",
        "4×4 MAC",
        "partial trace",
        "Jacobi solver",
        "entropy",
    ]
    # A sweep takes a step for each of three qubits on each link that has a weight.
    stages = result["answers"][0]["stages"]
    steps = 3 * np.diff(stages["sweeps"]) @ np.count_nonzero(stages["weights"][1:], axis=1)
    # So does a weighing: once on each of the ten triangles, and four times on each of ten links.
    steps += 3 * (10 + 4 * 10)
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
    assert frame_errors(answer.value, best, range(5)).max() < 0.5  # the weights are soft


def test_the_gossip_itself_finds_the_certified_frames(run_gossip):
    (answer,) = run_gossip()[1]["answers"]
    stages = answer["stages"]
    assert stages["by_gossip"]
    assert stages["coherence"][0] < 0.7
    assert stages["coherence"][-1] > 0.999
    assert max(stages["entropies"][-1]) < stages["entropy_limit"] < min(stages["entropies"][0])
    (false,) = map(stages["links"].index, answer["pruned"])
    assert stages["trust"][false] < 0.05 < 0.5 < min(np.delete(stages["trust"], false))
    assert stages["weights"][-1][false] == 0 < min(np.delete(stages["weights"][-1], false))


def test_the_printed_figures_follow_from_the_reports_and_the_qubits(run_gossip):
    text, _ = run_gossip(options="--device model --picture run.svg --report run.html")
    (answer,) = tmesh.run(tmesh.Scenario.shipped("gossip").varied(device="model")).answers
    links = average_ends([answer.evidence[agent].links for agent in range(5)])
    frames, stages, (false,) = answer.value, answer.fused.stages, answer.fused.pruned

    def read(pattern):
        return [float(number) for number in re.search(pattern, text).groups()]

    gaps = [
        np.degrees((links[i, j] * links[j, k] * links[i, k].inv()).magnitude())
        for i, j, k in itertools.combinations(range(5), 3)
    ]
    triangles = f"{sum(gap < 8 for gap in gaps)} of 10 triangles close"
    # The printed misses are those of the last qubits. The certified frames are refined further.
    last = stages.read_bloch_vectors(common=False)[-1]
    gossiped = [Rotation.align_vectors(axes, np.eye(3))[0] for axes in last]
    misses = {
        (i, j): np.degrees((link * gossiped[j] * gossiped[i].inv()).magnitude())
        for (i, j), link in links.items()
    }
    expected = pytest.approx([*false, misses.pop(false), max(misses.values())], abs=0.1)
    assert read(r"(?s)(\d)–(\d) misses by (\S+)°.*the worst misses by (\S+)°") == expected

    coherence = []
    for vectors in stages.read_bloch_vectors(common=False)[[0, -1]]:
        # A maximally mixed agent adds nothing to the coherence.
        units = vectors / np.linalg.norm(vectors, axis=-1, keepdims=True).clip(1e-9)
        mean = np.mean([frames[i].inv().apply(units[i]) for i in range(5)], axis=0)
        coherence.append(np.linalg.norm(mean, axis=-1).mean())
    assert read(r"coherence +(\S+) → (\S+),") == pytest.approx(coherence, abs=1e-3)

    mixtures = np.zeros((5, 4, 4))
    for i, j in misses:  # the kept links
        for agent, guess in (i, links[i, j] * frames[j]), (j, links[i, j].inv() * frames[i]):
            mixtures[agent] += np.outer(guess.as_quat(), guess.as_quat())
    worst = entropy(np.linalg.eigvalsh(mixtures).clip(0), axis=1).max()
    first, last = read(r"(?s)worst entropy +(\S+) nat.*at most (\S+) nat")
    assert stages.entropy_limit < first < np.log(4)  # a mixed agent's frame is arbitrary
    assert last == pytest.approx(worst, abs=4e-4)

    picture = Path("run.svg").read_text(encoding="utf-8")
    for figure in triangles, re.search(r"\S+ → 1.000", text).group():
        assert figure in text
        assert figure in picture
    assert "1. Sheaf check" in Path("run.html").read_text(encoding="utf-8")


@pytest.mark.slow
@pytest.mark.parametrize(("change", "frames"), [("agents=5", range(40, 80)), ("seconds=0.5", [1])])
def test_a_gif_animates_the_stages_if_there_are_any(run_gossip, change, frames):
    run_gossip(change, options="--device model --picture run.gif")
    with Image.open("run.gif") as animation:
        assert animation.n_frames in frames
    assert Path("run.gif").stat().st_size < 1e6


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


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "phrase"),
    [
        (["agents=2", "byzantine.deceive-one=0"], "the mesh has no triangle"),
        (["byzantine.deceive-one=0", "partitions=[]"], "pruned no link"),
        (["question.tolerance_degrees=0.1"], "inconclusive"),
        (["agents=8", "topology.kind=ring"], "in doubt 8 agents"),
        (["seconds=0.5"], "No honest agent has a certificate"),
        (["byzantine={equivocate=[0]}"], "1 excluded by a fraud proof"),
        (
            ["agents=40", "topology.kind=ring", "question.noise=4", "byzantine.deceive-one=0"],
            "The frames are wrong",
        ),
        (["agents=13", "byzantine={deceive=3}"], "mean weight"),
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


@pytest.mark.slow
def test_the_hypergraph_tells_and_draws_its_levels_and_certifies_true_frames(tmp_path, capsys):
    files = ["--json", str(tmp_path / "run.json"), "--picture", str(tmp_path / "run.svg")]
    assert not main(["run", "hypergraph", *files])
    result = json.loads((tmp_path / "run.json").read_bytes())
    (answer,) = result["answers"]
    assert answer["certificate"]
    assert answer["worst_error"] < 3
    assert len(answer["value"]) >= 180
    assert result["host_operations"]["partial_trace"] == 0
    for text in capsys.readouterr().out, (tmp_path / "run.svg").read_text(encoding="utf-8"):
        assert re.search(r"200 agents with [\d,]+ links form \d\d hyperedges", text)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["map", "trail"])
def test_the_scenario_also_answers_a_question_on_poses(run_gossip, kind):
    _, result = run_gossip("byzantine={}", f'question={{kind="{kind}"}}')
    assert len(result["answers"][0]["value"]["agents"]) == 5
