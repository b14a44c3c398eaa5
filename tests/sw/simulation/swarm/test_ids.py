"""The files of one scenario must name the same agents."""

import pytest

import tmesh
from tmesh.support.errors import InvalidInput


@pytest.fixture
def run_line(tmp_path):
    """Run the line ada – bob – cyd, with the rows of one file of evidence."""
    (tmp_path / "links.csv").write_text("source,target\nada,bob\nbob,cyd\n")

    def run(header, rows):
        path = tmp_path / "stated.csv"
        path.write_text("\n".join([header, *rows]))
        is_point = header == "agent,x"
        keys = (
            {"question": {"kind": "point", "file": str(path)}}
            if is_point
            else {"evidence": str(path)}
        )
        mesh = {"topology": {"kind": "edges"}, "edges": str(tmp_path / "links.csv")}
        return tmesh.run(tmesh.Scenario(agents=3, device="model", **mesh, **keys))

    return run


@pytest.mark.parametrize(("header", "cells"), [("agent,x", "5"), ("agent,east,west", "0.9,0.1")])
def test_a_misspelt_id_is_refused(run_line, header, cells):
    with pytest.raises(InvalidInput, match=r"stated.csv: .*links.csv does not name 'zob'"):
        run_line(header, [f"{name},{cells}" for name in ("ada", "zob", "cyd")])


@pytest.mark.parametrize("ids", [("cyd", "ada", "bob"), (2, 0, 1)])
def test_equal_ids_and_plain_numbers_pass(run_line, ids):
    result = run_line("agent,x", [f"{name},{x}" for name, x in zip(ids, (9, 1, 4), strict=True)])
    assert result.answers[0].value.tolist() == [4]
