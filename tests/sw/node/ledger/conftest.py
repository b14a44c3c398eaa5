"""The fixtures for tests of the ledger on nodes."""

import pytest

from tmesh.cli import main
from tmesh.node.storage import records


@pytest.fixture
def short_journals(monkeypatch):
    """As under load, a journal drops each block and call once the ledger's file has it."""
    monkeypatch.setattr(records, "WASTE", 0)


@pytest.fixture
def shell(tmp_path, monkeypatch, capsys):
    """Run a command, check its exit status, and return its output and its errors."""
    monkeypatch.chdir(tmp_path)

    def run(words, *more, status=0):
        assert main([*words.split(), *more]) == status, capsys.readouterr().err
        return capsys.readouterr()

    return run
