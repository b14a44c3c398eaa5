"""Each reader calls a file of an unknown version that, and leaves it as it is."""

import contextlib
import sqlite3
from pathlib import Path

import cbor2
import pytest

from tmesh.cli import main
from tmesh.consensus.finality import Certificate
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import SlotCertificate
from tmesh.node.handover.seal import Seal
from tmesh.node.storage.archive import Archive
from tmesh.node.storage.journal import Journal
from tmesh.support.errors import InvalidInput, UnknownVersion


@pytest.fixture(autouse=True)
def _work_in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("version", [1, 4, 17])
def test_a_journal_of_an_unknown_version_is_called_that_and_stays(version):
    path = Path("later.journal")
    path.write_bytes(data := b"tmesh journal %d\nanything" % version)
    with pytest.raises(
        UnknownVersion, match=f"later.journal: journal of unknown version {version}"
    ):
        Journal(path)
    assert path.read_bytes() == data


@pytest.mark.parametrize(
    ("name", "decode"),
    [
        ("certificate", Certificate.decode),
        ("value certificate", Certificate.decode),
        ("slot certificate", SlotCertificate.decode),
        ("genesis", Genesis.decode),
        ("genesis of sections", Genesis.decode),
        ("seal", lambda body: Seal.decode(bytes(64) + body, None)),
    ],
)
def test_signed_data_of_an_unknown_version_is_called_that(name, decode):
    with pytest.raises(InvalidInput, match=f"{name} of unknown version 90: use the T-MESH that"):
        decode(cbor2.dumps([f"tmesh {name} 90", "other fields"]))


def test_an_archive_and_its_rows_of_unknown_versions_are_called_that(caplog):
    path = Path("node.certificates")
    Archive(path).close()
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as database:
        row = bytes(32), cbor2.dumps(["tmesh certificate 90"])
        database.execute("INSERT INTO certificates VALUES (?, ?)", row)
        Archive(path).close()
        assert "certificate of unknown version 90" in caplog.text
        assert "damaged" not in caplog.text
        database.execute("PRAGMA user_version = 2")
    with pytest.raises(UnknownVersion, match="archive of unknown version 2"):
        Archive(path)


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("verify later.cert", "certificate of unknown version 9"),
        ("verify later.cert --keys simulated:4:5", "certificate of unknown version 9"),
        ("verify later.event --keys simulated:4:5", "event of unknown version 9: use the T-MESH"),
        (
            "verify later.journal --keys simulated:4:5",
            "later.journal: journal of unknown version 9",
        ),
        ("journal show later.journal", "later.journal: journal of unknown version 9"),
    ],
)
def test_the_commands_name_an_unknown_version(arguments, reason, capsys):
    Path("later.cert").write_bytes(cbor2.dumps(["tmesh certificate 9"]))
    Path("later.event").write_bytes(cbor2.dumps([cbor2.dumps(["tmesh event 9"]), bytes(64), []]))
    Path("later.journal").write_bytes(b"tmesh journal 9\n")
    assert main(arguments.split()) == 2
    assert reason in capsys.readouterr().err
