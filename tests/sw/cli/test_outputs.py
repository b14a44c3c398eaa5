"""No command replaces its input, another of its outputs or a file of a node."""

import os
from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh.cli.outputs import check_files
from tmesh.node.testnet import folders
from tmesh.support.errors import InvalidInput


@pytest.fixture(autouse=True)
def inputs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("ring.csv").write_text("0,1\n1,2\n2,3\n3,0\n")
    Path("points.csv").write_text("x,y\n1,2\n1,2\n1,3\n1,2\n")
    Path("swarm.toml").write_text("agents = 4\ndevice = 'model'\nedges = 'ring.csv'\n")
    Path("asks.toml").write_text("agents = 4\n[question]\nkind = 'point'\nfile = 'points.csv'\n")
    Path("monday.csv").write_text("agent,seed,x\na,1,2\n")
    Path("monday.json").write_text('[\n  {"agent": "a", "x": 1, "y": 2}\n]\n')
    Path("rules.toml").write_text("beat = 0.2\n")
    Path("soft.csv").symlink_to("ring.csv")
    os.link("ring.csv", "hard.csv")
    folders(Path("net"), 1, 7400)
    Path("present.json").write_bytes(Path("net/0/swarm.json").read_bytes())


def read_files():
    return {path: path.read_bytes() for path in Path().rglob("*") if path.is_file()}


@pytest.mark.parametrize(
    "command",
    [
        "run swarm.toml --json swarm.toml",
        "run swarm.toml --json soft.csv",
        "run swarm.toml --json hard.csv",
        "run swarm.toml --report net/../ring.csv",
        "run asks.toml --json points.csv",
        "run swarm.toml --json same.svg --picture same.svg",
        "run swarm.toml --json net/0/secret.key",
        "run swarm.toml --json net/0/seals/0a/1.seal",
        "protocols swarm.toml --output ring.csv",
        "protocols swarm.toml --json build/protocols.jsonl",
        "fuse points.csv --output points.csv",
        "fuse points.csv --kind point --output monday.csv",
        "fuse points.csv --kind point --json monday.json",
        "run swarm.toml --json monday.json",
        "protocols swarm.toml --json monday.json",
        "run swarm.toml --report monday.csv",
        "protocols swarm.toml --output monday.csv",
        "board --trace monday.csv",
        "ledger sweep net/0 --to 0 --output monday.json",
        "board --trace same.vcd --json same.vcd",
        "node decide net/0 pad east=1 --certificate net/0/swarm.json",
        "genesis net/0/member.json --output net/0/secret.key",
        "genesis net/0/member.json --output net/0/member.json",
        "genesis net/0/member.json --rules rules.toml --output rules.toml",
        "genesis --replaces present.json --rules rules.toml --output present.json",
    ],
)
def test_a_command_refuses_to_destroy_a_file(command, capsys):
    before = read_files()
    assert main(command.split()) == 2
    assert "would replace" in capsys.readouterr().err
    assert read_files() == before


def test_fuse_replaces_its_own_earlier_results():
    command = ["fuse", "points.csv", "--kind", "point", "--output", "a.csv", "--json", "a.json"]
    assert main(command) == 0
    before = read_files()
    Path("points.csv").write_text("x,y\n5,6\n")
    assert main(command) == 0
    assert all(Path(name).read_bytes() != before[Path(name)] for name in ("a.csv", "a.json"))


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "run swarm.toml --json a.json --report a.html",
        "run stream.toml --json a.json",
        "run ledger --set device=model --json a.json",
        "run --linear --json a.json",
        "campaign study.toml --json a.json",
        "campaign study.toml --output a.parquet",
        "protocols point.toml --seeds 1 --output a.csv --json a.json",
        "protocols --agents 20 --seeds 1 --rounds --adversary mute --output a.csv --json a.json",
    ],
)
def test_a_command_replaces_its_own_earlier_results(command):
    Path("point.toml").write_text(point := "agents = 4\nquestion.kind = 'point'\n")
    Path("stream.toml").write_text(f"{point}hertz = 2\nseconds = 1\n")
    Path("study.toml").write_text("scenario = 'swarm.toml'\nseeds = 1\n[vary]\nmajority = [0.8]\n")
    assert [main(command.split()), main(command.split())] == [0, 0]


def test_outputs_may_share_a_device_and_lie_in_a_nodes_folder():
    check_files({"--json": Path(os.devnull), "--output": Path(os.devnull)}, [Path(os.devnull)])
    check_files({"--certificate": Path("net/0/pad.cert"), "--json": Path("secret.key")})
    with pytest.raises(InvalidInput, match="a file of a node"):
        check_files({"--json": Path("net/0/ab.journal")})


@pytest.mark.parametrize(
    "command", ["protocols --agents 65536 --rounds", "protocols --agents 5000", "testnet 5000"]
)
def test_a_size_beyond_its_limit_is_refused_before_any_process_starts(command, capsys):
    assert main(command.split()) == 2
    assert "over the limit of" in capsys.readouterr().err
    assert not Path("build/protocols.jsonl").exists()


def test_an_option_without_effect_gets_a_warning(capsys):
    assert main(["protocols", "--rounds", "--channel", "lan", "--seeds", "3000000"]) == 2
    assert "--channel has no effect with --rounds" in (errors := capsys.readouterr().err)
    assert "the limit of 2,000,000" in errors
