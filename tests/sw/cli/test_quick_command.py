"""The ledger's commands convert their arguments exactly as Typer would."""

import pytest
import typer
from typer.main import get_command

from tmesh.cli import ledger
from tmesh.cli.main import UsageError
from tmesh.cli.quick_command import QuickCommand

AMOUNTS = ["7", "007", "0", "30.0", "1.5", "1_000", "+3", " 3", "٣", "x", "", "9" * 19, "9" * 30]
TIMEOUTS = ["5", "0.25", "0", "99999999.9", "1e3", "2000000000", "nan", "soon", ".5"]

CALLS = [
    *(["pay", "node", amount, "credit", "--to", "1"] for amount in AMOUNTS),
    *(["issue", "node", "1", "credit", "--timeout", timeout] for timeout in TIMEOUTS),
    ["pay", ".", "1", "ä", "--to", "", "--memo", " m ", "--id", "7", "--receipt", "a/b", "--json"],
    ["pay", "node", "1", "credit"],
    ["pay", "node", "--to", "1"],
    ["balance"],
    ["balance", "a b", "--owner", ""],
]


def parse(cls, name, *words):
    """Return each converted argument with its type, or the message that refuses them."""
    app = typer.Typer(add_completion=False)
    app.command(cls=cls)(getattr(ledger, name))
    try:
        context = get_command(app).make_context(name, list(words))
    except UsageError as error:
        return error.format_message()
    # With Click, Typer turns text into a path only as it calls the function.
    paths = {key: str(context.params.pop(key, None)) for key in ("folder", "receipt")}
    return paths, {key: (type(value), repr(value)) for key, value in context.params.items()}


@pytest.mark.parametrize("words", CALLS, ids=" ".join)
def test_a_quick_command_converts_and_refuses_like_typer(words):
    assert parse(QuickCommand, *words) == parse(None, *words)
