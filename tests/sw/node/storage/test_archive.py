"""Certificates on disk, and their way to a node that missed them."""

import contextlib
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

import tmesh
from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.node.catch_up import CatchUp
from tmesh.node.storage.archive import Archive
from tmesh.support.errors import FileError, InvalidInput

VERDICTS = [tmesh.fuse([label]).verdict for label in ("no", "yes")]


def certificate(number: int) -> Certificate:
    slot, verdict = Slot("pad", number), VERDICTS[number % 2]
    return ValueCertificate(slot=slot, deciders=(0b1111, 1), verdict=verdict, signers=0b111)


def test_certificates_are_there_again_in_order(tmp_path: Path) -> None:
    some = [certificate(number) for number in range(30)]
    with contextlib.closing(Archive(tmp_path / "one")) as archive:
        for one in some[:20]:
            archive.add(one)
        assert archive.write() == [one.slot.id for one in some[:20]]
        assert archive.write() == []
        for one in some[10:]:
            archive.add(one)
        assert archive.last(2) == some[-2:]
    with contextlib.closing(Archive(tmp_path / "one")) as archive:
        assert list(archive.values()) == some
        assert archive.get(bytes(32)) is None


def test_a_file_of_something_else_is_an_error_in_one_line(tmp_path: Path) -> None:
    path = tmp_path / "one"
    path.write_text("no database, but long enough to look like one" * 100)
    with pytest.raises(FileError, match="one: file is not a database"):
        Archive(path)


@pytest.mark.parametrize("missing", [0, 1, 3, 700])
def test_a_node_gets_all_that_it_lacks(tmp_path: Path, missing: int) -> None:
    """More than one message holds, too."""
    some = [certificate(number) for number in range(missing + 20)]
    with contextlib.ExitStack() as stack:
        sides = []
        for name, known in (("a", some), ("b", some[:20])):
            archive = stack.enter_context(contextlib.closing(Archive(tmp_path / name)))
            for one in known:
                archive.add(one)
            archive.write()
            sides.append((archive, CatchUp(archive, archive.add)))
        mail, sent = [(0, sides[1][1].open())], 0
        while mail:
            to, message = mail.pop(0)
            sent += 1
            mail += [(1 - to, answer) for answer in sides[to][1].receive(message) if answer]
        assert set(sides[1][0]) == set(sides[0][0])
        assert sent < 12 + missing / 20


@given(st.binary(max_size=64))
def test_bad_messages_break_no_node(tmp_path_factory: pytest.TempPathFactory, data: bytes) -> None:
    with contextlib.closing(Archive(tmp_path_factory.mktemp("archive") / "one")) as archive:
        side = CatchUp(archive, archive.add)
        for head in (b"", b"\x83\x01\x04", b"\x83\x01\x05", b"\x83\x01\x06"):
            with contextlib.suppress(InvalidInput):
                list(side.receive(head + data))
        assert not archive
