"""`tmesh fuse --resilience` reports proven parts, and `--trust-odometry` keeps all odometry."""

import csv
import gzip
import itertools
import json
from pathlib import Path

import networkx as nx
import numpy as np
import pytest
from scipy.sparse.linalg import spsolve
from scipy.spatial.transform import Rotation

from tests.public_data import find_data
from tmesh.cli import main

TRUTH = Rotation.random(40, random_state=5)
HEADER = "source,target,qx,qy,qz,qw"
OPTIONS = ["--resilience=1", "--trust-odometry"]

#: One link joins the first two cliques, and the third is a component. Agent 30 is a leaf.
CLIQUES = [range(10, 16), range(2, 7), range(20, 24)]
MESH = [(6, 10), (15, 30), *(pair for own in CLIQUES for pair in itertools.combinations(own, 2))]


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def state_link(i: int, j: int, error_degrees: float = 0) -> str:
    link = TRUTH[i] * Rotation.from_euler("z", error_degrees, degrees=True) * TRUTH[j].inv()
    return ",".join(map(str, [i, j, *link.as_quat()]))


def state_both_ends(pairs, error_degrees: float = 0) -> list[str]:
    forward = [state_link(i, j, error_degrees) for i, j in pairs]
    return forward + [state_link(j, i, -error_degrees) for i, j in pairs]


def state_edge(i: int, j: int, degrees: float, information: float = 150) -> str:
    return f"EDGE_SE2 {i} {j} 0 0 {np.radians(degrees)} 1 0 0 1 0 {information}"


def run_command(lines: list[str], *options: str) -> int:
    name = "in.csv" if "," in lines[0] else "in.g2o"
    Path(name).write_text("\n".join([*lines, ""]))
    return main(["fuse", name, *options, "--json", "out.json", "--output", "out.csv"])


def read_document() -> dict:
    return json.loads(Path("out.json").read_bytes())


def fuse(lines: list[str], *options: str) -> dict:
    assert run_command(lines, *options) == 0
    return read_document()["results"][0]


def read_refusal(capsys, lines: list[str], *options: str) -> str:
    assert run_command(lines, *options) == 2
    output = capsys.readouterr()
    assert "pruned" not in output.out + output.err
    [line] = [line for line in output.err.splitlines() if "averaged" not in line]
    return line


def measure_error(frames: dict, agents) -> float:
    """Return the worst error in degrees, if the first agent defines the frame."""
    rotations = Rotation.from_quat([frames[str(agent)] for agent in agents], scalar_first=True)
    return np.degrees((rotations * TRUTH[agents[0]] * TRUTH[list(agents)].inv()).magnitude().max())


def read_yaws(result: dict) -> np.ndarray:
    """Return the yaw in degrees of each pose that has a frame."""
    frames = Rotation.from_quat([*filter(None, result["value"].values())], scalar_first=True)
    return -frames.as_rotvec(degrees=True)[:, 2]


@pytest.mark.parametrize("options", [[], ["--trust-odometry"], ["--config", "ecpix5-map"]])
def test_each_clique_is_a_part_with_right_local_frames(options, capsys):
    result = fuse([HEADER, *state_both_ends(MESH)], "--resilience=1", *options)
    parts = {str(agent): part for part, clique in enumerate(CLIQUES) for agent in clique}
    assert result["parts"] == parts | {"30": None}
    assert max(measure_error(result["local_frames"], clique) for clique in CLIQUES) < 0.1
    assert result["withheld"] == {
        **{str(agent): "unproven" for agent in [*CLIQUES[1], 30]},
        **{str(agent): "disconnected" for agent in CLIQUES[2]},
    }
    assert result["links"] == [[str(i), str(j)] for i, j in sorted(MESH)]
    rows = list(csv.DictReader(Path("out.csv").read_text().splitlines()))
    assert len(rows) == 16
    for row in rows:
        local = [float(cell) for axis in "wxyz" if (cell := row[f"local_q{axis}"])] or None
        assert row["part"] == str(parts.get(row["agent"], ""))
        assert local == result["local_frames"][row["agent"]]
        assert result["value"][row["agent"]] == (local if row["part"] == "0" else None)
        assert bool(row["qw"]) == (row["part"] == "0")
    summary = capsys.readouterr().out
    for words in "3 (6 agents, 5 agents, 4 agents)", "at most 1 fault ", "no frame: unproven":
        assert words in summary
    assert read_document()["advice"] == []  # a trial without the resilience would gain frames


