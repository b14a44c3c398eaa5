"""The code blocks of the release e2e02b9's pages, its scenarios and its commands run unchanged."""

import json
import re
import shlex
from pathlib import Path

import cbor2
import pytest

from tests.test_released import list_json_keys
from tmesh.cli import main

pytestmark = pytest.mark.filterwarnings("ignore::tmesh.support.deprecation.Deprecated")

TEXT = (Path(__file__).with_name("e2e02b9") / "blocks.txt").read_text(encoding="utf-8")
BLOCKS = re.findall(r"## (\S+)\n\n```python\n(.*?)```", TEXT, re.DOTALL)


@pytest.fixture
def run_tmesh(capsys):
    def run(arguments, status=0):
        assert main(shlex.split(arguments)) == status, capsys.readouterr().err
        return capsys.readouterr()

    return run


def read_json(path):
    return json.loads(Path(path).read_bytes())


def test_the_record_has_all_blocks():
    assert len(BLOCKS) == 19


#: These blocks compile a further simulator of an earlier design, or simulate a large swarm.
LONG_BLOCKS = [
    text
    for page, text in BLOCKS
    if "Board" in text or Path(page).stem in ("eigensolver", "engine", "gossip", "swarm")
]


@pytest.mark.long_cases(block=LONG_BLOCKS)
@pytest.mark.parametrize(
    "block",
    [pytest.param(block, id=Path(page).stem) for page, block in BLOCKS],
)
def test_an_old_block_runs(block):
    exec(compile(block, "block", "exec"), {"__name__": "__main__"})


@pytest.mark.long
def test_the_old_default_scenario_decides_for_its_majority(run_tmesh):
    output = run_tmesh("run default.toml --device model --json new.json")
    result = read_json("new.json")
    assert (result["agents"], result["decided"], result["outcome"]) == (64, 1, 0)
    keys = re.findall(r"^tmesh: warning: the scenario key `(\w+)` is deprecated", output.err, re.M)
    assert keys == ["k", "mixing", "kappa", "epsilon", "beta"]


def test_an_old_scenario_with_states_gives_its_result_under_the_old_keys(run_tmesh):
    old = read_json("run.json")
    run_tmesh("run states.toml --json new.json")
    new = read_json("new.json")
    for key in ("agents", "faulty", "decided", "outcome", "disagreements"):
        assert new[key] == old[key], key
    assert new["accused"] == [liar["agent"] for liar in new["byzantine"]]
    assert 0 < new["heals"][0]["seconds"] < new["seconds"]
    # extras/legacy/tmesh_legacy/first_release/README.md names these three.
    changed = {"refused{}", "bytes.reconciliation", "bytes.history"}
    assert set(list_json_keys(old)) - set(list_json_keys(new)) == changed


def test_the_old_flag_genesis_gives_the_old_numbers(run_tmesh):
    output = run_tmesh("run --genesis --json new.json")
    assert output.err.splitlines() == [
        "tmesh: warning: --genesis is deprecated: use --linear",
        "tmesh: this baseline uses no core. For the protocol, run: tmesh run transaction",
    ]
    assert read_json("new.json") == pytest.approx(read_json("linear.json"))


def test_the_arena_takes_its_old_flags_and_writes_its_old_keys(run_tmesh):
    flags = "--k 3 --kappa 2 --kappa 8 --rounds 60 --timeout 16 --coin none --no-finality"
    swarm = "--agents 8 --topology complete --faulty 1 --adversary minority --seeds 1"
    output = run_tmesh(f"arena {swarm} {flags} --json new.json")
    rows = read_json("new.json")
    assert [(row["k"], row["kappa"], row["adversary"]) for row in rows] == [
        (3, 2, "hold"),
        (3, 8, "hold"),
    ]
    assert read_json("arena.json")[0].keys() <= rows[0].keys()
    assert "κ = 2" in output.out
    assert output.err.count("is deprecated") == 7
    assert "--kappa" not in run_tmesh("arena --help").out


# Files, through the commands


@pytest.mark.parametrize(
    ("arguments", "line"),
    [
        ("pad.cert --keys keys.txt", "certificate of pad: outcome 1; 3 of 4 deciders signed it"),
        ("dock.cert --keys simulated:4:5", "certificate of dock: outcome 3; 3 of 4 deciders"),
        ("dock-0.journal --keys keys.txt", "certificate of dock: outcome 3"),
        ("ledger.journal --keys keys.txt", "8 valid events; agents that equivocated: [3]"),
        ("meeting.event --keys keys.txt", "agent 2 event 0: meeting, 3 bytes"),
        ("run.json", "certificate of decision 0: outcome 1; 6 of 8 deciders signed it"),
    ],
)
def test_verify_accepts_an_old_file_with_its_keys_alone(arguments, line, run_tmesh):
    name = arguments.split()[0]
    before = Path(name).read_bytes()
    assert line in run_tmesh(f"verify {arguments}").out
    assert "did not sign" in run_tmesh(f"verify {name} --keys simulated:8:9", status=2).err
    assert Path(name).read_bytes() == before


def test_verify_accepts_an_old_proof_of_equivocation(run_tmesh, expected):
    Path("proof").write_bytes(bytes.fromhex(expected["ledger"]["equivocation"]))
    finding = json.loads(run_tmesh("verify proof --keys keys.txt --json").out)
    assert finding["equivocators"] == [3]
    assert "prove no" in run_tmesh("verify proof --keys simulated:4:9", status=2).err


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("verify pad.cert", "pad.cert: no swarm file describes its signers: name them with --keys"),
        ("verify pad.cert --keys states.csv", "states.csv: the key of agent 0 must have 64"),
        ("verify pad.cert --keys simulated:999999999:0", "agents: 999999999 is no number from 1"),
        ("verify pad-3.journal --keys keys.txt", "pad-3.journal: it holds no certificate"),
        ("verify later.cert", "certificate of unknown version 9"),
        ("verify later.cert --keys keys.txt", "certificate of unknown version 9"),
        ("verify later.journal --keys keys.txt", "later.journal: journal of unknown version 9"),
        ("journal show later.journal", "later.journal: journal of unknown version 9"),
    ],
)
def test_commands_say_why_they_refuse_a_file(arguments, reason, run_tmesh):
    Path("later.cert").write_bytes(cbor2.dumps(["tmesh certificate 9"]))
    Path("later.journal").write_bytes(b"tmesh journal 9\n")
    assert reason in run_tmesh(arguments, status=2).err


def test_journal_shows_every_record_of_old_journals(run_tmesh, expected):
    floor, *events = run_tmesh("journal show ledger.journal").out.splitlines()
    assert floor == "agent 0: events below 1 are pruned"
    assert {line.split()[-1] for line in events} == {
        row[-1] for row in expected["ledger"]["events"]
    }
    assert run_tmesh("journal show dock-0.journal").out.splitlines() == [
        "enter epoch 1 outcome 0",
        "attest epoch 1 outcome 3",
        "commit epoch 1 outcome 3",
        "certificate of dock: outcome 3",
    ]
    records = run_tmesh("journal show records.journal").out.splitlines()
    assert [line.split()[-1] for line in records] == expected["records"]


def test_no_output_replaces_a_file_of_states(run_tmesh):
    states = Path("states.csv").read_bytes()
    assert "would replace the input" in run_tmesh("run states.toml --json states.csv", 2).err
    assert Path("states.csv").read_bytes() == states
