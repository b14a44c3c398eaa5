"""The public functions that take a path take a string too."""

from pathlib import Path

import pytest

from tmesh.formats import ReadOptions, read_edges, read_evidence, read_questions
from tmesh.node.members import Member, Swarm
from tmesh.node.testnet import folders
from tmesh.simulation.studies.study import Study
from tmesh.support.files import write_text


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def test_tables_and_campaigns_load_from_strings() -> None:
    write_text("labels.csv", "label\neast\n")
    assert read_evidence("labels.csv").kind == "choice"
    assert read_questions(["labels.csv"], ReadOptions())[0].kind == "choice"
    write_text("mesh.csv", "source,target\n0,1\n")
    assert read_edges("mesh.csv").pairs.tolist() == [[0, 1]]
    write_text("campaign.toml", "[vary]\nagents = [4]\n")
    assert Study.load("campaign.toml").folder.samefile(".")


def test_a_swarm_is_made_loaded_and_saved_with_strings() -> None:
    [node] = folders("net", 1, 20_000)
    swarm = Swarm.load(f"{node}/swarm.json")
    swarm.save("copy.json")
    assert Swarm.load("copy.json").members == (Member.load(f"{node}/member.json"),)
