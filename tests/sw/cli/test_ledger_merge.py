"""`tmesh ledger merge` and `tmesh.merge`, on the folders and files of real nodes."""

import asyncio
import contextlib
import json
import os
import random
import shutil
import sqlite3
import sys
from typing import NamedTuple

import pytest

import tmesh
from tests.sw.node import swarms
from tests.sw.node.ledger.books import make_swarm, running
from tests.sw.payments.merge_folders import export_twice, make_two_teams
from tests.sw.payments.merge_histories import RandomHistory
from tmesh.cli import main
from tmesh.node.home import SWARM, Home
from tmesh.support.errors import InvalidInput, TMeshError


class Fork(NamedTuple):
    """The folders of a swarm, and the hexadecimal ids of its four transfers."""

    folders: list
    issued: str
    first: str
    onward: str
    second: str


@pytest.fixture(scope="module")
def fork(tmp_path_factory):
    folders = make_two_teams(tmp_path_factory.mktemp("fork"))
    receipts = []

    @swarms.simulated
    async def play():
        receipts.extend(await export_twice(folders))

    play()
    return Fork(folders, *(receipt.id.hex() for receipt in receipts))


@pytest.fixture(scope="module")
def stranger(tmp_path_factory):
    """The folder of a node of another swarm."""
    folders = make_swarm(tmp_path_factory.mktemp("stranger"), 1)

    @swarms.simulated
    async def play():
        async with running(folders) as (node,):
            await node.ledger.issue(1, "credit")

    play()
    return folders[0]


@pytest.fixture
def merge(capsys):
    """Run the command, and return its status, its output and its errors."""

    def run(*arguments):
        status = main(["ledger", "merge", *map(str, arguments)])
        return status, *capsys.readouterr()

    return run


@pytest.fixture
def refuse(merge):
    """Run the command, which must fail with one line, and return that line."""

    def run(*arguments):
        status, output, errors = merge(*arguments)
        assert (status, output, errors.count("\n")) == (2, "", 1), errors
        return errors

    return run


def test_each_branch_of_a_fork_is_sound_alone(fork, merge):
    for agent, count in {1: 3, 4: 2}.items():
        status, output, errors = merge(fork.folders[agent])
        assert (status, errors) == (0, "")
        assert output.startswith(f"{count} sound, 0 pruned, 0 unfounded\n")


def test_both_branches_together_are_pruned_with_the_status_1(fork, merge):
    status, output, errors = merge(fork.folders[1], fork.folders[4])
    counts, team, member, *transfers, digest = output.splitlines()
    assert (status, errors) == (1, "")
    assert counts == "1 sound, 3 pruned, 0 unfounded"
    assert team == "captured: a/, by a fork in slot 2"
    assert member == "signed two values: agent 0"
    assert [line.split()[:2] for line in transfers] == [
        ["sound", fork.issued[:16]],
        *(["pruned", name[:16]] for name in [*sorted([fork.first, fork.second]), fork.onward]),
    ]
    assert digest == f"digest {tmesh.merge(fork.folders).digest.hex()}"


def test_json_lists_all_ids_for_folders_and_files_in_any_order(fork, merge, tmp_path):
    copies = [shutil.copy(Home(fork.folders[a]).ledger, tmp_path / f"{a}.ledger") for a in (4, 1)]
    status, output, _ = merge(*fork.folders, "--json")
    assert status == 1
    assert json.loads(output) | {"digest": ""} == {
        "digest": "",
        "sound": [fork.issued],
        "pruned": sorted([fork.first, fork.second, fork.onward]),
        "unfounded": [],
        "culprits": [Home(fork.folders[0]).signer.public.hex()],
        "captured": {"a/": "a fork in slot 2"},
        "unlisted": 0,
        "ignored": 0,
    }
    for sources in (
        [fork.folders[4], Home(fork.folders[2]).ledger, fork.folders[4]],
        [*copies, "--swarm", fork.folders[3] / SWARM],
    ):
        assert merge(*sources, "--json") == (1, output, "")


@pytest.mark.slow
def test_the_picture_shows_the_history_or_one_ancestry(fork, merge, tmp_path):
    picture = tmp_path / "history.svg"
    assert merge(*fork.folders, "--picture", picture)[0] == 1
    assert "4 transfers: 1 sound, 3 pruned" in picture.read_text()
    assert merge(*fork.folders, "--picture", picture, "--ancestry", fork.onward[:9].upper())[0] == 1
    assert f"{fork.onward[:6]} has 3 transfers: 1 sound, 2 pruned" in picture.read_text()


def test_bad_options_of_the_picture_are_refused(fork, refuse, tmp_path, monkeypatch):
    picture = tmp_path / "history.svg"
    absent = tmp_path / "absent"  # the picture is checked before any source
    assert "--ancestry needs --picture" in refuse(absent, "--ancestry", "00")
    assert "a picture ends in one of" in refuse(absent, "--picture", tmp_path / "history.doc")
    assert "history.svg" in refuse(absent, "--picture", Home(fork.folders[1]).ledger / picture.name)
    for digits, count in {"": 4, "xyz": 0}.items():
        error = refuse(*fork.folders, "--picture", picture, "--ancestry", digits)
        assert f"{count} committed transfers start with" in error
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    assert "--picture needs matplotlib: " in refuse(absent, "--picture", picture)
    assert not picture.exists()


