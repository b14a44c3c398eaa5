"""The status 0 means that a script may act, and `--json` has an object for each end."""

import contextlib
import dataclasses
import json
import shutil

import pytest

from tests.sw.node.swarms import decide_all, make_swarm, running, simulated
from tmesh import Direction, Transaction
from tmesh.cli import main
from tmesh.cli.demands import explain_loss
from tmesh.cli.node_text import read_certificate

pytestmark = pytest.mark.slow

SEVEN, EIGHT = Transaction("drone 7", 0.9), Transaction("drone 8", 0.9)
APART = [Direction(v) for v in ([1, 0, 0], [0, 1, 0], [0, 0, 1], [-1, -1, -1])]

#: By file: the resource, each agent's evidence, and the number.
DECISIONS = {
    "choice": ("way", "east", 0),
    "commit": ("caf\u00e9 pad", SEVEN, 0),
    "retry": ("caf\u00e9 pad", EIGHT, 1),
    "abort": ("gate", Transaction("drone 7", 0.1), 0),
    "undecided": ("lift", Transaction("drone 7", 0.5), 0),
    "unbacked": ("door", ["open", "shut", None, None], 0),
    "no-value": ("north", APART, 0),
}


async def certify_tick(nodes, resource, stating):
    """Return a tick of all `nodes`, of which only the `stating` ones have evidence."""
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(node.stream(resource, 5, max_age=60)) for node in nodes]
        for stream in streams[: len(stating)]:
            stream.update("east")
        async for tick in streams[0]:
            if (certificate := await tick.certificate()) and certificate.value:
                return certificate


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    place = tmp_path_factory.mktemp("statuses")

    @simulated
    async def decide():
        folders = make_swarm(place)
        async with running(folders) as nodes:
            for name, decision in DECISIONS.items():
                (place / name).write_bytes((await decide_all(nodes, *decision))[0].encoded)
            for name, stating in ("tick", nodes), ("lonely tick", nodes[:1]):
                (place / name).write_bytes((await certify_tick(nodes, name, stating)).encoded)
        shutil.copy(folders[0] / "swarm.json", place)

    decide()
    return place


@pytest.fixture(autouse=True)
def enter_place(place, monkeypatch):
    monkeypatch.chdir(place)


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (["choice"], None),
        (["choice", "--resource=way", "--number=0"], None),
        (["commit", "--commits=drone 7", "--resource=cafe\u0301 pad"], None),
        (["retry", "--commits=drone 8", "--number=1"], None),
        (["retry", "--commits=drone 8"], "its number is 1, and not 0"),
        (["retry", "--resource=cafe\u0301 pad"], "its number is 1, and not 0"),
        (["retry", "--number=1"], None),
        (["commit", "--number=1"], "its number is 0, and not 1"),
        (["commit", "--commits=drone 7", "--resource=gate"], "its resource is"),
        (["commit", "--commits=drone 8"], "its transaction is"),
        (["choice", "--commits=east"], "no transaction"),
        (["abort"], "was aborted"),
        (["undecided"], "is undecided"),
        (["unbacked"], "not backed"),
        (["no-value"], ""),
    ],
)
def test_verify_succeeds_only_if_a_script_may_act(words, reason, capsys):
    status = 0 if reason is None else 1
    assert main(["verify", *words]) == status
    assert ("members signed it" in capsys.readouterr().out) == (not status or len(words) == 1)
    assert main(["verify", *words, "--json"]) == status
    fields = json.loads(capsys.readouterr().out)
    assert fields["resource"] == DECISIONS[words[0]][0]
    assert "error" not in fields if reason is None else reason in fields["error"]


def test_each_tick_must_be_backed_and_a_recording_is_still_printed_whole(place, capsys):
    assert main(["verify", "tick"]) == 0
    assert main(["verify", "lonely tick"]) == 1
    backed, lonely = ((place / name).read_bytes().hex() + "\n" for name in ("tick", "lonely tick"))
    for lines, status in ([backed], 0), ([lonely, backed], 1):
        (place / "recording").write_text("".join(lines))
        capsys.readouterr()
        assert main(["verify", "recording"]) == status
        assert capsys.readouterr().out.count("\n") == len(lines)


@pytest.mark.parametrize(
    ("name", "stated", "may_act"),
    [
        ("commit", SEVEN, True),
        ("commit", None, True),
        ("choice", "west", True),
        ("commit", EIGHT, False),
        ("commit", "east", False),
        ("choice", SEVEN, False),
        ("abort", None, False),
        ("unbacked", "open", False),
    ],
)
def test_a_caller_may_act_unless_it_has_lost(place, name, stated, may_act):
    assert (explain_loss(read_certificate(place / name), stated) is None) == may_act


def test_a_caller_must_not_act_on_a_second_commit_that_its_node_knows_of(place):
    retry = read_certificate(place / "retry")
    warning = "number 0 of this resource has already committed a transaction"
    assert explain_loss(retry, EIGHT) is None
    assert explain_loss(dataclasses.replace(retry, warnings=(warning,)), EIGHT) == warning


@pytest.mark.parametrize(
    "words",
    [
        "verify missing",
        "verify swarm.json",
        "verify choice --no-such-option",
        "glue missing",
        "node decide missing way east",
        "node watch missing",
        "ledger pay missing 1 credit --to 1",
        "ledger balance missing",
        "ledger merge missing",
    ],
)
def test_bad_input_is_json_too(words, capsys):
    assert main([*words.split(), "--json"]) == 2
    output = capsys.readouterr()
    assert output.err == f"tmesh: {json.loads(output.out)['error']}\n"
