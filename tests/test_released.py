"""Two promises to the users of a release: their programs keep working, and their data open whole.

Each folder of tests/released records one release. surface.json lists its public interface,
expected.json the right results, and the release itself read or wrote the other files. Additions to
the interface fail no test. This file checks 28025b9, test_released_*.py the releases after it, and
tests/compat the one before it.
"""

import asyncio
import contextlib
import csv
import importlib.util
import inspect
import json
import pkgutil
import re
import shutil
import socket
import sqlite3
import subprocess
from collections.abc import AsyncIterator, Iterator
from inspect import Parameter
from pathlib import Path
from typing import Any, get_args

import pytest
from typer.main import get_command
from typer.testing import CliRunner

import tmesh
from tests.waiting import PATIENCE, run_patiently
from tmesh.cli import app
from tmesh.consensus.finality import Certificate
from tmesh.formats.tidy import load_runs
from tmesh.legacy.rounds.rules import SwarmRules
from tmesh.node.control import Control
from tmesh.node.home import NodeSettings
from tmesh.node.members import Member, Swarm
from tmesh.simulation.campaigns import Store
from tmesh.simulation.network import GilbertElliott
from tmesh.simulation.studies.study import Study
from tmesh.simulation.studies.variation import Steps

ROOT = Path(__file__).parents[1]


#: The class that reads each kind of table in surface.json.
SETTINGS = {
    "scenario": tmesh.Scenario,
    "rules": SwarmRules,
    "channel": GilbertElliott,
    "node": NodeSettings,
    "campaign": Study,
    "campaign steps": Steps,
}


@pytest.fixture
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release("28025b9", tmp_path, monkeypatch)


