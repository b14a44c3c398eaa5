"""The fixture for tests of the ledger's commands."""

import pytest

from tmesh.cli import main


@pytest.fixture
def shell(tmp_path, monkeypatch, capsys):
    """Run a command, check its exit status, and return its output and its errors."""
    monkeypatch.chdir(tmp_path)

    def run(words, *more, status=0):
        assert main([*words.split(), *more]) == status, capsys.readouterr().err
        return capsys.readouterr()

    return run
