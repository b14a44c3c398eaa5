"""Tables as people type them give their result, or are refused, and lose no row."""

import json

import pytest

from tmesh.cli import main


def fuse(text, tmp_path):
    (tmp_path / "table.csv").write_text(text)
    status = main(["fuse", str(tmp_path / "table.csv"), f"--json={tmp_path / 'out.json'}"])
    return None if status else json.loads((tmp_path / "out.json").read_bytes())["results"][0]


@pytest.mark.parametrize(
    ("text", "agents", "value"),
    [
        ("agent x y\na 1,5 2,5\nb 1,5 2,5\n", 2, [1.5, 2.5]),
        ("Poll, May 2026\nagent,label\na,east\nb,east\nc,west\n", 3, "east"),
        ("Poll;May 2026\nagent;label\na;east\nb;east\nc;west\n", 3, "east"),
    ],
)
def test_a_typed_table_gives_its_result(tmp_path, text, agents, value):
    result = fuse(text, tmp_path)
    assert (result["agents"], result["value"]) == (agents, value)


@pytest.mark.parametrize(
    "text",
    [
        "agent,label,note\n1,east,x\n2,west,y\n#3,west,\n4,east,\n",
        'agent,label\n1,east\n2,west\n#3,"west, far"\n4,east\n',
        "agent,x,y,z\n1.1,1,2,3\n1.2,1,2,3\n#1.3,1,2,3\n",
    ],
)
def test_a_row_that_looks_like_a_comment_is_refused(tmp_path, text, capsys):
    assert fuse(text, tmp_path) is None
    assert "may be a comment or a row of data" in capsys.readouterr().err
