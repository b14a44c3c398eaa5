"""Recordings keep whole lines within their bound, and never overwrite another file."""

import dataclasses
import os

import pytest

from tmesh.node.streams.recording import Recorder, holds_ticks, read_certificates
from tmesh.support.errors import FileError, InvalidCertificate, InvalidInput

from .examples import make_certificate

LINE = make_certificate(100).encoded.hex().encode() + b"\n"


def read_numbers(path):
    with path.open("rb") as file:
        return [certificate.number for certificate in read_certificates(file)]


@pytest.mark.parametrize("spare", [0, 1, 2 * len(LINE) - 1])
def test_a_file_fills_exactly_half_of_the_bound_before_it_becomes_the_older_part(tmp_path, spare):
    recorder = Recorder(path := tmp_path / "ticks", 2 * 12 * len(LINE) + spare)
    for number in range(100, 127):
        recorder.add(make_certificate(number))
    assert read_numbers(tmp_path / "ticks.1") == list(range(112, 124))
    assert read_numbers(path) == [124, 125, 126]


def test_a_recording_without_a_bound_is_never_cut(tmp_path):
    with (path := tmp_path / "ticks").open("wb") as file:
        file.write(LINE)
        file.seek(1 << 27)
        file.write(b"\n")
    Recorder(path).add(make_certificate(100))
    assert list(tmp_path.iterdir()) == [path]
    assert path.stat().st_size == (1 << 27) + 1 + len(LINE)


def test_a_bound_must_hold_two_certificates(tmp_path):
    with pytest.raises(InvalidInput, match="record_bytes"):
        Recorder(tmp_path / "ticks", 9999)
    long = dataclasses.replace(make_certificate(), signers=2**50 - 1, signatures=bytes(3200))
    needed = 2 * (2 * len(long.encoded) + 1)
    with pytest.raises(InvalidInput, match=f"needs {needed:,}$"):
        Recorder(tmp_path / "ticks", needed - 1).add(long)
    Recorder(tmp_path / "ticks", needed).add(long)
    assert read_numbers(tmp_path / "ticks") == [17]


@pytest.mark.parametrize("whole", [0, 1, 40])
@pytest.mark.parametrize("torn", [0, 1, 8191, 8192, 20_000])
def test_a_torn_last_line_of_any_length_is_cut_off(tmp_path, whole, torn):
    (path := tmp_path / "ticks").write_bytes(whole * LINE + (LINE[:-1] * 50)[:torn])
    Recorder(path).add(make_certificate(101))
    assert read_numbers(path) == whole * [100] + [101]


@pytest.mark.parametrize("name", ["ticks", "ticks.1"])
@pytest.mark.parametrize("content", [b"notes\n", LINE[:52] + b"ff\n"], ids=["text", "another tag"])
def test_no_other_file_is_overwritten(tmp_path, name, content):
    (tmp_path / name).write_bytes(content)
    with pytest.raises(InvalidInput, match=f"{name} exists, and is no recording"):
        Recorder(tmp_path / "ticks")
    assert (tmp_path / name).read_bytes() == content


def test_a_path_that_cannot_be_written_is_named(tmp_path):
    recorder = Recorder(path := tmp_path / "new" / "ticks")
    with pytest.raises(FileError, match="ticks"):
        Recorder(path / "below")
    path.unlink()
    path.mkdir()
    with pytest.raises(FileError, match="ticks"):
        recorder.add(make_certificate())


def test_ticks_are_recognised_in_both_forms_and_any_version_but_not_in_a_pipe(tmp_path):
    path, encoded = tmp_path / "file", make_certificate().encoded
    later = encoded.replace(b"certificate 1", b"certificate 2")
    for content in (LINE, encoded, later, later.hex().encode()):
        path.write_bytes(content)
        assert holds_ticks(path)
    for content in (b"", encoded.replace(b"certificate 1", b"certificates1")):
        path.write_bytes(content)
        assert not holds_ticks(path)
    os.mkfifo(tmp_path / "pipe")
    assert not holds_ticks(tmp_path / "pipe")


def test_a_recording_may_be_saved_by_an_editor_on_windows_but_not_in_utf_16(tmp_path):
    path, text = tmp_path / "ticks", 2 * LINE.decode() + "\n"
    path.write_text(text, "utf-8-sig", newline="\r\n")
    assert holds_ticks(path)
    assert read_numbers(path) == [100, 100]
    for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
        path.write_text(text, encoding)
        assert holds_ticks(path)
        with pytest.raises(
            InvalidCertificate, match=r"line 1: .* not UTF-8; save the file in UTF-8"
        ):
            read_numbers(path)


def test_one_encoded_certificate_reads_like_a_recording(tmp_path):
    (path := tmp_path / "one").write_bytes(make_certificate().encoded)
    assert read_numbers(path) == [17]


@pytest.mark.parametrize(
    ("second", "reason"),
    [
        (b"east\n", "^line 2: it is not hexadecimal$"),
        ("é\n".encode(), "^line 2: it is not hexadecimal$"),
        (b"00\n", "^line 2: no .*certificate"),
        (LINE[:60], r"^line 2 \(a kill may have cut it off\): no .*certificate"),
    ],
    ids=["text", "no ASCII", "no certificate", "torn"],
)
def test_a_bad_line_is_named_with_its_fault(tmp_path, second, reason):
    (path := tmp_path / "ticks").write_bytes(LINE + second)
    with pytest.raises(InvalidCertificate, match=reason):
        read_numbers(path)
