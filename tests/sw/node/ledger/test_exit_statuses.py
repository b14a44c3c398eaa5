"""A commit exits with 0, whatever fails afterwards, since a script would else pay again."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.sw.node.ledger.books import make_swarm
from tests.sw.node.ledger.test_calls import BOB
from tests.sw.node.ledger.test_commands import run_beside
from tests.waiting import PATIENCE
from tmesh import Client, InvalidInput
from tmesh.payments import Output, Transfer

PAYEE = BOB.public.hex()

#: Runs a command, and presses Ctrl-C while it prints the commit, and again while it exits.
INTERRUPT = """
import atexit, os, signal, sys
from tmesh.cli import ledger_lines, main

def interrupt(*_):
    os.kill(os.getpid(), signal.SIGINT)

signal.signal(signal.SIGINT, signal.default_int_handler)
atexit.register(interrupt)
ledger_lines.print_verdict = interrupt
sys.exit(main())
"""


def write_issues(ledger, *amounts):
    issues = [Transfer([], [Output(ledger.key, "gold", amount, BOB.public)]) for amount in amounts]
    Path("issues.json").write_text(json.dumps([{"body": each.encode().hex()} for each in issues]))


def count_paid(ledger):
    return sum(holding.amount for holding in ledger.balance(PAYEE))


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="it needs a full device")
def test_a_commit_exits_with_0_whatever_happens_to_its_process(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (folder,) = make_swarm(Path(), 1, ledger=2)
    ledger, pay = Client(folder, PATIENCE).ledger, f"pay {folder} 1 crédit --to {PAYEE}"

    def run(words, start=("-m", "tmesh"), **options):
        command = [sys.executable, *start, "ledger", *words.split()]
        return subprocess.run(command, timeout=PATIENCE, check=False, **options).returncode

    def call_node():
        ledger.issue(100, "crédit")
        write_issues(ledger, 10, 20)
        reader, writer = os.pipe()
        os.close(reader)
        with Path("/dev/full").open("w") as full, os.fdopen(writer, "w") as closed:
            assert run(f"{pay} --id a --receipt a.receipt", stdout=full, stderr=full) == 0
            assert run(f"lookup {folder} a", stdout=full) == 0
            assert run(f"pay-many {folder} crédit {PAYEE}=1 --json", stdout=closed) == 0
            assert run(f"submit {folder} issues.json", stdout=closed, stderr=closed) == 0
            assert run(f"{pay} --id a --memo other", stdout=closed, stderr=closed) == 1
            assert run(f"balance {folder}", stdout=closed) == 128 + signal.SIGPIPE
        assert run(pay, env=os.environ | {"PYTHONIOENCODING": "ascii"}) == 0
        assert run(f"{pay} --receipt b.receipt", ("-c", INTERRUPT)) == 0
        assert count_paid(ledger) == 34

    run_beside([folder], call_node)
    assert all(Path(f"{name}.receipt").stat().st_size for name in "ab")


@pytest.mark.parametrize(
    ("step", "error", "is_printed"),
    [
        ("tmesh.support.files.replacing", OSError("no space"), True),
        ("tmesh.cli.ledger_lines.KeyLabels.of_folder", InvalidInput("no swarm file"), True),
        ("tmesh.cli.ledger_lines.print_verdict", UnicodeError("no such letter"), False),
    ],
)
def test_a_failure_after_the_commit_is_a_warning(shell, monkeypatch, step, error, is_printed):
    (folder,) = make_swarm(Path(), 1, ledger=2)
    ledger = Client(folder, PATIENCE).ledger

    def fail(*_):
        raise error

    def call_node():
        write_issues(ledger, 10)
        with monkeypatch.context() as patches:
            patches.setattr(step, fail)
            for words in f"issue {folder} 1 gold --to {PAYEE}", f"submit {folder} issues.json":
                out, err = shell(f"ledger {words} --receipt r")
                assert (out.startswith("commit "), str(error) in err) == (is_printed, True)
        assert count_paid(ledger) == 11

    run_beside([folder], call_node)


@pytest.mark.parametrize("amount", ["-5", "-50", "-0.5", "-.5"])
@pytest.mark.parametrize("command", ["pay", "issue"])
def test_a_negative_amount_is_named_as_an_amount(shell, command, amount):
    line = shell(f"ledger {command} robot {amount} credit --to 0", status=2).err
    assert f"amount must be a positive whole number, not '{amount}'" in line
    assert "--credit" in shell(f"ledger {command} robot 5 --credit --to 0", status=2).err
