"""The readers of the first release's files: damage gives a result or `InvalidInput`, no crash."""

import contextlib
import os
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tmesh.node.storage import Journal
from tmesh.node.storage.journal import stored
from tmesh.node.storage.journal_reader import describe_journal
from tmesh.node.storage.library_files import read_keys, verify_file
from tmesh.support.errors import InvalidInput

#: Inputs of each format; `make fuzz` sets it.
RUNS = int(os.environ.get("TMESH_FUZZ", "30"))
RECORD = Path(__file__).parents[1] / "compat" / "e2e02b9"
KEYS = read_keys("simulated:4:5")


@st.composite
def damage(draw, data):
    start = draw(st.integers(0, len(data)))
    return data[:start] + draw(st.binary(max_size=3)) + data[start + draw(st.integers(0, 3)) :]


def read_in_every_way(path):
    for read in lambda path: list(describe_journal(path)), lambda path: verify_file(path, KEYS):
        with contextlib.suppress(InvalidInput):
            read(path)


@pytest.mark.parametrize("name", ["dock.cert", "meeting.event", "run.json"])
@settings(max_examples=RUNS)
@given(data=st.data())
def test_a_damaged_file_is_read_or_refused(name, tmp_path_factory, data):
    path = tmp_path_factory.getbasetemp() / name
    path.write_bytes(data.draw(damage((RECORD / name).read_bytes())))
    read_in_every_way(path)


@pytest.mark.parametrize("name", ["ledger.journal", "dock-0.journal"])
@settings(max_examples=RUNS)
@given(data=st.data())
def test_a_journal_with_a_false_record_is_read_or_refused(name, tmp_path_factory, data):
    records = stored(RECORD / name)
    place = data.draw(st.integers(0, len(records) - 1))
    records[place] = data.draw(damage(records[place]).filter(bool))
    with Journal(tmp_path_factory.getbasetemp() / name) as journal:
        journal.rewrite(records)
    read_in_every_way(journal.path)
