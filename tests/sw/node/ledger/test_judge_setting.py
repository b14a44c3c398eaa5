"""A judge is a setting, and a node that has run with one does not lose it by mistake."""

import pytest

from tests.sw.node.handover.test_handover import change_members
from tests.sw.node.ledger.books import add_settings, dismiss_judges, make_swarm, read_state, running
from tests.sw.node.swarms import simulated
from tests.waiting import run_patiently
from tmesh import InvalidInput
from tmesh.node.home import Home
from tmesh.payments import Refused

RULES = "async def judge(transfer, spent):\n    return transfer.outputs[0].amount <= 10\n"


async def believe_all(transfer, spent):
    return 1


def make_judged_node(place, settings='judge = "rules.py:judge"'):
    (folder,) = make_swarm(place, 1, ledger=2)
    (folder / "rules.py").write_text(RULES)
    add_settings(folder, settings)
    return folder


@pytest.mark.parametrize("name", ["rules.py:judge", "rules:judge"])
@simulated
async def test_the_settings_judge_decides_unless_the_caller_gives_one(tmp_path, name):
    folder = make_judged_node(tmp_path, f'judge = "{name}"')
    async with running([folder]) as (node,):
        await node.ledger.issue(10, "credit")
        with pytest.raises(Refused, match="disbelieved"):
            await node.ledger.issue(11, "credit")
    async with running([folder], believe_all) as (node,):
        await node.ledger.issue(11, "credit")


@pytest.mark.parametrize(("vouch", "height"), [(None, 1), (False, 2)])
@simulated
async def test_the_setting_vouch_saves_a_block_unless_the_caller_objects(tmp_path, vouch, height):
    folder = make_judged_node(tmp_path, 'judge = "rules.py:judge"\nvouch = true')
    async with running([folder], vouch=vouch) as (node,):
        await node.ledger.issue(10, "credit")
        assert read_state(node)["height"] == height


@pytest.mark.parametrize(
    ("setting", "reason"),
    [
        ("true", "or false, not True"),
        ("0", "or false, not 0"),
        ('""', "or false, not ''"),
        ('"rules.py:jugde"', "has no function jugde"),
        ('"elsewhere.py:judge"', "No such file"),
    ],
)
@simulated
async def test_a_bad_setting_is_named(tmp_path, monkeypatch, setting, reason):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "elsewhere.py").write_text(RULES)  # the working directory does not count
    with pytest.raises(InvalidInput, match=rf"node\.toml: judge: .*{reason}"):
        async with running([make_judged_node(tmp_path, f"judge = {setting}")]):
            pass


@pytest.mark.parametrize("is_setting", [True, False])
@simulated
async def test_a_node_keeps_its_judge_until_its_owner_dismisses_it(tmp_path, is_setting):
    folder = make_judged_node(tmp_path, "")
    settings = folder / "node.toml"
    plain = settings.read_text()
    if is_setting:
        add_settings(folder, 'judge = "rules.py:judge"')
    async with running([folder], None if is_setting else believe_all) as nodes:
        await change_members(nodes, [folder])
    settings.write_text(plain)
    Home(folder).ledger.unlink()
    for _ in range(2):
        with pytest.raises(InvalidInput, match=r"has run with a judge.*`judge = false`"):
            async with running([folder]):
                pass
    dismiss_judges([folder])
    for _ in range(2):
        async with running([folder]) as (node,):
            await node.ledger.issue(11, "credit")
        settings.write_text(plain)


def test_a_judge_of_the_settings_reads_the_ledger_of_a_node_in_a_program(tmp_path):
    folder = make_judged_node(tmp_path)
    (folder / "rules.py").write_text(
        "from pathlib import Path\nfrom tmesh import Client\n\n"
        "def judge(transfer, spent):\n"
        "    return not Client(Path(__file__).parent).ledger.balance()\n"
    )

    async def issue_twice():
        async with running([folder]) as (node,):
            await node.ledger.issue(1, "credit")
            with pytest.raises(Refused, match="disbelieved"):
                await node.ledger.issue(1, "credit")
        assert not (folder / "control.sock").exists()

    run_patiently(issue_twice())
