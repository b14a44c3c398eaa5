"""`tmesh verify` and `Receipt.pays` tell a false receipt from a genuine one that does not fit."""

import dataclasses
import json
import shutil

import pytest

from tests.sw.node.ledger.books import make_swarm, running
from tests.sw.node.swarms import simulated
from tests.sw.payments.bench import ALICE, BOB, ISSUER, Bench, credit
from tmesh import InvalidInput
from tmesh.cli import main
from tmesh.node.members import Swarm
from tmesh.payments import Output

COMPOSED = "caf\u00e9"
DECOMPOSED = "cafe\u0301"

#: A demand that the receipt meets. A later option overrides its part.
WHOLE = f"--to 1 --amount 30 --asset credit --issuer 0 --memo {COMPOSED}"


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    """Make a folder with the receipt of 30 credit from agent 0 to agent 1, and 70 of change."""
    place = tmp_path_factory.mktemp("demands")

    @simulated
    async def pay():
        folders = make_swarm(place, 3, ledger=2)
        async with running(folders) as nodes:
            await nodes[0].ledger.issue(100, "credit")
            receipt = await nodes[0].ledger.pay(30, "credit", 1, memo=COMPOSED)
        shutil.copy(folders[0] / "swarm.json", place)
        (place / "paid").write_bytes(receipt.encoded)
        (place / "false").write_bytes(dataclasses.replace(receipt, epoch=9).encoded)

    pay()
    return place


@pytest.fixture
def verify(place, monkeypatch, capsys):
    monkeypatch.chdir(place)

    def run(words, status):
        assert main(["verify", *words.split()]) == status
        output = capsys.readouterr()
        if status:
            assert output.out == "" or "--json" in words
            assert output.err.count("\n") == 1
        return output

    return run


def test_a_receipt_in_hexadecimal_is_read_in_utf_8_alone(place, verify):
    digits = f"{(place / 'paid').read_bytes().hex()}\r\n"
    for encoding in ("utf-8", "utf-8-sig"):
        (place / "digits").write_bytes(digits.upper().encode(encoding))
        assert verify("digits", 0) == verify("paid", 0)
    for encoding in ("utf-16", "utf-16-le"):
        (place / "digits").write_bytes(digits.encode(encoding))
        assert "not UTF-8; save the file in UTF-8" in verify("digits", 2).err


def test_a_receipt_meets_demands_by_number_address_or_key(verify):
    payer, payee, _ = Swarm.load("swarm.json").members
    for to, issuer in [(1, 0), (payee.address, payer.address), (payee.key.upper(), payer.key)]:
        demands = f"--to {to} --issuer {issuer} --amount 30.0 --asset credit --memo {DECOMPOSED}"
        output = verify(f"paid {demands}", 0)
        assert output.out.startswith("commit ")
        assert output.err == ""


@pytest.mark.parametrize(
    ("demands", "missed"),
    [
        ("--to 2", "--to"),
        ("--amount 70", "--amount"),
        ("--asset gold", "--asset"),
        ("--issuer 2 --memo=", "--issuer and --memo"),
    ],
)
def test_a_genuine_receipt_that_does_not_fit_has_status_1(verify, demands, missed):
    error = verify(f"paid {WHOLE} {demands}", 1).err
    fields = json.loads(verify(f"paid {WHOLE} {demands} --json", 1).out)
    assert [f"--{name}" for name in fields["missed"]] == missed.split(" and ")
    assert f"it is genuine, but does not fit {missed}: " in error
    assert "30 credit of agent 0 to agent 1" in error


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("false --to 1", "it is false"),
        ("false --to 2", "it is false"),
        ("paid --to 3", "--to: no member"),
        ("paid --issuer=", "--issuer: no member"),
        ("paid --amount 30.000", "thousands"),
        ("paid --amount -30", "positive whole number"),
        ("swarm.json --memo=", "no receipt"),
        ("paid --to 1 --keys simulated:3:0", "each demand needs the swarm file"),
        ("paid --to 1 --commits x", "--amount is for a receipt"),
    ],
)
def test_a_false_receipt_and_a_bad_demand_have_status_2(verify, words, reason):
    assert reason in verify(f"{WHOLE} {words}", 2).err


@pytest.mark.parametrize(
    ("demands", "missing"),
    [
        ("--to 1 --amount 30 --asset credit --issuer 0", "--memo"),
        ("--to 1 --amount 30 --asset credit --memo=", "--issuer"),
        ("--amount 70 --asset credit --issuer 0 --memo=", "--to"),
        ("--to 1", "--asset --issuer --amount --memo"),
        ("--memo=", "--to --asset --issuer --amount"),
    ],
)
def test_a_demand_must_be_whole(verify, demands, missing):
    assert verify(f"paid {demands}", 2).err.endswith(f"add {missing}\n")


def test_the_demands_hold_for_one_owner_and_one_asset_together():
    outputs = [credit(10, BOB), credit(20, BOB), credit(5, ALICE)]
    outputs += [Output(ALICE, "credit", 7, BOB), Output(ISSUER, DECOMPOSED, 2, ALICE)]
    bench = Bench()
    receipt = bench.judge(bench.sign([], outputs, [ISSUER, ALICE]))[0].receipt
    whole = {"to": BOB, "amount": 30, "asset": "credit", "issuer": ISSUER, "memo": ""}
    assert receipt.pays(**whole)
    assert receipt.pays(to=ALICE, amount=2, asset=COMPOSED, issuer=ISSUER, memo="")
    assert not any(receipt.pays(**whole | {"amount": amount}) for amount in (5, 7, 10, 35, 37))
    assert not receipt.pays(**whole | {"asset": COMPOSED, "amount": 2})
    bad = [{"to": 1}, {"issuer": b"short"}, {"amount": "30"}, {"amount": True}, {"memo": 7}]
    for change in [*bad, *({name: None} for name in whole)]:
        with pytest.raises(InvalidInput, match=next(iter(change))):
            receipt.pays(**whole | change)