def enter_release(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Work in a private copy of a release's files. Relative paths keep socket names short."""
    copy = shutil.copytree(ROOT / "tests" / "released" / name, tmp_path / "release")
    for path in (copy, *copy.rglob("*")):
        path.chmod(0o700 if path.is_dir() else 0o600)
    monkeypatch.chdir(copy)


@pytest.fixture
def surface(release: None) -> Any:
    return json.loads(Path("surface.json").read_bytes())


@pytest.fixture
def expected(release: None) -> Any:
    return json.loads(Path("expected.json").read_bytes())


@pytest.fixture
def folders(release: None) -> list[Path]:
    return move_to_free_ports()


def move_to_free_ports(swarm: str = "testnet") -> list[Path]:
    """Move the released nodes to free ports, so that tests can run side by side."""
    folders, moved = sorted(Path(swarm).iterdir()), {}
    with contextlib.ExitStack() as stack:
        for folder in folders:
            probe = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            probe.bind(("127.0.0.1", 0))
            address = Member.load(folder / "member.json").address
            moved[address] = f"127.0.0.1:{probe.getsockname()[1]}"
    table = "".join(f'"{old}" = "{new}"\n' for old, new in moved.items())
    for folder, (old, new) in zip(folders, moved.items(), strict=True):
        settings = (folder / "node.toml").read_text(encoding="utf-8").replace(old, new)
        (folder / "node.toml").write_text(f"{settings}[addresses]\n{table}", encoding="utf-8")
    return folders


def run_tmesh(arguments: str) -> str:
    result = CliRunner().invoke(app, arguments, catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.output


# Programs


def accepts_released_calls(signature: inspect.Signature, released: str) -> bool:
    """Tell whether all calls that fit `released`, such as `a b= * c=`, still mean the same."""
    words, parameters = released.split(), signature.parameters.values()
    if words == ["*args", "**kwargs"]:  # an inherited constructor: its parameters are not recorded
        return True
    before_star = released.partition("*")[0].replace("=", "").split()
    positional = [each.name for each in parameters if each.kind is Parameter.POSITIONAL_OR_KEYWORD]
    every_name = [word.strip("*=") for word in words if word.count("*") != 1]
    was_variadic = any(re.fullmatch(r"\*\w+", word) for word in words)
    if was_variadic and all(each.kind is not Parameter.VAR_POSITIONAL for each in parameters):
        return False
    try:
        signature.bind(**dict.fromkeys(every_name))
        signature.bind(**dict.fromkeys(filter(str.isidentifier, words)))
    except TypeError:
        return False
    return positional[: len(before_star)] == before_star


@pytest.mark.parametrize(
    ("function", "compatible"),
    [
        pytest.param(lambda a, b=0, *, c=0: 0, True, id="unchanged"),
        pytest.param(lambda a=0, b=0, d=0, c=0: 0, True, id="extended"),
        pytest.param(lambda x, b=0, *, c=0: 0, False, id="renamed"),
        pytest.param(lambda a, d=0, b=0, *, c=0: 0, False, id="shifted"),
        pytest.param(lambda a, *, b=0, c=0: 0, False, id="keyword only"),
        pytest.param(lambda a, b, *, c=0: 0, False, id="default lost"),
        pytest.param(lambda a, b=0: 0, False, id="removed"),
        pytest.param(lambda a, b=0, *, c=0, d: 0, False, id="new and required"),
    ],
)
def test_only_additions_keep_a_signature_compatible(function: Any, compatible: bool) -> None:
    assert accepts_released_calls(inspect.signature(function), "a b= * c=") == compatible


def keeps_name(name: str, released: str | None) -> bool:
    """Tell whether `module:Class.member` exists, with the `released` parameters if it had any."""
    owner_name, member = re.split(r"[:.](?=\w+$)", name)
    owner = pkgutil.resolve_name(owner_name)
    if hasattr(owner, "__path__") and importlib.util.find_spec(f"{owner_name}.{member}"):
        __import__(owner_name, fromlist=[member])  # a package gains a module once it is imported
    if not hasattr(owner, member):  # a field may exist on instances alone
        bases = getattr(owner, "__mro__", ())
        return released is None and any(member in inspect.get_annotations(base) for base in bases)
    if released is None:
        return True
    value = getattr(owner, member)
    try:
        signature = inspect.signature(value)
    except ValueError:  # an exception with the built-in constructor
        signature = inspect.signature(value.__init__)
    parameters = [each for each in signature.parameters.values() if each.name != "self"]
    return accepts_released_calls(signature.replace(parameters=parameters), released)


def test_released_names_take_their_released_arguments(surface: Any) -> None:
    assert [entry for entry in surface["names"].items() if not keeps_name(*entry)] == []


def test_released_commands_take_their_flags_and_require_no_others(surface: Any) -> None:
    check_commands(surface["commands"])


def check_commands(commands: dict[str, str]) -> None:
    """Check each command's flags. `#2` is the second argument, and `!` marks a required one."""
    root = get_command(app)
    for name, released in commands.items():
        command: Any = root
        for word in name.split()[1:]:
            command = command.commands[word]
        arguments = [each for each in command.params if each.param_type_name == "argument"]
        accepted = set()
        for parameter in command.params:
            spellings = [*parameter.opts, *parameter.secondary_opts]
            if parameter in arguments:
                spellings = [f"#{arguments.index(parameter) + 1}"]
            accepted.update(spellings)
            was_required = any(f"{spelling}!" in released.split() for spelling in spellings)
            assert was_required or not parameter.required, (name, spellings)
        assert set(released.replace("!", "").split()) <= accepted, name


def accepts_key(annotation: Any, key: str) -> bool:
    """Tell whether a class of settings, or one within a union or tuple, has a dotted key."""
    fields = getattr(annotation, "model_fields", {})
    first, _, rest = key.partition(".")
    if first in fields:
        return not rest or accepts_key(fields[first].annotation, rest)
    return any(accepts_key(argument, key) for argument in get_args(annotation))


def test_files_of_settings_keep_their_released_keys(surface: Any) -> None:
    for table, keys in surface["keys"].items():
        assert [key for key in keys if not accepts_key(SETTINGS[table], key)] == [], table
        fields = SETTINGS[table].model_fields
        assert {key for key in fields if fields[key].is_required()} <= set(keys), table


def test_make_knows_the_released_targets(surface: Any) -> None:
    check_make_targets(surface["make"])


def check_make_targets(targets: list[str]) -> None:
    command = ["make", "--dry-run", "--always-make", *targets]
    process = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert process.returncode == 0, process.stderr
    # A name in .PHONY satisfies make even without a rule.
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")
    rules = re.findall(r"^(\w+):", makefile, re.MULTILINE)
    assert set(targets) <= {*rules, *re.findall(r"/tmesh (\w+)", process.stdout)}


def list_json_keys(value: Any, prefix: str = "") -> Iterator[str]:
    """Yield dotted keys. `[]` marks a list, and `{}` an object."""
    if isinstance(value, list):
        for item in value:
            yield from list_json_keys(item, prefix)
    elif isinstance(value, dict):
        for key, item in value.items():
            yield prefix + key + {list: "[]", dict: "{}"}.get(type(item), "")
            yield from list_json_keys(item, f"{prefix}{key}.")


def test_the_released_scenario_gives_its_result_under_the_released_keys(
    surface: Any, expected: Any
) -> None:
    run_tmesh("run scenario.toml --json run.json")
    result = json.loads(Path("run.json").read_bytes())
    assert {key: result[key] for key in expected["run"]} == expected["run"]
    assert set(surface["run_json"]) <= set(list_json_keys(result))


@contextlib.asynccontextmanager
async def run_nodes(folders: list[Path]) -> AsyncIterator[list[tmesh.Node]]:
    async with asyncio.timeout(PATIENCE), contextlib.AsyncExitStack() as stack:
        nodes = [await stack.enter_async_context(tmesh.Node(folder)) for folder in folders]
        for node, folder in zip(nodes, folders, strict=True):
            await stack.enter_async_context(Control(node, folder))
        yield nodes


async def ask_socket(folder: Path, command: str, **arguments: object) -> Any:
    """Send one line to a node, without today's client, and return the first answer."""
    reader, writer = await asyncio.open_unix_connection(folder / "control.sock")
    with contextlib.closing(writer):
        writer.write(json.dumps({command: arguments}).encode() + b"\n")
        return json.loads(await reader.readline())


def read_label(answer: Any) -> str:
    certificate = Certificate.decode(bytes.fromhex(answer["certificate"]))
    assert certificate.decision.labels[certificate.outcome] == certificate.label
    return certificate.label


def test_nodes_answer_the_released_socket_commands(folders: list[Path], expected: Any) -> None:
    first, swarm = folders[0], Swarm.load(folders[0] / "swarm.json")
    proposal = swarm.successor(swarm.members, faults=0).model_dump_json()

    async def work() -> None:
        async with run_nodes(folders) as nodes:
            # The resumed decision ends first, or `watch` might announce that one.
            resumed = expected["open"]
            await nodes[0].final(nodes[0].decision(resumed["resource"], resumed["outcomes"]))
            watching = asyncio.create_task(ask_socket(first, "watch"))
            assert (await ask_socket(first, "status"))["swarm"] == expected["swarm"]
            strong, weak = {"a": 0.1, "b": 0.9}, {"a": 0.6, "b": 0.4}
            for folder in folders[1:]:
                answer = await ask_socket(folder, "believe", resource="dock", evidence=strong)
                assert "error" not in answer
            answer = await ask_socket(first, "decide", resource="dock", evidence=weak, number=0)
            assert read_label(answer) == read_label(await watching) == "b"
            assert "error" in await ask_socket(first, "no such command")
            approvals = (ask_socket(folder, "amend", swarm=proposal) for folder in folders)
            assert set(map(read_label, await asyncio.gather(*approvals))) == {"yes"}

    run_patiently(work())


# Stored data


def test_the_released_certificate_verifies(expected: Any) -> None:
    output = run_tmesh("verify pad.cert --swarm testnet/0/swarm.json")
    assert output.splitlines()[0] == expected["certificate"]


def test_each_released_node_has_all_its_decisions_without_help_from_others(
    folders: list[Path], expected: Any
) -> None:
    async def check_node(folder: Path, stored: list[bytes], unfinished: list[str]) -> None:
        async with run_nodes([folder]) as (node,):
            status = node.status()
            assert status["swarm"] == expected["swarm"]
            assert {row["decision"]: row["outcome"] for row in status["final"]} == expected["final"]
            assert [row["decision"] for row in status["open"]] == unfinished
            for data in stored:
                certificate = await node.final(Certificate.decode(data).decision)
                assert certificate.encoded == data
                Swarm.load(folder / "swarm.json").verify(certificate)

    for folder in folders:
        (archive,) = folder.glob("*.certificates")
        with contextlib.closing(sqlite3.connect(archive)) as database:
            stored = [data for (data,) in database.execute("SELECT bytes FROM certificates")]
        assert len(stored) == len(expected["final"])
        resource, holders = expected["open"]["resource"], expected["open"]["nodes"]
        assert (resource in run_tmesh(f"journal show {folder}")) == (folder.name in holders)
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder, stored, [resource] if folder.name in holders else []))


