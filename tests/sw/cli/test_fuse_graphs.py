"""`tmesh fuse` reads g2o graphs as g2o does, and finds their true frames."""

import json
import math
import random
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh import InvalidInput, Sensor
from tmesh.cli import main
from tmesh.formats import ReadOptions, read_questions
from tmesh.formats.evidence import g2o


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def make_edge(i: int, j: int, yaw: float, x: float = 1, along=100, about=100) -> str:
    return f"EDGE_SE2 {i} {j} {x} 0 {yaw} {along} 0 0 {along} 0 {about}"


def fuse(records: list[str], *options: str) -> tuple[dict, str]:
    """Return the result and the notes."""
    Path("graph.g2o").write_text("\n".join(records))
    assert main(["fuse", "graph.g2o", "--faults", "0", *options, "--json", "out.json"]) == 0
    document = json.loads(Path("out.json").read_bytes())
    return document["results"][0], "\n".join(document["notes"])


def read(records: list[str], **options):
    Path("graph.g2o").write_text("\n".join(records))
    return read_questions(Path("graph.g2o"), ReadOptions(**options))[0]


def measure_error(result: dict, headings: list[float]) -> float:
    """Return the largest error of a heading in degrees, relative to the first pose."""
    frames = result["value"].values()
    errors = [-2 * math.atan2(q[3], q[0]) - yaw for q, yaw in zip(frames, headings, strict=True)]
    return max(abs(math.degrees(math.remainder(each - errors[0], math.tau))) for each in errors)


CHAIN = [make_edge(i, i + 1, 0.3) for i in range(7)]


def test_a_rotation_with_information_0_is_unmeasured() -> None:
    result, notes = fuse([*CHAIN, make_edge(0, 7, 0, about=0)])
    assert measure_error(result, [0.3 * i for i in range(8)]) < 0.1
    assert notes == "rotations with information 0 are unmeasured: line 8"


@pytest.mark.parametrize("sensor", [None, Sensor()])
def test_a_map_takes_the_measured_part_of_each_edge(sensor: Sensor | None) -> None:
    edges = [make_edge(0, 1, 2, about=0), make_edge(0, 2, 2, along=0)]
    edges += [make_edge(0, 3, 2, 5, about=0), make_edge(0, 3, 0.5, 99, along=0)]
    question = read(edges, kind="map", sensor=sensor)
    seen = question.evidence[0].seen
    assert (question.names, seen.keys(), seen[1].tolist()) == ([*"0123"], {1, 3}, [1, 0, 0])
    assert seen[3].apply([1, 0, 0]) == pytest.approx([5 + math.cos(0.5), math.sin(0.5), 0])


def test_a_vertex_may_only_be_repeated_unchanged() -> None:
    vertices = ["VERTEX_SE2 1 1 0 0", "VERTEX_SE2 2 2 0 0", "VERTEX_XY 2 5 5"]
    assert len(read([*vertices, *vertices, "VERTEX_SE2 1 1.0 0 0e0", *CHAIN]).names) == 8
    with pytest.raises(
        InvalidInput, match="line 4: VERTEX_SE2 '2' has another definition in line 2"
    ):
        read([*vertices, "VERTEX_SE2 2 3 0 0", *CHAIN])


@pytest.mark.parametrize("kind", ["frames", "map"])
def test_parallel_edges_are_averaged_and_those_against_the_majority_pruned(kind: str) -> None:
    edges = [make_edge(0, 1, 2), make_edge(0, 1, 0.3), make_edge(0, 1, 0.32)]
    edges += [make_edge(1, 2, 0), make_edge(1, 2, 2)]
    question = read(edges, kind=kind)
    first, second, _ = (each.seen if kind == "map" else each.links for each in question.evidence)
    rotation = first[1].rotation if kind == "map" else first[1]
    assert (rotation.as_rotvec()[2], second) == (pytest.approx(0.31), {})
    assert question.notes[0].endswith("between the same vertices are pruned: lines 1, 4, 5")


def test_parallel_edges_of_a_map_count_by_their_information() -> None:
    edges = [make_edge(0, 1, 0, 1, along=300), make_edge(0, 1, 0, 1.2, along=100)]
    assert read(edges, kind="map").evidence[0].seen[1].translation == pytest.approx([1.05, 0, 0])


