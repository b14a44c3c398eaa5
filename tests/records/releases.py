"""The records of the releases, and the marks that run a test on them.

`V9` is the record of 0.9.0. The README in each folder of tests/released describes its record.
"""

import functools
import json

import pytest

from tests.records.checks.records import RELEASED


class Record:
    """The folder with a release's data. Indexing gives an entry of its `expected.json`."""

    def __init__(self, name):
        self.name = name
        self.folder = RELEASED / name
        self.read = functools.cache(self._parse)
        self.expected = self.read("expected")

    def __getitem__(self, key):
        return self.expected[key]

    def __repr__(self):
        return self.name

    def _parse(self, stem):
        return json.loads((self.folder / f"{stem}.json").read_bytes())


V1 = Record("28025b9")  # the retired protocol *rounds*
V2 = Record("c4705b8")  # *sections*
V3 = Record("b462a5ac")  # maps and streams
V4 = Record("13e1bd15")  # trails
V5 = Record("a4464efa")  # tracking and anchors
V6 = Record("88a200c2")  # protection levels
V7 = Record("ba513708")  # the tensor engine
V8 = Record("6b80fc9b")  # `find_frames`
V9 = Record("0dec8ff3")  # overlapping teams
V10 = Record("3da3ad1d")  # the present method of frames
V11 = Record("9ef5dfa6")  # transactions
V12 = Record("87078b20")  # the ledger
V13 = Record("c0e38198")  # version 2 of the ledger, and backups
V14 = Record("e0526e03")  # journals with counts and calls
MOVED = Record("c0e38198-moved")  # a swarm that left *rounds* by a vote, while one member was off

#: These records have maps or trails, which only the robots' extra reads.
_WITH_POSES = V3, V4, V5, V6, V7, V8


def _mark_case(record, *values):
    marks = [pytest.mark.robots] if record in _WITH_POSES else []
    return pytest.param(record, *values, marks=marks, id="-".join(map(str, (record, *values))))


def inside(*records):
    """Run a test once for each record, in a private copy of its files."""
    cases = pytest.mark.parametrize("record", [*map(_mark_case, records)])
    return lambda test: cases(pytest.mark.usefixtures("copy")(test))


def each(argument, cases):
    """Run a test for each case of each record. `cases` maps records to values of `argument`."""
    pairs = [_mark_case(record, case) for record in cases for case in cases[record]]
    return pytest.mark.parametrize(("record", argument), pairs)