def test_released_nodes_finish_their_open_decision_with_the_stored_evidence(
    folders: list[Path], expected: Any
) -> None:
    """The journals favour the second outcome. Evidence for the first comes too late."""
    resource, (first, second) = expected["open"]["resource"], expected["open"]["outcomes"]

    async def work() -> None:
        async with run_nodes(folders) as nodes:
            holders = [nodes[int(name)] for name in expected["open"]["nodes"]]
            await asyncio.gather(
                *(node.decide(resource, {first: 1, second: 0}) for node in holders)
            )
            for node in nodes:
                assert (await node.final(node.decision(resource, [first, second]))).label == second
                assert node.status()["excluded"] == []

    run_patiently(work())


def test_the_released_swarm_moves_to_sections_with_every_certificate(
    folders: list[Path], expected: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tmesh.node.client.RESTART_SECONDS", 0)  # the test restarts them later
    resource, outcomes = expected["open"]["resource"], expected["open"]["outcomes"]
    (archive,) = folders[0].glob("*.certificates")
    with contextlib.closing(sqlite3.connect(archive)) as database:
        rows = database.execute("SELECT bytes FROM certificates")
        certificates = [Certificate.decode(data) for (data,) in rows]
    run_tmesh("genesis --replaces testnet/0/swarm.json --protocol sections --output next.json")
    proposal = Path("next.json").read_text(encoding="utf-8")
    labels = expected["final"] | {resource: outcomes[1]}

    async def move_swarm() -> None:
        async with run_nodes(folders) as nodes:
            certificates.append(await nodes[0].final(nodes[0].decision(resource, outcomes)))
            await asyncio.gather(
                asyncio.to_thread(run_tmesh, "node amend testnet/0 next.json"),
                *(ask_socket(folder, "amend", swarm=proposal) for folder in folders[1:]),
                *(node.wait() for node in nodes),
            )
        async with run_nodes(folders) as nodes:
            points = await asyncio.gather(*(n.decide("meet", tmesh.Point([4, 2])) for n in nodes))
            assert all(point.value.tolist() == [4, 2] for point in points)
            assert {old.decision.name for old in certificates} == labels.keys()
            for old in certificates:
                name, number = old.decision.resource.decode(), old.decision.number
                kept = [await node.decide(name, {"up": 1, "down": 0}, number) for node in nodes]
                assert {certificate.label for certificate in kept} == {labels[old.decision.name]}
                assert kept[0].encoded == old.encoded

    run_patiently(move_swarm())
    output = run_tmesh("verify pad.cert --swarm testnet/0/swarm.json")
    assert output.splitlines()[0] == expected["certificate"]


def read_columns(path: str, columns: list[str]) -> list[list[str]]:
    lines = Path(path).read_text(encoding="utf-8").splitlines()
    return [[row[column] for column in columns] for row in csv.DictReader(lines)]


def test_the_released_campaign_opens_whole_and_continues(expected: Any) -> None:
    stored = Path("campaign.jsonl").read_bytes()
    entries = [json.loads(line) for line in stored.splitlines()]
    with Store("campaign.jsonl") as store:
        for entry in entries:
            assert store[entry["tmesh run"]] == entry["result"]
    released = load_runs(Path("campaign.csv"))
    assert sorted(released["bytes"]) == sorted(entry["result"]["bytes"] for entry in entries)
    run_tmesh("campaign campaign.toml --output again.csv --workers 1")
    assert Path("campaign.jsonl").read_bytes().startswith(stored)
    assert set(released) <= set(load_runs(Path("again.csv")))
    columns = expected["campaign"]
    assert read_columns("again.csv", columns) == read_columns("campaign.csv", columns)
