"""An owner's history has a row for each payment, and a cursor continues it."""

import pytest

from tmesh.payments.account import Cursor
from tmesh.support.errors import InvalidInput

from .bench import ALICE, BOB, ISSUER, Bench, credit


def test_a_history_has_the_payer_and_the_payee_of_each_amount_but_no_change():
    bench = Bench(me=ALICE)
    coins = bench.issue_coins(credit(100))
    bench.commit(bench.sign(coins, [credit(30, BOB), credit(70)]))
    income, expense = bench.store.list_history(Cursor(), 10)
    assert income[:6] == ("in", 100, "credit", ISSUER, ISSUER, ALICE)
    assert expense[:6] == ("out", 30, "credit", ISSUER, ALICE, BOB)
    assert bench.store.list_history(Cursor.parse(income.cursor), 10) == [expense]


def test_a_cursor_is_a_count_of_rows_and_eight_bytes():
    assert Cursor.parse("12-0001020304050607") == (12, bytes(range(8)))
    with pytest.raises(InvalidInput, match="no row's cursor"):
        Cursor.parse("12-00010203040506")
