"""The readers of logs and graphs: a damaged file gives valid evidence, or one line."""

import unicodedata
from pathlib import Path

import pytest
from hypothesis import given, settings

from tests.fuzz.test_tables import RUNS, damage_sample
from tmesh.formats import ReadOptions, read_questions
from tmesh.fusion import check_report, encode_evidence
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.replay import read_log

FUZZ = settings(max_examples=RUNS)

GRAPH = (
    "VERTEX_SE2 0 0 0 0\nPARAMS_SE3OFFSET 0 1 0 0 0 0 0 1\nEDGE_SE2 0 1 1 0 0.5 9 1 0 9 0 9\n"
    "EDGE_SE2 0 1 1 0 0.5 4 0 0 4 0 4\nEDGE_SE2_XY 0 7 1 2 4 0 4\n"
    "EDGE_SE3_TRACKXYZ 1 7 0 1 2 3 4 0 0 4 0 4\n"
)

TEXTS = {
    "points": ("time,nanosec,agent,x,y\n1,5,a,1,2\n2,0,b,1,2\n", ReadOptions(every=1)),
    "sightings": ("t,observer,target,x,y\n0,a,b,1,2\n0,a,c,1,2\n1,b,a,3,4\n", ReadOptions(every=1)),
    "cut": ("# t,x,y\n1,1.5,2.5\n# a\n2,1.5,2.5\n3,1\n4,1.5,2.5\n5,1.5,2.", ReadOptions(every=1)),
    "cut JSON": ('{"rows": [{"t": 0, "x": 1, "y": 2},\n{"t": 1, "', ReadOptions(every=1)),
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
