"""The readers of bags, logs and graphs: a damaged file gives valid evidence, or one line."""

import unicodedata
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy.spatial.transform import RigidTransform

from tests.fuzz.test_tables import RUNS, damage_sample
from tests.sw.formats.recordings import Message, make_pose, make_transforms, write_bag
from tmesh.formats import ReadOptions, read_questions
from tmesh.formats.logs import read_log
from tmesh.fusion import check_report, encode_evidence
from tmesh.support.errors import InvalidInput

FUZZ = settings(max_examples=RUNS)

STEP = RigidTransform.from_translation([1, 2, 3])

MESSAGES = [
    *(make_pose(f"/{n}/pose", t, [n, t, 0]) for n in range(2) for t in range(2)),
    Message("/vote", "std_msgs/msg/String", 0, {"data": '{"east": 1}'}),
    make_transforms("/tf", 0, "a", {"b": STEP, "pad": STEP}),
    make_transforms("/tf", 1, "b", {"a": STEP}),
]

GRAPH = (
    "VERTEX_SE2 0 0 0 0\nPARAMS_SE3OFFSET 0 1 0 0 0 0 0 1\nEDGE_SE2 0 1 1 0 0.5 9 1 0 9 0 9\n"
    "EDGE_SE2 0 1 1 0 0.5 4 0 0 4 0 4\nEDGE_SE2_XY 0 7 1 2 4 0 4\n"
    "EDGE_SE3_TRACKXYZ 1 7 0 1 2 3 4 0 0 4 0 4\n"
)

TEXTS = {
    "points": ("time,nanosec,agent,x,y\n1,5,a,1,2\n2,0,b,1,2\n", ReadOptions(every=1)),
    "sightings": ("t,observer,target,x,y\n0,a,b,1,2\n0,a,c,1,2\n1,b,a,3,4\n", ReadOptions(every=1)),
    "graph": (GRAPH, ReadOptions()),
    "graph as a map": (GRAPH, ReadOptions(kind="map")),
}


def check_file(path: Path, options: ReadOptions) -> bool:
    """Tell whether the file loads."""
    try:
        questions = (read_log if options.every else read_questions)(path, options)
        message = " ".join(questions[0].notes)
    except InvalidInput as error:
        questions, message = [], str(error)
        assert message.startswith(f"{path}: ")
    assert "Cc" not in map(unicodedata.category, message)
    for question in questions:
        for author, evidence in enumerate(question.evidence):
            check_report(encode_evidence(evidence, author), author, len(question.names))
    return bool(questions)


@pytest.mark.parametrize("form", ["ros1", "ros1 lz4", "sqlite3", "mcap", "mcap message"])
def test_a_damaged_bag_gives_valid_evidence_or_a_refusal(tmp_path: Path, form: str) -> None:
    path = write_bag(tmp_path / "log.bag", MESSAGES, form)
    path = next(path.glob("log*")) if path.is_dir() else path
    data = path.read_bytes()
    assert check_file(path, ReadOptions(every=1))
    # Most bytes of a small bag are padding or definitions, so the damage keeps near the rest.
    places = [n for n, byte in enumerate(data) if byte and min(data[n : n + 8]) < 9]

    @FUZZ
    @given(
        st.dictionaries(st.sampled_from(places), st.binary(min_size=1, max_size=4), max_size=3),
        st.sampled_from(["point", "attitude", "choice", "map", "frames"]),
    )
    def check_damage(changes: dict[int, bytes], kind: str) -> None:
        damaged = bytearray(data)
        for place, new in changes.items():
            damaged[place : place + len(new)] = new
        path.write_bytes(damaged)
        check_file(path, ReadOptions(kind=kind, every=1))

    check_damage()


@pytest.mark.parametrize("name", TEXTS)
def test_a_damaged_log_or_graph_gives_valid_evidence_or_a_refusal(
    tmp_path: Path, name: str
) -> None:
    text, options = TEXTS[name]
    (path := tmp_path / "file").write_text(text)
    assert check_file(path, options)

    @FUZZ
    @given(damage_sample(text))
    def check_damage(data: bytes) -> None:
        path.write_bytes(data)
        check_file(path, options)

    check_damage()
