"""Only a commit passes for a commit: in Python, in the commands' lines, and on the socket."""

import asyncio
import dataclasses
import enum
import itertools
import json

import pytest

from tests.sw.node.swarms import decide_all, make_swarm, running, simulated, split
from tmesh import Transaction, fuse
from tmesh.cli import main
from tmesh.consensus.finality.rules import Act
from tmesh.consensus.finality.slot import Slot
from tmesh.fusion import KINDS, Ruling, Value
from tmesh.node.replies import describe_result, parse_certificate
from tmesh.node.result_text import format_label, format_ruling, format_slot

NAME = "pay Zoë"
DECOMPOSED_NAME = "pay Zoe\u0308"
PAY = Transaction(NAME, 0.9)
RIVAL = Transaction("pay Bob", 0.9)


def believe(*beliefs):
    return [Transaction(NAME, belief) for belief in beliefs]


#: The evidence of four agents, by the cause that leaves it undecided.
UNDECIDED = {
    "too few witnesses": [PAY, PAY, None, None],
    "a rival with as many witnesses": [PAY, PAY, RIVAL, RIVAL],
    "a near tie": believe(0.501, 0.501, 0.501, 0.501),
    "no majority on the side of the mean": believe(0.4, 0.4, 0.5, 1),
}


@simulated
async def test_both_checks_accept_only_the_commit_of_their_name(tmp_path, capsys):
    folders = make_swarm(tmp_path)
    cases = {"paid": PAY, "abort": Transaction(NAME, 0.1), "rival": RIVAL, "none": None}
    cases |= {"choice": f"commit {NAME}", "tie": UNDECIDED["a near tie"]}
    file = tmp_path / "coin.cert"
    verify = ["verify", str(file), "--swarm", str(folders[0] / "swarm.json")]
    lines = set()
    async with running(folders) as nodes:
        for resource, evidence in cases.items():
            certificate, *_ = await decide_all(nodes, resource, evidence)
            file.write_bytes(certificate.encoded)
            assert main(verify) == (resource in ("abort", "none", "tie"))
            lines.add(capsys.readouterr().out.splitlines()[0].removeprefix(resource))
            for name in NAME, DECOMPOSED_NAME:
                assert certificate.commits(name) == (resource == "paid")
                assert (main([*verify, "--commits", name]) == 0) == (resource == "paid")
                assert bool(capsys.readouterr().out) == (resource == "paid")
            assert main([*verify, "--commits", "another", "--commits", NAME]) != 0
        paid = await nodes[0].final("paid")
    assert len(lines) == len(cases)

    def sign_as(name, backed):
        value = Value.from_answer(KINDS["transaction"], Ruling(name, "commit"), backed)
        return dataclasses.replace(paid, verdict=value)

    assert sign_as(DECOMPOSED_NAME, backed=True).commits(NAME)
    assert not sign_as(NAME, backed=False).commits(NAME)
    assert not dataclasses.replace(paid, act=Act.ATTEST).commits(NAME)


@pytest.mark.parametrize("spelling", [NAME, DECOMPOSED_NAME])
@simulated
async def test_a_caller_recognises_its_own_name(tmp_path, spelling):
    own = Transaction(spelling, 0.9)
    async with running(make_swarm(tmp_path)) as nodes:
        certificate, *others = await decide_all(nodes, "coin", [own, PAY, PAY, PAY])
        lost, *_ = await decide_all(nodes, "other coin", [own, RIVAL, RIVAL, RIVAL])
        signed = await nodes[0].final("coin")
    through_socket = parse_certificate(describe_result(signed), own)
    for result in certificate, through_socket, fuse([RIVAL, own, PAY, PAY, PAY]):
        assert result.value.name.encode() == spelling.encode()
        assert result.verdict.encoded == fuse([PAY] * 4).verdict.encoded
        for name in spelling, own.name, NAME:
            assert result.value.name == name
            assert (result.value.name != name) is False
    assert describe_result(certificate)["value"]["name"].encode() == spelling.encode()
    assert signed.value.name in {own.name}
    assert {other.value.name.encode() for other in others} == {NAME.encode()}
    assert lost.value.name != own.name


@pytest.mark.parametrize("call", ["believe", "answer"])
@simulated
async def test_a_caller_that_does_not_decide_recognises_its_name_too(tmp_path, call):
    async with running(make_swarm(tmp_path)) as (node, *others):
        getattr(node, call)("coin", Transaction(DECOMPOSED_NAME, 0.9))
        watched = node.watch()  # it starts now, and not at its first read
        await decide_all(others, "coin", PAY)
        final = await node.final("coin")
        for result in await anext(watched), final, parse_certificate(describe_result(final)):
            assert result.value.name.encode() == DECOMPOSED_NAME.encode()


@pytest.mark.parametrize("spelling", [NAME, DECOMPOSED_NAME])
def test_a_member_of_an_enum_names_a_transaction_by_its_text(spelling):
    name = enum.Enum("Names", {"PAY": spelling}, type=str).PAY
    fused = fuse([Transaction(name, 0.9)] * 4)
    assert (fused.commits(name), fused.commits(NAME)) == (True, True)