def test_edges_that_contradict_each_other_from_both_ends_are_unmatched() -> None:
    result, _ = fuse([*CHAIN, make_edge(7, 6, 1)])
    assert (result["unmatched"], result["value"]["7"]) == ([["6", "7"]], None)


@pytest.mark.parametrize("tag", ["EDGE_SE2_XY", "EDGE_SE3_TRACKXYZ"])
def test_landmark_edges_alone_give_the_map(tag: str) -> None:
    rng, is_flat = np.random.default_rng(4), tag == "EDGE_SE2_XY"
    points = rng.uniform(-9, 9, (9, 3)) * [1, 1, not is_flat]
    turns = Rotation.from_rotvec(rng.normal(size=(4, 3)) * [not is_flat, not is_flat, 1])
    robots, landmarks = RigidTransform.from_components(points[:4], turns), points[4:]
    mount = RigidTransform.from_components([0.5, 0, 1], Rotation.from_quat([0.6, 0, 0, 0.8]))
    records = [] if is_flat else ["PARAMS_SE3OFFSET 3 0.5 0 1 0.6 0 0 0.8"]
    for i, robot in enumerate(robots):
        for j, (x, y, z) in enumerate((robot if is_flat else robot * mount).inv().apply(landmarks)):
            rest = f"{x} {y} 400 0 400" if is_flat else f"3 {x} {y} {z} 400 0 0 400 0 400"
            records.append(f"{tag} {i} {100 + j} {rest}")
    value = fuse(records, "--kind", "map")[0]["value"]
    places = [place[:3] for place in [*value["agents"].values(), *value["landmarks"].values()]]
    np.testing.assert_allclose(places, robots[0].inv().apply(points), atol=0.02)
    assert list(value["landmarks"]) == [str(100 + j) for j in range(5)]
    with pytest.raises(InvalidInput, match="no edges between poses; --kind map reads its landm"):
        read(records)


def test_a_landmark_may_have_the_id_of_a_pose_and_no_sensor() -> None:
    question = read([CHAIN[0], "EDGE_SE3_TRACKXYZ 0 1 4 5 6 1 0 0 1 0 1"], kind="map")
    assert question.evidence[0].seen["L1"].tolist() == [4, 5, 6]


@pytest.mark.parametrize(
    ("records", "kind", "message"),
    [
        ([make_edge(0, 1, 0, about=0)], None, "no edge measures a whole rotation"),
        ([make_edge(0, 1, 0, along=0)], "map", "no edge measures a whole point"),
        (["EDGE_SE3_TRACKXYZ 0 1 7 4 5 6 1 0 0 1 0 1"], "map", "no PARAMS_SE3OFFSET .* id '7'"),
        ([make_edge(0, j + 1, 0) for j in range(70)], "map", "line 65: the limit is 64 edges"),
        ([make_edge(j, j + 1, 0) for j in range(200)], None, "line 99: the limit is 99 poses"),
    ],
)
def test_a_graph_is_refused_for_its_true_cause(records, kind, message: str, monkeypatch) -> None:
    monkeypatch.setattr(g2o, "MAX_AGENTS", 99)
    with pytest.raises(InvalidInput, match=message):
        read(records, kind=kind)


@pytest.mark.parametrize("false_ends", [(7, 98), (22, 73)])
def test_a_false_loop_closure_is_pruned(false_ends) -> None:
    headings = [math.tau * i / 40 for i in range(120)]
    ends = [(i, i + 1) for i in range(119)] + [(i, i + 40) for i in range(0, 80, 5)]
    edges = [make_edge(i, j, headings[j] - headings[i]) for i, j in ends]
    i, j = false_ends
    edges.append(make_edge(i, j, headings[j] - headings[i] + math.pi / 2))
    result, notes = fuse(edges)
    assert (result["pruned"], notes) == ([[str(i), str(j)]], "")
    assert measure_error(result, headings) < 0.1


@pytest.mark.slow
def test_a_long_chain_does_not_drift() -> None:
    rng = random.Random(0)
    turns = [rng.gauss(0, 0.02) for _ in range(599)]
    edges = [make_edge(i, i + 1, turn) for i, turn in enumerate(turns)]
    result, notes = fuse(edges)
    assert notes == ""
    assert measure_error(result, [0, *np.cumsum(turns)]) < 0.1
