"""Stored swarm files keep their ids and teams, and stored journals their records."""

from pathlib import Path

import pytest

from tests.records.checks.commands import run_tmesh
from tests.records.checks.gluings import map_teams
from tests.records.checks.records import hash_values
from tests.records.releases import V9, V10, V11, V12, V13, V14, each, inside
from tmesh.node.members import Swarm
from tmesh.node.storage import records


@inside(V9)
def test_each_swarm_file_has_both_geneses_and_the_present_teams():
    for path in Path("swarm.json"), *Path("testnet").glob("*/swarm.json"):
        swarm = Swarm.load(path)
        assert sorted(genesis.id.hex() for genesis in swarm.geneses) == sorted(V9["swarms"])
        assert swarm.genesis.id.hex() == V9["swarms"][-1]
        assert map_teams(swarm.genesis) == V9["teams"]


@inside(V10)
def test_the_released_graph_gives_the_released_team():
    released = Swarm.load(Path("swarm.json")).genesis
    Path("swarm.json").unlink()
    cards = " ".join(map(str, sorted(Path("testnet").glob("*/member.json"))))
    run_tmesh(f"genesis {cards} --links graph.json")
    genesis = Swarm.load(Path("swarm.json")).genesis
    assert map_teams(genesis) == map_teams(released)
    assert genesis.sections.arithmetic == 5


@pytest.mark.parametrize("file", V12["swarms"])
def test_a_swarm_keeps_its_ids_and_its_teams(file):
    swarm = Swarm.load(V12.folder / file)
    teams = {team.prefix: list(team.agents) for team in swarm.sections.teams}
    assert [genesis.id.hex() for genesis in swarm.geneses] == V12["swarms"][file]["ids"]
    assert teams == V12["swarms"][file]["teams"]


@each("swarm", {record: record.expected for record in (V13, V14)})
def test_each_swarm_file_keeps_the_id_that_names_its_journal(record, swarm, copy):
    for home in map(Path, record[swarm]["homes"]):
        (journal,) = home.glob("*.journal")
        for folder in home, home.parent:
            assert Swarm.load(folder / "swarm.json").genesis.id.hex().startswith(journal.stem)


def list_journals(folder):
    paths = sorted(folder.glob("*.journal"))
    return [[entry.hex() for entry in records.stored(path)] for path in paths]


@each("name", {record: record["journals"] for record in (V10, V11)})
def test_a_journal_keeps_its_records(record, name, copy):
    (stored,) = list_journals(Path("testnet", name))
    assert hash_values(stored) == record["journals"][name]


@pytest.mark.parametrize(
    ("swarm", "name"),
    [(swarm, name) for swarm in ("plain", "teams") for name in V12[swarm]["alone"]],
)
@inside(V12)
def test_the_journals_of_all_generations_keep_their_records(swarm, name):
    assert hash_values(list_journals(Path(swarm, name))) == V12[swarm]["journals"][name]