@pytest.mark.parametrize("option", OPTIONS)
def test_the_record_of_a_dense_mesh_agrees_with_a_swarms(option):
    pairs = [
        pair for pair in itertools.combinations(range(2, 9), 2) if pair not in [(2, 5), (3, 7)]
    ]
    lines = [HEADER, *state_both_ends(pairs, 3), *state_both_ends([(2, 5)], 70), "8,30,,,,"]
    lines += [state_link(3, 7), state_link(7, 3, 50), state_link(0, 4)]
    result = fuse(lines, option)
    assert result["pruned"] == [["2", "5"]]
    assert result["unmatched"] == [["0", "4"], ["3", "7"]]
    assert result["withheld"] == {"0": "unmatched", "30": "unlinked"}
    swarm = fuse(lines)
    assert "parts" not in swarm
    assert result["entropy"] == pytest.approx(swarm["entropy"], rel=0.2)
    assert result["searched"] == (option == "--trust-odometry")  # it takes the local search
    for key in swarm.keys() - {"value", "digest", "entropy", "searched"}:
        assert result[key] == swarm[key], key
    assert not fuse(lines, option, "--faults=5")["backed"]


def test_a_chain_of_trusted_odometry_is_only_one_path(capsys):
    lines = [state_edge(i, i + 1, 10) for i in range(4)]
    result = fuse(lines, *OPTIONS)
    assert result["value"] is None
    assert not result["backed"]
    assert set(result["withheld"].values()) == {"unproven"}
    assert "Too few links agree" not in capsys.readouterr().out
    assert set(fuse(lines, "--resilience=0")["parts"].values()) == {0}


def test_advice_holds_under_the_resilience():
    lines = [HEADER, *state_both_ends([(0, 1), (1, 2), (2, 3)]), state_link(0, 2)]
    fuse(lines, "--resilience=1")
    [advice] = read_document()["advice"]
    assert advice.startswith("Give --one-sided")
    assert advice.endswith("3 frames in place of 0.")


def test_groups_may_lack_odometry_or_links():
    groups = [
        [state_link(0, 1), state_link(1, 2), state_link(0, 2)],
        [state_link(0, 2), state_link(2, 4), state_link(0, 4)],
        [state_link(0, 2), state_link(2, 0, 90)],
        ["0,1,,,,"],
    ]
    lines = [f"{time},{row}" for time, rows in enumerate(groups) for row in rows]
    fuse([f"time,{HEADER}", *lines], *OPTIONS, "--one-sided", "--by=time")
    parts = [list(result["parts"].values()) for result in read_document()["results"]]
    assert parts == [[0, 0, 0], [0, 0, 0], [None, None], [None, None]]


@pytest.mark.parametrize("option", OPTIONS)
def test_weights_share_a_cycles_error_by_variance(option):
    lines = [state_edge(0, 1, 10, 6), state_edge(2, 1, -10, 3), state_edge(0, 2, 23, 2)]
    equal = [state_edge(0, 1, 10), state_edge(2, 1, -10), state_edge(0, 2, 23)]
    assert fuse(lines, option)["digest"] == fuse(equal, option)["digest"]
    assert read_yaws(fuse(lines, option, "--weighted")) == pytest.approx([0, 10.5, 21.5], abs=0.05)


def test_trusted_odometry_defeats_a_majority_of_closures():
    false = [pair for pair in itertools.product(range(4), range(4, 8)) if pair != (3, 4)]
    true = [pair for pair in itertools.combinations(range(8), 2) if pair not in false]
    lines = [HEADER, *state_both_ends(true), *state_both_ends(false, 60)]
    assert fuse(lines)["pruned"] == [["3", "4"]]
    result = fuse(lines, "--trust-odometry")
    assert result["pruned"] == [[str(i), str(j)] for i, j in false]
    assert measure_error(result["value"], range(8)) < 0.1


