"""A line for the ledger gets a warning for each argument that the node ignores."""

import json

import pytest

from tests.sw.node.ledger.books import make_swarm
from tests.sw.node.ledger.test_commands import ask, run_beside
from tmesh import InvalidInput
from tmesh.node.control_arguments import LEDGER_CALLS, warn_of_unused

PAY = {"pay": {"amount": 30, "asset": "credit", "to": 1}}


def list_warnings(line):
    return warn_of_unused(json.loads(line), line.encode())


def test_each_call_and_argument_beside_the_ledger_gets_a_warning():
    arguments = {key for record in LEDGER_CALLS.values() for key in record._fields}
    for key in (*LEDGER_CALLS, *arguments, "ID"):
        (warning,) = list_warnings(json.dumps({"ledger": PAY, key: {}}))
        assert "`ledger`" in warning


@pytest.mark.parametrize(
    "line",
    [
        {"status": {}, "id": 7, "memo": "mine", "ledger": "accounts"},
        {"status": {}, "ledger": {"page": 3}},
        {"ledger": PAY, "jsonrpc": "2.0", "trace": {"id": 1}},
    ],
)
def test_a_clients_extra_data_gets_none(line):
    assert list_warnings(json.dumps(line)) == []


@pytest.mark.parametrize(
    ("line", "key"),
    [
        ('{"ledger": {"pay": {"amount": 1, "amount": 100}}}', "amount"),
        ('{"ledger": {"pay": {"id": "a"}, "pay": {"id": "b"}}}', "pay"),
        ('{"ledger": {"pay": {}}, "ledger": {"balance": {}}}', "ledger"),
    ],
)
def test_a_repeated_key_gets_a_warning(line, key):
    assert list_warnings(line) == [
        f"`{key}` is given more than once, and only its last value counts"
    ]


def test_a_commit_and_a_refusal_both_carry_the_warning(tmp_path):
    folders = make_swarm(tmp_path, 2, ledger=2)
    calls = PAY, {"issue": {"amount": 1, "asset": "gold"}}
    refusal, commit = run_beside(
        folders, lambda: [ask(folders[0], {"ledger": call, "id": "rent 7"}) for call in calls]
    )
    assert (refusal["cause"], commit["verdict"]) == ("no-funds", "commit")
    for reply in (refusal, commit):
        assert "`id` has no effect outside the braces of `ledger`" in reply["warnings"]


def test_a_repeated_payee_is_refused():
    with pytest.raises(InvalidInput, match="'2' is given more than once"):
        list_warnings('{"ledger": {"pay_many": {"payees": {"2": 30, "2": 5}}}}')
