"""`tmesh genesis` changes only the rules and members that its user names."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from tests.sw.node import stored_rounds
from tmesh.cli import app
from tmesh.consensus.genesis import SectionRules
from tmesh.node.members import Member, Swarm
from tmesh.support.errors import InvalidInput

FOUR = "1.json 2.json 3.json 4.json"
REPLACE = "--replaces swarm.json"
CRANE = 'teams = [{prefix = "crane/", agents = ["robot2:7400", "robot4:7400"]}]'


def write_card(name, owner, address):
    Path(name).write_text(Member.of(bytes([owner]) * 32, address).model_dump_json())


@pytest.fixture(autouse=True)
def write_cards(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for owner in range(1, 6):
        write_card(f"{owner}.json", owner, f"robot{owner}:7400")


def run_genesis(arguments, rules="", output=None):
    """Run the command, and return the fields of the file that it wrote."""
    Path("rules.toml").write_text(rules)
    output = output or ("next.json" if REPLACE in arguments else "swarm.json")
    command = f"genesis {arguments} --output {output} --force" + " --rules rules.toml" * bool(rules)
    result = CliRunner().invoke(app, command, catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return json.loads(Path(output).read_text())


def list_hosts(swarm):
    return [member["address"].removesuffix(":7400") for member in swarm["members"]]


def list_crane_hosts(swarm):
    return {list_hosts(swarm)[agent] for agent in swarm["sections"]["teams"][0]["agents"]}


def store_swarm(**rules):
    """Write a swarm file whose rules no new swarm gets, and return its fields."""
    cards = [Member.load(Path(name)) for name in FOUR.split()]
    Swarm.of(cards, rules=SectionRules(**rules)).save("swarm.json")
    return json.loads(Path("swarm.json").read_text())


@pytest.mark.parametrize(
    ("cards", "rules", "change", "witnesses"),
    [
        (FOUR, "", "--without robot4:7400", (2, 1)),
        ("1.json 2.json 3.json", "", "4.json", (1, 2)),
        (FOUR, "", "--faults 0", (2, 1)),
        (FOUR, "beat = 0.2", "5.json", (2, 2)),
        (FOUR, "witnesses = 3", "--without robot4:7400", (3, 3)),
    ],
)
def test_only_the_default_of_witnesses_follows_f(cards, rules, change, witnesses):
    swarms = run_genesis(cards, rules), run_genesis(f"{REPLACE} {change}")
    assert tuple(swarm["sections"]["witnesses"] for swarm in swarms) == witnesses


def test_rules_change_only_the_named_keys():
    defaults = run_genesis(FOUR)["sections"]
    assert run_genesis(FOUR, "witnesses = 3")["sections"] == defaults | {"witnesses": 3} != defaults
    proposal = run_genesis(REPLACE, "beat = 0.7")
    assert proposal["sections"] == defaults | {"witnesses": 3, "beat": 0.7}


def test_each_new_file_states_the_present_method():
    store_swarm(arithmetic=2, f=12)
    for members in REPLACE, FOUR:
        stated = run_genesis(members)["sections"]
        assert (stated["arithmetic"], stated["f"], stated["hashed_proposals"]) == (5, 16, True)


@pytest.mark.parametrize(
    "rule", ["arithmetic = 5", "f = 12", "hashed_proposals = true", "kappa = 4"]
)
def test_a_fixed_rule_and_a_rule_of_rounds_are_refused(rule):
    with pytest.raises(InvalidInput, match=f"rules.toml: {rule.split()[0]}: "):
        run_genesis(FOUR, rule)


def test_a_change_of_rules_keeps_the_fault_bound():
    run_genesis(f"{FOUR} --faults 0")
    assert run_genesis(REPLACE, "beat = 0.7")["faults"] == 0
    assert run_genesis(f"5.json {REPLACE}")["faults"] == 1


def test_a_proposal_for_a_file_of_rounds_follows_its_migration():
    old = stored_rounds.build_swarm([Member.load(Path(name)) for name in FOUR.split()])
    old.save("swarm.json")
    assert run_genesis(f"5.json {REPLACE}")["sections"]["beat"] == stored_rounds.RULES["beat"]
    assert Swarm.load("next.json").genesis.previous == old.migrate().genesis.id


def test_teams_name_their_members_by_address():
    assert list_crane_hosts(run_genesis(FOUR, CRANE)) == {"robot2", "robot4"}
    other = CRANE.replace("robot4", "robot5")
    assert list_crane_hosts(run_genesis(f"5.json {REPLACE}", other)) == {"robot2", "robot5"}
    with pytest.raises(InvalidInput, match="no member has the address robot5"):
        run_genesis(REPLACE, other)


def test_a_newcomer_takes_the_seat_and_the_teams_of_a_leaver_or_a_new_seat():
    hosts = list_hosts(run_genesis(FOUR, CRANE))
    assert list_hosts(run_genesis(f"5.json {REPLACE}")) == [*hosts, "robot5"]
    proposal = run_genesis(f"5.json {REPLACE} --without robot2:7400")
    assert list_hosts(proposal) == [host.replace("2", "5") for host in hosts]
    assert list_crane_hosts(proposal) == {"robot5", "robot4"}


@pytest.mark.parametrize("seat", range(3))
def test_the_last_member_fills_an_empty_seat_and_keeps_its_teams(seat):
    *hosts, last = list_hosts(run_genesis(FOUR, CRANE))
    leaver, hosts[seat] = hosts[seat], last
    proposal = run_genesis(f"{REPLACE} --without {leaver}:7400")
    assert list_hosts(proposal) == hosts
    assert list_crane_hosts(proposal) == {"robot2", "robot4"} - {leaver}


@pytest.mark.parametrize(
    ("owner", "address", "reason"),
    [
        (9, "0.0.0.0:7400", "wildcard"),
        (9, "ROBOT1:7400", "two members have '"),
        (1, "robot1:7400", "two members have the key"),
        (1, "robot9:7400", "two members have the key"),
    ],
)
def test_wildcards_and_duplicates_are_refused(owner, address, reason):
    run_genesis(FOUR)
    write_card("bad.json", owner, address)
    for others in (FOUR, REPLACE):
        with pytest.raises(InvalidInput, match=reason):
            run_genesis(f"bad.json {others}")


def test_a_member_cannot_move_to_a_wildcard():
    run_genesis(FOUR)
    write_card("moved.json", 1, "0.0.0.0:7400")
    with pytest.raises(InvalidInput, match="wildcard"):
        run_genesis(f"moved.json {REPLACE} --without robot1:7400")


def test_a_proposal_does_not_overwrite_the_swarm_file_of_a_node():
    run_genesis(FOUR)
    Path("secret.key").touch()
    with pytest.raises(InvalidInput, match="cannot run a proposal"):
        run_genesis(REPLACE, output="swarm.json")


@pytest.mark.parametrize("name", ["robot{}:7400", "{}"])
def test_a_table_of_links_by_addresses_or_cards_gives_overlapping_teams(name):
    rows = [f"{name.format(agent)},{name.format(agent + 1)}" for agent in (1, 2, 3)]
    Path("links.csv").write_text("\n".join(["source,target", *rows]))
    swarm = run_genesis(f"{FOUR} --links links.csv --cell-size 2")
    hosts, rules = list_hosts(swarm), swarm["sections"]
    teams = {"".join(sorted(hosts[a][-1] for a in team["agents"])) for team in rules["teams"]}
    assert (teams, rules["arithmetic"]) == ({"123", "234"}, 5)
    notes = CliRunner().invoke(app, f"genesis {FOUR} --links links.csv --cell-size 2").output
    assert "thin overlap" in notes
    assert "falls apart" in notes


@pytest.mark.parametrize(
    ("rows", "rules", "words"),
    [
        ("1,2\n2,3\n3,9", "", "no member is called '9'"),
        ("1,2\n2,3", "", "no link of '4'"),
        ("1,2\n2,3\n3,4", CRANE, "--rules without teams"),
    ],
)
def test_links_that_do_not_fit_the_members_are_refused(rows, rules, words):
    Path("links.csv").write_text(f"source,target\n{rows}\n")
    with pytest.raises(InvalidInput, match=words):
        run_genesis(f"{FOUR} --links links.csv", rules)


def write_chain(text="1,2\n2,3\n3,4"):
    Path("links.csv").write_text(f"source,target\n{text}\n")


def list_teams(swarm):
    hosts = list_hosts(swarm)
    teams = swarm["sections"]["teams"]
    return {"".join(sorted(hosts[agent][-1] for agent in team["agents"])) for team in teams}


@pytest.mark.parametrize("options", ["--cell-size 2", ""])
def test_the_cards_and_a_table_of_their_names_renew_a_cover(options):
    write_chain()
    run_genesis(f"{FOUR} --links links.csv --cell-size 2")
    write_chain("1,3\n3,4\n4,2")
    renewed = run_genesis(f"{FOUR} {REPLACE} --links links.csv {options}", output="next.json")
    assert list_teams(renewed) == {"134", "234"}
    with pytest.raises(InvalidInput, match="give the cards too"):
        run_genesis(f"{REPLACE} --links links.csv", output="next.json")


def test_the_list_and_the_notes_call_members_as_the_table_does():
    names = ["ant", "bee", "cat", "dog"]
    for number, name in enumerate(names, 1):
        Path(f"{name}.json").write_bytes(Path(f"{number}.json").read_bytes())
    write_chain("ant,bee\nbee,cat\ncat,dog")
    cards = " ".join(f"{name}.json" for name in names)
    text = CliRunner().invoke(app, f"genesis {cards} --links links.csv --cell-size 2").output
    assert "robot2:7400 (bee)" in text
    assert "falls apart without bee" in text


@pytest.mark.parametrize("key", ["links", "edges"])
def test_a_graph_in_json_with_nodes_and_links_is_read(key):
    links = [{"source": n, "target": n + 1, "cost": 1} for n in (1, 2, 3)]
    graph = {"directed": False, "nodes": [{"id": n} for n in range(1, 5)], key: links}
    Path("mesh.json").write_text(json.dumps(graph))
    assert list_teams(run_genesis(f"{FOUR} --links mesh.json --cell-size 2")) == {"123", "234"}


def test_a_leavers_card_only_supplies_its_name():
    write_chain()
    run_genesis(f"{FOUR} --links links.csv --cell-size 2")
    write_chain("1,2\n2,3")
    options = f"{FOUR} {REPLACE} --links links.csv --without 4"
    assert len(run_genesis(options, output="next.json")["members"]) == 3


def read_notes(arguments):
    """Run the command, and return its standard error."""
    output = "next.json" if REPLACE in arguments else "swarm.json"
    command = f"genesis --force {arguments} --output {output}"
    return CliRunner().invoke(app, command, catch_exceptions=False).stderr


@pytest.mark.parametrize(
    ("options", "rules"),
    [("--ledger", ""), ("", "ledger = true"), ("", "ledger = 2")],
)
def test_each_new_ledger_has_version_2(options, rules):
    plain = run_genesis(FOUR)["sections"]
    for members in (REPLACE, FOUR):
        assert run_genesis(f"{members} {options}", rules)["sections"] == plain | {"ledger": 2}


def test_each_proposal_raises_a_ledger_of_version_1_and_a_low_rule_of_witnesses():
    present = store_swarm(ledger=True, witnesses=1, arithmetic=5, hashed_proposals=True)["sections"]
    raised = present | {"ledger": 2, "witnesses": 2}
    for options, rules in ("", ""), ("", "ledger = true"), ("--ledger", ""), ("", "ledger = 2"):
        assert run_genesis(f"{REPLACE} {options}", rules)["sections"] == raised
    assert "raises the ledger to version 2" in read_notes(REPLACE)


def test_a_stated_rule_of_witnesses_must_exceed_the_liars():
    assert run_genesis(f"{FOUR} --faults 0", "witnesses = 1")["sections"]["witnesses"] == 1
    assert run_genesis(FOUR, "witnesses = 2")["sections"]["witnesses"] == 2
    for members in FOUR, REPLACE:
        with pytest.raises(InvalidInput, match="give at least 2"):
            run_genesis(members, "witnesses = 1")


@pytest.mark.parametrize(("version", "step", "warns"), [(2, 0, True), (2, 1, False), (1, 0, True)])
def test_over_eight_teams_without_a_route_get_a_warning(version, step, warns):
    teams = [{"prefix": f"t{n}", "agents": [*{n % 4, (n + step) % 4}]} for n in range(9)]
    store_swarm(teams=teams, ledger=version == 1 or 2)
    assert ("coins may not arrive" in read_notes(REPLACE)) == warns


def test_a_swarm_keeps_version_2_of_its_ledger():
    run_genesis(f"{FOUR} --ledger")
    for options, rules in ("", ""), ("--ledger", ""), ("", "ledger = true"):
        assert run_genesis(f"{REPLACE} {options}", rules)["sections"]["ledger"] == 2
    assert run_genesis(f"{FOUR} --ledger", "ledger = 2")["sections"]["ledger"] == 2


EIGHT = " ".join(f"{owner}.json" for owner in range(1, 9))
CHAIN = {(owner, owner + 1) for owner in range(1, 8)}


def make_disjoint_chain():
    for owner in range(6, 10):
        write_card(f"{owner}.json", owner, f"robot{owner}:7400")
    write_chain("\n".join(f"{first},{second}" for first, second in CHAIN))
    return run_genesis(f"{EIGHT} --links links.csv --disjoint --cell-size 4 --ledger")


def read_links(path, generation=-1):
    """Return the links of a swarm file's genesis, by the numbers in the robots' names."""
    swarm = Swarm.load(path)
    members = [*swarm.earlier, swarm][generation].members
    robots = [int(member.address[len("robot")]) for member in members]
    return {tuple(sorted((robots[a], robots[b]))) for a, b in swarm.geneses[generation].links}


def test_only_a_swarm_of_disjoint_teams_lists_its_links():
    assert list_teams(make_disjoint_chain()) == {"1234", "5678"}
    assert read_links("swarm.json") == CHAIN
    assert "links" not in run_genesis(f"{EIGHT} {REPLACE} --links links.csv --overlapping")
    assert "links" not in run_genesis(f"{EIGHT} --links links.csv --cell-size 4")
    assert list_teams(run_genesis(f"{EIGHT} {REPLACE} --links links.csv --disjoint")) == {
        "1234",
        "5678",
    }


def test_the_notes_on_disjoint_teams_give_the_risk_of_capture():
    make_disjoint_chain()
    notes = read_notes(f"{EIGHT} --links links.csv --disjoint --cell-size 4")
    assert "with a probability of 5.2 %" in notes  # 1 − 0.9⁴ − 4 · 0.1 · 0.9³
    assert "not glued" in notes
    assert "thin overlap" not in notes


@pytest.mark.parametrize(
    ("change", "links", "is_joined"),
    [
        ("", CHAIN, True),
        ("9.json", CHAIN, False),
        ("9.json --without robot8:7400", CHAIN - {(7, 8)} | {(7, 9)}, True),
        ("--without robot1:7400", CHAIN - {(1, 2)}, True),
        ("--without robot5:7400", CHAIN - {(4, 5), (5, 6)}, False),
    ],
)
def test_the_links_follow_the_members_through_a_change(change, links, is_joined):
    make_disjoint_chain()
    assert ("do not join all members" not in read_notes(f"{REPLACE} {change}")) == is_joined
    assert read_links("next.json") == links
    assert read_links("next.json", generation=0) == CHAIN


def test_a_change_that_weakens_a_team_with_coins_gets_a_warning():
    make_disjoint_chain()
    warning = "/ keeps 3 members, of which only 0 may be Byzantine instead of 1"
    assert warning in read_notes(f"{REPLACE} --without robot1:7400")
    assert "warning" not in read_notes(f"{REPLACE} 9.json --without robot1:7400")


def test_disjoint_teams_without_a_ledger_get_a_note():
    make_disjoint_chain()
    assert "serve a ledger" in read_notes(f"{EIGHT} --links links.csv --disjoint")


def test_a_new_table_keeps_the_teams_disjoint():
    make_disjoint_chain()
    write_chain("1,3\n3,5\n5,7\n7,2\n2,4\n4,6\n6,8")
    assert list_teams(run_genesis(f"{EIGHT} {REPLACE} --links links.csv")) == {"1357", "2468"}
    assert (2, 7) in read_links("next.json")


def test_disjoint_teams_need_a_table_of_links():
    with pytest.raises(InvalidInput, match="--disjoint needs --links"):
        run_genesis(f"{FOUR} --disjoint")


@pytest.mark.parametrize(
    "links", [[], [[1], [], []], [[4], [], [], []], [[], [0], [], []], [[2, 1], [], [], []], [1]]
)
def test_a_swarm_file_with_impossible_links_is_refused(links):
    with pytest.raises(InvalidInput, match="link"):
        Swarm.parse(json.dumps(run_genesis(FOUR) | {"links": links}))