@simulated
async def test_an_undecided_result_tells_its_cause(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        for cause, evidence in UNDECIDED.items():
            assert fuse(evidence).cause == cause
            certificate, *_ = await decide_all(nodes, cause, evidence)
            assert parse_certificate(describe_result(certificate)).cause == cause
            row = nodes[0].status()["final"][-1]
            assert (row["verdict"], row["cause"]) == ("undecided", cause)
            assert cause in describe_result(certificate.decode(certificate.encoded))["cause"]


@simulated
async def test_neither_half_of_a_split_sees_a_provisional_commit(tmp_path):
    async with running(make_swarm(tmp_path, 6)) as nodes:
        split(0, 1, 2)
        calls = asyncio.create_task(decide_all(nodes, "coin", [PAY] * 3 + [RIVAL] * 3))
        await asyncio.sleep(3)
        for node, evidence in (nodes[0], PAY), (nodes[5], RIVAL):
            provisional = await node.provisional("coin")
            assert provisional.value == Ruling(evidence.name, "undecided")
            assert not provisional.commits(evidence.name)
        split()
        await calls


@pytest.mark.parametrize(("early", "stood"), [(3, True), (2, False)])
@simulated
async def test_a_hidden_provisional_commit_stands_but_a_true_undecided_does_not(
    early, stood, tmp_path
):
    async with running(make_swarm(tmp_path)) as nodes:
        calls = [asyncio.create_task(node.decide("coin", PAY)) for node in nodes[:early]]
        await asyncio.sleep(0.5)
        assert (await nodes[0].provisional("coin")).value == Ruling(NAME, "undecided")
        await asyncio.gather(*calls, *(node.decide("coin", PAY) for node in nodes[early:]))
        certificate = calls[0].result()
    assert certificate.commits(NAME)
    assert certificate.stood is stood


@simulated
async def test_a_result_warns_of_a_lower_commit_even_after_a_restart(tmp_path):
    folders = make_swarm(tmp_path, 1)
    async with running(folders) as (node,):
        await node.decide("coin", Transaction(NAME, 0.1))
        assert (await node.decide("coin", PAY, 1)).warnings == ()
    async with running(folders) as (node,):
        (warning,) = (await node.decide("coin", RIVAL, 10**9)).warnings
        assert warning.startswith("number 1 of this resource has already committed")
        assert (await node.final("coin", 1)).warnings == ()
        assert (await node.decide("other", RIVAL, 2)).warnings == ()


async def send_command(folder, **command):
    reader, writer = await asyncio.open_unix_connection(folder / "control.sock")
    writer.write(json.dumps(command).encode() + b"\n")
    reply = json.loads(await reader.readline())
    writer.close()
    return reply


@simulated
async def test_the_socket_honours_an_argument_or_warns(tmp_path):
    folders = make_swarm(tmp_path, 2)
    payment = {"resource": "coin", "kind": "transaction", "evidence": vars(PAY)}
    choice = {"resource": "pad", "evidence": "east"}
    async with running(folders) as nodes:
        assert await send_command(folders[0], believe={**payment, "number": 1, "id": 7}) == {}
        assert (await nodes[1].decide("coin", None, 1)).commits(NAME)
        ignored = {
            "number": {"believe": {**choice, "number": 1}},
            "timeout": {"decide": {**choice, "timeout": 1}},
            "one_sided": {"answer": {**choice, "one_sided": True}},
            "numbers": {"forget": {"resource": "pad", "numbers": [1, 2]}},
            "time": {"track": {"resource": "pad", "hertz": 1, "time": 2}},
            "max_age": {"believe": choice, "max_age": 3},
            "release": {"forget": {"resource": "pad", "release": "0.10"}},
            "num": {"final": {"resource": "pad", "num": 1}},
            "decide": {"decide": choice, "status": {}},
        }
        for key, command in ignored.items():
            (warning,) = (await send_command(folders[0], **command))["warnings"]
            assert warning.startswith(f"`{key}`")


@pytest.mark.parametrize(
    "text",
    [
        "east",
        "pad 3",
        "commit",
        "committee room",
        "10.0.0.1",
        "12:30",
        "Brücke",
        "👩‍🚀",
        "it's",
        "Привет мир",
    ],
)
def test_ordinary_text_stays_bare(text):
    assert format_label(text) == format_slot(Slot(text)) == text
    assert format_ruling(text, "abort") == f"abort {text}"


@pytest.mark.parametrize(
    "label",
    [
        *("\u0441ommit x", "\uff43ommit x", "commit\u00a0x", " commit x", "COMMIT x"),
        *("\u0421\u041e\u041c\u041c\u0406\u0422 x", "\u0441\u03bf\u043c\u043c\u0456\u03c4 x"),
        *("inconclusive", "1.0 2.0"),
    ],
)
def test_a_label_that_resembles_another_result_is_quoted(label):
    assert format_label(label).startswith('"')


@pytest.mark.parametrize("blank", ["\u180b", "\u17b5", "\u200b", "\u0338"])
def test_a_character_without_a_width_hides_no_verdict(blank):
    assert format_label(f"commit{blank} pay").startswith('"')
    assert format_slot(Slot(f"coin:{blank} commit pay")).startswith('"')


def test_an_invisible_space_shows_after_any_script():
    assert format_label("5€\u200b") == r"5€\u200b"


def test_no_two_results_share_a_line():
    pieces = ["a", ": ", " #1", "commit a", '"', "\\", "n", "\n", "\u200b"]
    texts = {*pieces, *map("".join, itertools.product(pieces, repeat=2))}
    slots = [format_slot(Slot(text, number)) for text in texts for number in (0, 1)]
    results = [*map(format_label, texts), *(format_ruling(text, "commit") for text in texts)]
    lines = [*results, *(f"{slot}: {result}" for slot in slots for result in results)]
    assert len(set(lines)) == len(lines)
    assert all(map(str.isprintable, lines))
