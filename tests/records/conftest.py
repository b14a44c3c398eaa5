"""The fixtures of the tests of released records."""

import pytest

from tests.records.checks.nodes import move_to_free_ports
from tests.records.checks.records import enter_release


@pytest.fixture
def copy(record, tmp_path, monkeypatch):
    """Work in a private copy of the files of the test's `record`."""
    enter_release(record.name, tmp_path, monkeypatch)


@pytest.fixture
def folders(copy):
    """Return the folders of that copy's testnet, whose nodes have moved to free ports."""
    return move_to_free_ports()
