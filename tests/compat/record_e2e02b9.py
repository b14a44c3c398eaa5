"""Record the release e2e02b9 in the folder beside this script, with that release's own code.

    mkdir old && git archive e2e02b9 | tar -x -C old
    python tests/compat/record_e2e02b9.py old

The tests read the folder, so they need no history. Only the salts of journals differ between runs.
"""

import enum
import importlib
import inspect
import json
import re
import shutil
import sys
from pathlib import Path

OLD = Path(sys.argv[1]).resolve()
TOPS = [OLD / top for top in ("sw", "hw", "sim")]
sys.path[:0] = map(str, TOPS)

import numpy as np  # noqa: E402
from typer.main import get_command  # noqa: E402
from typer.testing import CliRunner  # noqa: E402

import tmesh  # noqa: E402
from tmesh import finality, ledger, network  # noqa: E402
from tmesh.adversaries import names  # noqa: E402
from tmesh.cli import app  # noqa: E402

FOLDER = Path(__file__).with_name("e2e02b9")
PAGES = {
    str(page.relative_to(OLD)): page.read_text(encoding="utf-8")
    for page in [OLD / "README.md", *sorted(OLD.glob("docs/*.md"))]
}
KEYS, SIGNERS = ledger.KeySet.simulated(4, seed=5)


def write_json(name, values):
    (FOLDER / name).write_text(json.dumps(values, indent=1) + "\n", encoding="utf-8")


def run_tmesh(arguments):
    result = CliRunner().invoke(app, arguments, catch_exceptions=False)
    assert result.exit_code == 0, result.output


# The public surface, in the notation of tests/test_released.py


def describe_parameters(value):
    if not (inspect.isclass(value) or inspect.isroutine(value)):
        return None
    if inspect.isclass(value) and issubclass(value, Exception | enum.Enum):
        return None
    words = []
    for each in inspect.signature(value).parameters.values():
        if each.kind is each.KEYWORD_ONLY and "*" not in words:
            words.append("*")
        star = {each.VAR_POSITIONAL: "*", each.VAR_KEYWORD: "**"}.get(each.kind, "")
        if each.name != "self":
            words.append(star + each.name + "=" * (each.default is not each.empty))
    return " ".join(words)


def describe_name(module, name):
    value = getattr(module, name)
    yield f"{module.__name__}:{name}", describe_parameters(value)
    for base in getattr(value, "__mro__", ()):
        if base.__module__.startswith("tmesh"):
            for member in (*vars(base), *inspect.get_annotations(base)):
                if not member.startswith(("_", "model_")):
                    attribute = getattr(value, member, None)
                    parameters = describe_parameters(attribute) if callable(attribute) else None
                    yield f"{module.__name__}:{name}.{member}", parameters


def list_modules():
    paths = (path.relative_to(top) for top in TOPS for path in top.rglob("*.py"))
    return sorted(".".join(path.with_suffix("").parts).removesuffix(".__init__") for path in paths)


def list_public_names(modules):
    """Yield the exported names, and those that a page names, alone or through their module."""
    text = "\n".join(PAGES.values())
    mentioned = set(re.findall(r"\btmesh(?:_hw|_sim)?(?:\.\w+)+", text))
    for source, imported in re.findall(r"from (tmesh[\w.]*) import (.*)", text):
        mentioned.discard(source)
        mentioned.update(f"{source}.{name}" for name in imported.split(", "))
    for path in modules:
        if path.startswith("tmesh_sim.benches."):  # only a simulator can import a bench
            continue
        module = importlib.import_module(path)
        exported = set(getattr(module, "__all__", ()))
        for name, value in vars(module).items():
            is_own = getattr(value, "__module__", None) == path and not name.startswith("_")
            is_named = f"{path}.{name}" in mentioned and not inspect.ismodule(value)
            is_in_named_module = is_own and path in mentioned and path.startswith("tmesh.")
            if name in exported or is_named or is_in_named_module:
                yield from describe_name(module, name)


def list_flags(command):
    arguments = [each for each in command.params if each.param_type_name == "argument"]
    yield from (f"#{number}" for number in range(1, len(arguments) + 1))
    for each in command.params:
        yield from () if each in arguments else (*each.opts, *each.secondary_opts)


def record_surface():
    modules, makefile = list_modules(), (OLD / "Makefile").read_text(encoding="utf-8")
    commands = get_command(app).commands
    variables = set(re.findall(r"\b([A-Z]+)(?:=| \?=)", makefile))
    tables = {"scenario": tmesh.Scenario, "channel": network.Channel, "topology": network.Topology}
    surface = {
        "modules": modules,
        "names": dict(list_public_names(modules)),
        "commands": {
            f"tmesh {name}": " ".join(list_flags(each)) for name, each in commands.items()
        },
        "keys": {name: list(table.model_fields) for name, table in tables.items()},
        "defaults": tmesh.Scenario().model_dump(mode="json"),
        "adversaries": list(names()),
        "make": re.findall(r"^([a-z]+):", makefile, re.MULTILINE),
        "make_variables": sorted(name for name in variables if f"$({name})" in makefile),
    }
    write_json("surface.json", surface)


