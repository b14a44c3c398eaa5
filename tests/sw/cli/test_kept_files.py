"""No command destroys a file that it could not make again."""

import contextlib
import shutil
import sqlite3
from pathlib import Path

import pytest

from tests.sw.node.streams.examples import make_certificate
from tests.sw.node.swarms import decide_all, make_swarm, running, simulated
from tmesh.cli import main
from tmesh.node.streams.recording import Recorder

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    """Make the nodes `a` and `b`, and files of each sort. `early` is an older copy of `a`."""
    place = tmp_path_factory.mktemp("kept")
    folders = make_swarm(place, 2, ledger=2)

    @simulated
    async def pay(amount):
        async with running(folders) as nodes:
            (place / "receipt").write_bytes((await nodes[0].ledger.issue(amount, "gold")).encoded)
            (place / "certificate").write_bytes((await decide_all(nodes, "way", "east"))[0].encoded)
            await nodes[0].ledger.backup(place / "backup")

    pay(amount=1)
    shutil.copytree(folders[0], place / "early")
    pay(amount=2)
    for folder, name in zip(folders, "ab", strict=True):
        folder.rename(place / name)
    shutil.copy(place / "a/swarm.json", place)
    Recorder(place / "recording").add(make_certificate())
    shutil.copy(place / "a/secret.key", place / "key")
    (place / "marked").write_text((place / "swarm.json").read_text(), "utf-8-sig")
    (place / "hex").write_text((place / "receipt").read_bytes().hex())
    (place / "notes").write_text("Buy milk.\n")
    (place / "points.csv").write_text("x,y\n1,2\n1,2\n1,3\n1,2\n")
    return place


@pytest.fixture(autouse=True)
def enter_copy(original, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(original, tmp_path / "copy"))


def check_kept(command, name, reason, capsys):
    before = Path(name).read_bytes()
    assert main(command.split()) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert reason in line
    assert Path(name).read_bytes() == before


@pytest.mark.parametrize(
    "name", ["receipt", "certificate", "backup", "swarm.json", "recording", "key", "marked", "hex"]
)
@pytest.mark.parametrize("command", ["fuse points.csv --kind point --json", "run --report"])
def test_no_output_replaces_signed_data(command, name, capsys):
    check_kept(f"{command} {name}", name, "would replace", capsys)


@pytest.mark.parametrize(
    "command",
    [
        "node decide a way east --certificate",
        "ledger pay a 1 gold --to 1 --receipt",
        "ledger backup a",
        "genesis a/member.json --output",
    ],
)
def test_signed_data_replace_no_users_file(command, capsys):
    check_kept(f"{command} notes", "notes", "exists, and is no", capsys)


def test_each_output_replaces_only_its_own_sort(capsys):
    check_kept("fuse points.csv --kind point --json notes", "notes", "no such results", capsys)
    check_kept("node decide a way east --certificate receipt", "receipt", "a receipt", capsys)


def test_a_run_replaces_the_certificates_of_the_last_one():
    command = ["run", "teams", "--set=device=model", "--certificates=teams"]
    assert [main(command), main(command)] == [0, 0]


@pytest.mark.parametrize("output", ["swarm.json", "a/swarm.json"])
def test_only_force_replaces_another_swarms_file(output, capsys):
    command = f"genesis a/member.json --output {output}"
    check_kept(command, output, "it holds another swarm", capsys)
    assert main([*command.split(), "--force"]) == 0
    assert main(command.split()) == 0  # it is the same swarm now


@pytest.mark.parametrize("node", ["b", "early"])
def test_only_force_replaces_a_backup_that_has_more(node, capsys):
    check_kept(f"ledger backup {node} backup", "backup", "another node, or has blocks", capsys)
    assert main(["ledger", "backup", node, "backup", "--force"]) == 0


def test_a_damaged_ledger_gets_no_backup(capsys):
    (ledger,) = Path("a").glob("*.ledger")
    with contextlib.closing(sqlite3.connect(ledger)) as file, file:
        file.execute("UPDATE outputs SET amount = amount + 1")
    check_kept("ledger backup a backup --force", "backup", "damaged", capsys)


def test_a_new_node_replaces_no_settings(capsys):
    Path("a/secret.key").unlink()
    check_kept("node init a --address 127.0.0.1:7400", "a/member.json", "would replace", capsys)


def test_an_export_replaces_only_an_unedited_export(capsys):
    command = "verilog tensor-partial-trace --folder . --name top"
    Path("top.py").write_text("print('mine')\n")
    check_kept(command, "top.py", "not part of an unedited export", capsys)
    assert main([*command.split(), "--force"]) == 0
    assert main([*command.split(), "--beat=32"]) == 0
    Path("top.v").write_text(Path("top.v").read_text() + "// my change\n")
    check_kept(command, "top.v", "not part of an unedited export", capsys)


def test_a_bare_export_is_refused_beside_the_header_of_an_earlier_one(capsys):
    command = "verilog tensor-partial-trace --folder . --name top"
    assert main(command.split()) == 0
    check_kept(f"{command} --bare", "top.v", "top.py, top.h: left by an earlier export", capsys)
    assert main([*command.split(), "--bare", "--force"]) == 0
    assert Path("top.h").exists()
    Path("top.py").write_text("print('mine')\n")
    assert main([*command.split(), "--bare"]) == 0
