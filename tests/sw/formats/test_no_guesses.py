"""A table gives the result that its author meant, or is refused with its cause."""

from pathlib import Path

import pytest

from tmesh import InvalidInput, Point
from tmesh.formats import ReadOptions, read_edges, read_evidence, read_questions
from tmesh.simulation.swarm.tables import load_beliefs


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def write(text: str) -> Path:
    Path("table.csv").write_text(text, "utf-8")
    return Path("table.csv")


@pytest.mark.parametrize("mark", ["#", "%", "//"])
def test_a_row_whose_name_starts_with_a_mark_is_read(mark: str) -> None:
    table = read_evidence(write(f"agent,x,y\n{mark}1,1,2\n{mark} a remark, at 3 s\nb,3,4\n"))
    assert dict(zip(table.names, table.evidence, strict=True)) == {
        f"{mark}1": Point([1, 2]),
        "b": Point([3, 4]),
    }
    titled = read_evidence(write(f"{mark}a,east\nb,west\n"), titles=["agent", "label"])
    assert titled.evidence == [{"east": 1}, {"west": 1}]
    links = read_edges(write(f"source,target\n{mark}1,{mark}2\n{mark}2,c\n"))
    assert links.pairs.tolist() == [[0, 1], [1, 2]]
    beliefs = load_beliefs(write(f"{mark}2,0,1\n{mark}1,1,0\n"), agents=2, outcomes=2)
    assert beliefs.probabilities.tolist() == [[1, 0], [0, 1]]


@pytest.mark.parametrize(
    "text",
    [
        "agent,label\n1,east\n#2,west\n3,east\n",
        "agent,label\na,east\n# b,west\n",
        "label\neast\n% west\n",
        "agent x y\n1 1 2\n# 2 3 4\n3 1 2\n",
        "agent,x,y\n1,1,2\n#2,3\n3,1,2\n",
        "agent,x,y\na,1,2\n#2,3\n",
        "agent,label\na,east\n#2\n",
    ],
)
def test_a_line_that_may_be_a_row_is_not_dropped_as_a_comment(text: str) -> None:
    with pytest.raises(InvalidInput, match=r"line 3: .*(may be a comment or a row|ends at cell)"):
        read_evidence(write(text))


@pytest.mark.parametrize("text", ["#0 1\n1 2\n2 0\n", "0,1\n% 1,2\n2,0\n"])
def test_a_link_is_not_dropped_as_a_comment(text: str) -> None:
    with pytest.raises(InvalidInput, match="may be a comment or a row"):
        read_edges(write(text))


def test_an_earlier_table_is_not_dropped_as_a_title() -> None:
    with pytest.raises(InvalidInput, match="line 5: this header follows another table"):
        read_evidence(write("x,y\n1,2\n1,2\n\nagent,x,y\na,5,6\n"))


@pytest.mark.parametrize(
    "text",
    [
        "label\neast\nEast\n",
        "label\nstraße\nSTRASSE\n",
        "label\neast pad\neast  pad\n",
        "label\neast\n\uff45\uff41\uff53\uff54\n",
        "agent,label,weight\na,east,1\nb,EAST,1\n",
        "agent,east,East\na,0.5,0.5\n",
        "agent,x,y\nann,1,2\nAnn,1,2\n",
        "agent,x,y\nann,1,2\n#ann,1,2\n",
        "source,target,yaw_deg\na,b,1\nB,a,-1\n",
        "observer,target,x,y\na,pad,1,2\nb,Pad,1,2\n",
    ],
)
def test_names_that_differ_only_in_case_are_refused(text: str) -> None:
    with pytest.raises(InvalidInput, match="differ only in case"):
        read_evidence(write(text), one_sided=True)


def test_groups_filters_and_links_that_differ_only_in_case_are_refused() -> None:
    path = write("site,label\nnorth,east\nNorth,west\n")
    with pytest.raises(InvalidInput, match="line 2: the groups 'North', 'north' differ only"):
        read_questions(path, ReadOptions(by=["site"]))
    with pytest.raises(InvalidInput, match="column 'site' has both 'north', 'North'"):
        read_evidence(path, where={"site": "north"})
    with pytest.raises(InvalidInput, match="the ids 'B', 'b' differ only in case"):
        read_edges(write("source,target\na,b\nB,c\n"))