def record_programs():
    blocks = [
        f"## {name}\n\n```python\n{block}```\n"
        for name, text in PAGES.items()
        for block in re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    ]
    (FOLDER / "blocks.txt").write_text("\n".join(blocks), encoding="utf-8")
    shutil.copy(OLD / "sw/tmesh/scenarios/default.toml", FOLDER)


# Stored data


def record_ledger():
    """Write every kind of event, a witnessed meeting, an equivocation, and a floor."""
    with ledger.Journal(FOLDER / "ledger.journal") as journal:
        mine, other = ledger.Ledger(KEYS, journal=journal), ledger.Ledger(KEYS)
        last = []
        for number, kind in enumerate(ledger.Kind):
            last = [mine.next(SIGNERS[number % 2], kind, bytes(32), last, kind.name.encode())]
        parents = (last[0].reference,)
        meeting = ledger.Event(2, 0, ledger.Kind.MEETING, bytes(32), b"", parents, b"met")
        mine.append(meeting := meeting.signed(SIGNERS[2]).witnessed(SIGNERS[1]))
        mine.prune({0: 1})
        mine.next(SIGNERS[3], ledger.Kind.STATEMENT, bytes(32), payload=b"left")
        mine.append(other.next(SIGNERS[3], ledger.Kind.STATEMENT, bytes(32), payload=b"right"))
    (FOLDER / "meeting.event").write_bytes(meeting.encoded)
    return {
        "floors": mine.floors,
        "events": [
            [event.author, event.seq, event.kind.name, event.payload.decode(), event.id.hex()]
            for event in mine.order()
        ],
        "meeting": meeting.id.hex(),
        "equivocation": mine.equivocators()[3].encoded.hex(),
    }


def record_votes(name, outcomes, outcome):
    """Let agents 0 to 2 decide. Agent 3 has only attested, and has heard nothing."""
    decision = finality.Decision.of_all(name.encode(), agents=4)
    with (
        ledger.Journal(FOLDER / f"{name}-0.journal") as finished,
        ledger.Journal(FOLDER / f"{name}-3.journal") as unfinished,
    ):
        journals = [finished, None, None, unfinished]
        voters = [
            finality.Voter(decision, KEYS, signer, outcomes, journal)
            for signer, journal in zip(SIGNERS, journals, strict=True)
        ]
        for voter in voters:
            voter.collapsed(outcome)
        while voters[0].certificate is None:
            for listener in voters[:3]:
                for speaker in voters[:3]:
                    listener.hear(speaker.lacking(listener.summary))
    certificate = voters[0].certificate
    (FOLDER / f"{name}.cert").write_bytes(certificate.encoded)
    return {
        "outcomes": outcomes,
        "outcome": certificate.outcome,
        "decision": certificate.decision.id.hex(),
        "signers": list(certificate.signed),
    }


def record_records():
    records = [b"first", bytes(range(256)), b"last"]
    with ledger.Journal(FOLDER / "records.journal") as journal:
        for record in records:
            journal.append(record)
    return [record.hex() for record in records]


def record_runs():
    """Run a scenario whose states favour outcome 1, and the other two commands with JSON."""
    states = np.array([[0.1, 0, -0.8]] * 6 + [[0, 0.3, 0.5]] * 2)
    np.savetxt(FOLDER / "states.csv", states, fmt="%g", delimiter=",")
    (FOLDER / "states.toml").write_text(
        'agents = 8\nk = 3\nstates = "states.csv"\nfaulty = 1\nadversary = "equivocate"\n'
        'mixing = 0\nledger = true\ndevice = "model"\n\n[topology]\nkind = "complete"\n\n'
        "[[partitions]]\nstart = 0.0\nend = 0.02\ngroups = [[0, 1, 2, 3]]\n",
        encoding="utf-8",
    )
    run_tmesh(["run", str(FOLDER / "states.toml"), "--json", str(FOLDER / "run.json")])
    run_tmesh(["run", "--genesis", "--json", str(FOLDER / "linear.json")])
    arena = "arena --agents 8 --k 3 --faulty 0 --seeds 1 --json"
    run_tmesh([*arena.split(), str(FOLDER / "arena.json")])


def record_coin():
    coin = finality.Coin("ideal", "pad", 2)
    return coin.number(coin.commit(0, 1))


if __name__ == "__main__":
    assert Path(tmesh.__file__).is_relative_to(OLD)
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir()
    record_surface()
    record_programs()
    record_runs()
    keys = "".join(f"{signer.public.hex()}\n" for signer in SIGNERS)
    (FOLDER / "keys.txt").write_text(keys, encoding="utf-8")
    expected = {
        "ledger": record_ledger(),
        "pad": record_votes("pad", outcomes=2, outcome=1),
        "dock": record_votes("dock", outcomes=5, outcome=3),
        "records": record_records(),
        "coin": record_coin(),
    }
    write_json("expected.json", expected)
    for lock in FOLDER.glob("*.lock"):
        lock.unlink()