@swarms.simulated
async def test_a_merge_reads_the_folder_of_a_running_node(tmp_path, merge):
    folders = make_swarm(tmp_path)
    async with running(folders) as nodes:
        assert merge(folders[0])[1].startswith("0 sound")
        for count in (1, 2):
            await nodes[0].ledger.issue(1, "credit")
            await asyncio.sleep(0.5)
            status, output, _ = merge(*folders)
            assert (status, output.split()[:2]) == (0, [str(count), "sound,"])


def test_a_source_of_another_swarm_is_refused(fork, stranger, refuse, tmp_path):
    own = fork.folders[1]
    foreign = shutil.copy(Home(stranger).ledger, tmp_path)
    assert "of another swarm" in refuse(own, stranger)
    assert "of another swarm" in refuse(own, Home(stranger).ledger)
    assert f"{foreign}: its blocks are of another swarm" in refuse(own, foreign)
    assert "no node has kept this swarm's ledger" in refuse(stranger, "--swarm", own / SWARM)
    assert "no source has a swarm.json" in refuse(foreign)
    assert "this swarm has no ledger" in refuse(swarms.make_swarm(tmp_path, 1)[0])


def test_a_source_without_a_ledger_is_refused(fork, refuse, tmp_path):
    own = fork.folders[1]
    data = Home(own).ledger.read_bytes()
    for name, content in {"empty": b"", "text": b"hello\n" * 99, "cut": data[:9000]}.items():
        (tmp_path / name).write_bytes(content)
    os.mkfifo(tmp_path / "pipe")
    paths = [tmp_path / name for name in ("empty", "text", "cut", "pipe", "absent", "x" * 300)]
    for path in [*paths, tmp_path, own / SWARM, Home(own).journal, Home(own).archive]:
        assert str(path) in refuse(own, path)
    assert "No such file" in refuse(tmp_path / "absent")


@pytest.mark.parametrize(
    "damage",
    [
        "DELETE FROM items WHERE position = 1",
        "UPDATE items SET bytes = 'text' WHERE position = 1",
        "UPDATE items SET bytes = NULL WHERE position = 1",
        "UPDATE logs SET length = 'many'",
        "ALTER TABLE logs DROP COLUMN slots",
        "DROP TABLE items",
        "PRAGMA user_version = 99",
    ],
)
def test_a_damaged_table_is_refused(fork, refuse, tmp_path, damage):
    file = shutil.copy(Home(fork.folders[1]).ledger, tmp_path)
    with contextlib.closing(sqlite3.connect(file, isolation_level=None)) as database:
        database.execute(damage)
    assert file in refuse(fork.folders[1], file)


def test_a_damaged_block_is_noted_and_counts_for_nothing(fork, merge, tmp_path):
    file = shutil.copy(Home(fork.folders[1]).ledger, tmp_path)
    first_block = "position = 0 AND log = (SELECT id FROM logs WHERE source || target = 'a/a/')"
    with contextlib.closing(sqlite3.connect(file, isolation_level=None)) as database:
        database.execute(f"UPDATE items SET bytes = substr(bytes, 2) WHERE {first_block}")
    status, output, _ = merge(file, "--swarm", fork.folders[1] / SWARM)
    assert (status, output.splitlines()[0]) == (0, "0 sound, 0 pruned, 2 unfounded")
    assert output.count("\nnote: ") == 2


@pytest.mark.slow
def test_random_damage_gives_an_error_or_a_smaller_history(fork, tmp_path):
    home = Home(fork.folders[1])
    intact = home.ledger.read_bytes()
    used = [place for place, byte in enumerate(intact) if byte]
    for seed in range(300):
        rng, data = random.Random(seed), bytearray(intact)
        for place in rng.sample(used, 3):
            data[place] = rng.randrange(256)
        (file := tmp_path / f"{seed}.ledger").write_bytes(data)
        with contextlib.suppress(TMeshError):
            history = tmesh.merge([file], home.swarm)
            assert (history.pruned, history.captured) == (set(), {})


def test_the_function_takes_certificates_and_reports_its_progress():
    history = RandomHistory(0, captured=[], loss=0)
    certificates = [block.certificate for block in history.kept]
    steps = []
    merged = tmesh.merge(iter(certificates), history, progress=lambda *step: steps.append(step))
    assert merged == tmesh.merge([each.encoded for each in certificates], history)
    assert steps[0][:2] == ("certificates", 1)
    assert steps[-1] == ("transfers", len(merged.sound), len(merged.sound))
    assert tmesh.merge(certificates[0], history) == tmesh.merge(certificates[:1], history)
    with pytest.raises(InvalidInput, match="is no path and no certificate"):
        tmesh.merge([7], history)


def test_the_function_takes_one_path_and_the_path_of_a_swarm_file(fork):
    folder = fork.folders[1]
    assert tmesh.merge(str(folder), str(folder / SWARM)) == tmesh.merge([folder])


def test_a_terminal_shows_the_progress_but_json_stays_clean(fork, merge, monkeypatch):
    monkeypatch.setenv("TTY_COMPATIBLE", "1")
    monkeypatch.setenv("TERM", "xterm")
    _, output, errors = merge(fork.folders[1], "--json")
    assert "checking transfers" in errors
    assert len(json.loads(output)["sound"]) == 3