def test_odometry_needs_only_one_end_and_follows_the_ids():
    lines = [HEADER, *state_both_ends([(8, 9), (20, 21)]), state_link(10, 9), state_link(10, 12)]
    result = fuse(lines, "--trust-odometry")
    assert result["links"] == [["8", "9"], ["9", "10"]]
    assert result["withheld"] == {"12": "unmatched", "20": "disconnected", "21": "disconnected"}
    assert measure_error(result["value"], [8, 9, 10]) < 0.1


@pytest.mark.parametrize(
    ("lines", "blamed"),
    [
        ([state_edge(5, 6, 0), state_edge(6, 7, 0), state_edge(6, 7, 30)], 2),
        ([state_edge(5, 6, 0), state_edge(6, 7, 15), state_edge(7, 6, 15)], 2),
        ([state_edge(6, 7, 0), state_edge(6, 7, 0), state_edge(6, 7, 30)], 3),
        ([HEADER, state_link(6, 7), state_link(7, 6, 30)], 2),
    ],
    ids=["tie", "reversed", "outvoted", "two ends"],
)
def test_contradicting_odometry_is_refused_by_its_lines(lines, blamed, capsys):
    refusal = read_refusal(capsys, lines, "--trust-odometry")
    assert f"line {blamed}: the trusted edges 6–7 contradict" in refusal
    assert "3)" in refusal
    assert ["6", "7"] in fuse(lines, "--trust-odometry", "--tolerance=60")["links"]


@pytest.mark.parametrize("lines", [[state_edge(0, 2, 0)], [HEADER, "a1,a2,0,0,0,1"]])
def test_a_file_without_odometry_is_refused(lines, capsys):
    assert "finds no edge" in read_refusal(capsys, lines, "--trust-odometry", "--one-sided")


@pytest.mark.parametrize("option", OPTIONS)
def test_other_kinds_are_refused(option, capsys):
    graph = [state_edge(0, 1, 0)]
    assert "not the kind map" in read_refusal(capsys, graph, option, "--kind=map")
    assert "not the kind choice" in read_refusal(capsys, ["agent,label", "a,east"], option)


def wrap_degrees(angles: np.ndarray) -> np.ndarray:
    return (angles + 180) % 360 - 180


def corrupt_intel(run_length: int) -> tuple[list[str], np.ndarray]:
    """Return the graph with 200 false closures, and the clean graph's least-squares yaws."""
    text = gzip.decompress(find_data("g2o-graphs/intel.g2o.gz").read_bytes()).decode()
    lines = text.splitlines()
    edges = np.array([line.split()[1:6] for line in lines if line.startswith("EDGE")], float)
    pairs = edges[:, :2].astype(int).tolist()
    angles = np.degrees(edges[:, 4])
    yaws = np.append(0, np.cumsum(angles[edges[:, 1] - edges[:, 0] == 1]))
    incidence = nx.incidence_matrix(nx.DiGraph(pairs), range(len(yaws)), pairs, oriented=True)[1:]
    residuals = wrap_degrees(angles - incidence.T @ yaws[1:])
    yaws[1:] += spsolve(incidence @ incidence.T, incidence @ residuals)

    rng = np.random.default_rng(run_length)
    for _ in range(200 // run_length):
        first, last = np.sort(rng.choice(len(yaws) - run_length, 2, replace=False))
        offset = rng.uniform(-180, 180)
        for i, j in zip(range(first, first + run_length), itertools.count(last + 1)):
            lines.append(state_edge(i, j, wrap_degrees(yaws[j] - yaws[i] + offset)))
    return lines, yaws


@pytest.mark.long_cases(device=["verilator"])
@pytest.mark.parametrize("device", ["model", "verilator"])
@pytest.mark.parametrize("run_length", [1, 5])
def test_intel_gets_right_frames_despite_false_closures(run_length, device):
    lines, yaws = corrupt_intel(run_length)
    result = fuse(lines, "--trust-odometry", "--device", device)
    if device != "model":
        assert result["digest"] == fuse(lines, "--trust-odometry")["digest"]
    assert result["backed"]
    assert result["withheld"] == {}
    errors = wrap_degrees(read_yaws(result) - yaws)
    # A false closure within the tolerance of 8° passes, and can bend the frames by that much.
    assert np.abs(errors - np.median(errors)).max() < 8
