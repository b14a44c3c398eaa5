"""Real nodes with aggregate votes: cards, swarm files, teams, restarts and changes of members."""

from unittest import mock

import pytest

import tmesh
from tests.sw.node.handover.test_handover import (
    certify_offline,
    change_members,
    commit_without_certificate,
)
from tmesh.cli import main
from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import Genesis, SectionRules, Team
from tmesh.consensus.wire import vote_keys
from tmesh.node.drafting import draft_swarm
from tmesh.node.home import SWARM, Home
from tmesh.node.members import Member, Swarm
from tmesh.support.errors import InvalidCertificate, InvalidInput, NotSupported

from .swarms import EAST, WEST, decide_all, make_folders, make_swarm, read_cards, running, simulated

AGGREGATE = SectionRules(aggregate=True)


def make_card(number, *, has_vote_key=True):
    secret = bytes([number]) * 32
    card = Member.of(secret, f"10.0.0.{number}:7400")
    return card.with_vote_key(secret) if has_vote_key else card


def test_a_vote_key_changes_only_a_genesis_with_the_rule():
    cards, plain = (
        [make_card(number, has_vote_key=has) for number in range(4)] for has in (True, False)
    )
    assert Swarm.of(cards).genesis == Swarm.of(plain).genesis
    assert "votes" not in Swarm.of(plain).model_dump_json()
    assert "aggregate" not in Swarm.of(plain).model_dump_json()
    swarm = Swarm.parse(Swarm.of(cards, rules=AGGREGATE).model_dump_json())
    assert Genesis.decode(swarm.genesis.encoded) == swarm.genesis != Swarm.of(cards).genesis
    with pytest.raises(InvalidInput, match=r"10\.0\.0\.3:7400: .* `tmesh node vote-key`"):
        Swarm.of([*cards[:3], plain[3]], rules=AGGREGATE)


@pytest.mark.parametrize(
    ("fields", "complaint"),
    [(["key", "proof"], "did not sign this vote key"), (["proof"], "its proof does not hold")],
)
def test_a_vote_key_that_somebody_changed_is_refused(fields, complaint):
    card, other = make_card(0).model_dump(), make_card(1).model_dump()
    card["votes"] |= {field: other["votes"][field] for field in fields}
    with pytest.raises(InvalidInput, match=complaint):
        Swarm.of([Member(**card), make_card(2)], rules=AGGREGATE)


def test_a_node_without_the_extra_refuses_a_strangers_swarm_file_without_needing_it():
    swarm = Swarm.of([make_card(number) for number in range(4)])
    text = swarm.successor(swarm.members, rules=AGGREGATE).model_dump_json().encode()
    with mock.patch.object(vote_keys, "load_bls", side_effect=NotSupported("no extra")):
        with pytest.raises(InvalidInput, match="did not choose"):
            Swarm.parse(swarm.model_dump_json()).parse_later(text)
        with pytest.raises(NotSupported):
            Swarm.parse(text)


@simulated
async def test_nodes_and_teams_certify_with_one_signature(tmp_path, capsys):
    folders = make_swarm(tmp_path, aggregate=True, teams=[Team(prefix="crane/", agents=(1, 2))])
    async with running(folders[:3]) as nodes:
        points = [tmesh.Point([x]) for x in (9, 1, 5)]
        meet, *_ = await decide_all(nodes, "meet", points)
        hook, _ = await decide_all(nodes[1:], "crane/hook", WEST)
    assert (meet.value[0], meet.signers, hook.label, hook.signers) == (5, 0b111, "west", 0b110)
    swarm = Swarm.load(folders[3] / SWARM)
    for certificate in (meet, hook):
        assert len(certificate.signatures) == 96
        swarm.verify(Certificate.decode(certificate.encoded))
    (tmp_path / "hook.cert").write_bytes(hook.encoded)
    assert main(["verify", str(tmp_path / "hook.cert"), "--swarm", str(folders[3] / SWARM)]) == 0
    assert capsys.readouterr().out.startswith("crane/hook: west\n2 of 2 members signed it")
    with pytest.raises(InvalidCertificate, match="aggregate"):
        swarm.verify(Certificate.decode(meet.encoded.replace(meet.signatures, hook.signatures)))
    async with running(folders[2:]) as (restarted, late):
        assert (await restarted.decide("crane/hook", EAST)).label == "west"
        assert (await late.decide("meet", tmesh.Point([0]))).value[0] == 5


@simulated
async def test_restarted_nodes_keep_an_aggregate_lock(tmp_path, monkeypatch):
    folders = make_swarm(tmp_path, aggregate=True)
    await commit_without_certificate(folders, "pad", EAST, monkeypatch)
    async with running(folders) as nodes:
        results = await decide_all(nodes, "pad", WEST)
    assert {(result.label, result.epoch) for result in results} == {("east", 1)}


@simulated
async def test_a_swarm_moves_to_aggregate_votes_and_back(tmp_path):
    folders, rules = make_swarm(tmp_path / "old"), tmp_path / "rules.toml"
    rules.write_text("aggregate = true")
    for folder in folders:
        Home(folder).add_vote_key()
    drafted = draft_swarm(Home(folders[0]).swarm, read_cards(folders), (), None, rules, None)
    results = []
    for number, sections in enumerate([drafted.sections, SectionRules(), None]):
        async with running(folders) as nodes:
            assert (await decide_all(nodes, "pad", WEST if number else EAST))[0].label == "east"
            results += (await decide_all(nodes, "dock", WEST, number))[:1]
            if sections is not None:
                await change_members(nodes, folders, sections)
    swarm = Home(folders[0]).swarm
    assert swarm.geneses[1] == drafted.genesis
    assert [len(result.signatures) for result in results] == [192, 96, 192]
    assert [swarm.find_generation(result) for result in results] == [0, 1, 2]


@simulated
async def test_strangers_inherit_an_aggregate_lock(tmp_path, monkeypatch):
    old, new = make_swarm(tmp_path / "old", aggregate=True), make_folders(tmp_path / "new", 4)
    for folder in new:
        Home(folder).add_vote_key()
    await commit_without_certificate(old, "pad", EAST, monkeypatch)
    certify_offline(old, new, AGGREGATE)
    async with running(new) as nodes, running(old[:3]):
        results = await decide_all(nodes, "pad", WEST)
    assert {(result.label, result.late) for result in results} == {("east", True)}
