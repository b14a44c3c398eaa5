"""One table, in the forms in which people and programs save it."""

import gzip
from pathlib import Path

import pytest

from tmesh.formats import read_evidence
from tmesh.formats.text import Limits
from tmesh.fusion import Point
from tmesh.support.errors import InvalidInput

PLAIN = "agent,x,y\nZoë,1.5,-2\nbo,0.25,40\n"
SEMICOLONS = "agent;x;y\nZoë;1,5;-2\nbo;0,25;40\n"

FORMS = {
    "plain": PLAIN,
    "tabs": PLAIN.replace(",", "\t"),
    "bars": PLAIN.replace(",", "|"),
    "aligned by spaces": PLAIN.replace(",", "   "),
    "spaces around commas": PLAIN.replace(",", " , "),
    "decimal commas": SEMICOLONS,
    "quoted decimal commas": 'agent,x,y\nZoë,"1,5",-2\nbo,"0,25",40\n',
    "Excel's separator line": f"sep=;\n{SEMICOLONS}",
    "Windows line ends": PLAIN.replace("\n", "\r\n"),
    "old Mac line ends": PLAIN.replace("\n", "\r"),
    "byte-order mark": PLAIN.encode("utf-8-sig"),
    "two byte-order marks": f"\N{BYTE ORDER MARK}{PLAIN}".encode("utf-8-sig"),
    "Excel on Windows": SEMICOLONS.replace("\n", "\r\n").encode("utf-8-sig"),
    "gzip": gzip.compress(PLAIN.encode()),
    "title": f"Field test, day 2\n{PLAIN}",
    "padded title": f"Field test,,\n,,\n{PLAIN}",
    "title as wide as the table": f"Field test, day 2, windy\n\n{PLAIN}",
    "line of JSON": f'{{"site": "north", "channels": [11, 12, 13], "day": 2}}\n{PLAIN}',
    "empty rows": PLAIN.replace("\n", "\n\n,,\n"),
    "empty last column": PLAIN.replace("\n", ",\n"),
    "index of pandas": ",agent,x,y\n0,Zoë,1.5,-2\n1,bo,0.25,40\n",
    "other order, and remarks": 'y,remark,x,agent\n40,"a,\nb",0.25,bo\n-2,,1.5,Zoë\n',
    "capitals and units": PLAIN.replace("agent,x,y", "Robot ID,X (m),y_m"),
    "header as a comment": "# " + PLAIN.replace(",", " "),
    "typographic minus": PLAIN.replace("-", "−"),
    "decomposed accent": PLAIN.replace("ë", "e\N{COMBINING DIAERESIS}"),
    "a row of units": PLAIN.replace("y\n", "y\n,[m],m\n"),
    "code fence": f"```csv\n{PLAIN}```\n",
}

REFUSALS = {
    "line 1: the file is empty": "\n",
    "line 1: no rows follow the header": "x,y\n",
    "line 1: this is a damaged workbook, or an archive": b"PK\x03\x04",
    "line 1: this is an old or an encrypted workbook": b"\xd0\xcf\x11\xe0",
    "line 1: this is a log of PX4; export its topics with ulog2csv": b"ULog\x01\x125\x01\0",
    "line 1: this is a log of ArduPilot": b"\xa3\x95\x80\x80YFMT\0",
    "line 4: byte 0xeb is not UTF-8": PLAIN.encode() + "Zoë,1,2\n".encode("cp1252"),
    "line 2: byte 0xeb is not UTF-8; save the file in UTF-8": SEMICOLONS.encode("cp1252"),
    "line 2: byte 0xa3 is not UTF-8": "label\rŁódź\r".encode("cp1250"),
    "line 1: byte 0xff is not UTF-8": b"\xff\xfe" + PLAIN.encode("utf-16-le"),
    "line 4: the text holds a NUL": PLAIN + "\0" * 512,
    "line 3: this row ends at cell 2": PLAIN.removesuffix(",40\n"),
    "line 3: a cell does not end properly": PLAIN.replace("40\n", '"4'),
    "line 3: this row ends at cell 1": "time,x,y\n0,1,2\n0\n" + "0,1,2\n" * 30,
    "damaged gzip data (Compressed file ended": gzip.compress(PLAIN.encode(), 0)[:-12],
    "line 2: byte 0x81 is not UTF-8": b"label\n\x81\n",
    "line 1: the text holds a NUL": "x,y\n1,2\n".encode("utf-16-le"),
    "damaged gzip data": gzip.compress(PLAIN.encode())[:-8] + b"bad sum!",
    "line 4: a cell does not end properly": f'{PLAIN}"cy,1,2\ndi,1,2\n',
    "line 4: this row ends at cell 2, the header at cell 3": f"{PLAIN}cy,1\n",
    "line 2: this row ends at cell 4, the header at cell 3": PLAIN.replace(".", ","),
    "line 5: agent 'Zoë' already reported in line 2": PLAIN * 2,
    "line 4: 'Total' looks like a row of totals": f"{PLAIN}Total,1.75,38\n",
    "line 5: '#N/A' in column 'x' is not a finite": 'agent,x,y\n"a\nb",1,2\n\nc,#N/A,2\n',
    "line 2: '1e999' in column 'y' is not a finite": "x,y\n1,1e999\n",
    "line 2: '1,234' may be a fraction or thousands; write 1.234 or 1234": 'x,y\n"1,234",5\n',
    "line 2: '1.234' may be a fraction or thousands; write 1,234 or 1234": "x;y\n1.234;5\n",
    "line 4: '1.234' has another decimal mark than '1,5' in line 2": f"{SEMICOLONS}cy;1.234;1\n",
    "line 2: '1,234.5' in column 'x' is not a finite": 'x,y\n"1,234.5","0,5"\n',
    "line 1: the columns 'x', 'X' go by the same name": "x,X,y\n1,2,3\n",
}

#: Each file is a header, then a piece that repeats.
OVERSIZED = {
    "536,870,912 bytes once decompressed": (b"1" * (1 << 20), 512),
    "2,000,000 lines": (b"\n" * 1000, 2000),
    "4,096 columns": (b"1," * 4096, 1),
    "4,096 characters in a cell": (b"1" * 4097, 1),
}


def write_table(folder: Path, content: str | bytes) -> Path:
    path = folder / "table.csv"
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return path


@pytest.mark.parametrize("form", FORMS)
def test_every_form_gives_the_same_points(tmp_path: Path, form: str) -> None:
    table = read_evidence(write_table(tmp_path, FORMS[form]))
    assert table.names == ["Zoë", "bo"]
    assert table.evidence == [Point([1.5, -2]), Point([0.25, 40])]


@pytest.mark.parametrize("head", ["label", "label ", "sep=,\nlabel", "Source of the data\nlabel"])
def test_spaces_do_not_split_a_single_column(tmp_path: Path, head: str) -> None:
    table = read_evidence(write_table(tmp_path, f"{head}\neast pad\nwest pad\n"))
    assert table.evidence == [{"east pad": 1}, {"west pad": 1}]


@pytest.mark.parametrize("row", ["1,488.5;-1,487", "1.488,5;-1.487", "1 488,5;-1 487"])
def test_a_proven_mark_between_thousands_is_removed(tmp_path: Path, row: str) -> None:
    table = read_evidence(write_table(tmp_path, f"x;y\n{row}\n"))
    assert table.evidence == [Point([1488.5, -1487])]


def test_a_row_of_units_gives_the_unit_of_angles(tmp_path: Path) -> None:
    [attitude] = read_evidence(write_table(tmp_path, "agent,yaw\n-,deg\na,2\n")).evidence
    assert attitude.rotation.as_rotvec(degrees=True) == pytest.approx([0, 0, 2])


@pytest.mark.parametrize("message", REFUSALS)
def test_a_bad_file_is_refused_with_its_line_and_cause(tmp_path: Path, message: str) -> None:
    with pytest.raises(InvalidInput) as refusal:
        read_evidence(write_table(tmp_path, REFUSALS[message]))
    assert f"table.csv: {message}" in str(refusal.value)


@pytest.mark.slow_cases(limit=["536,870,912 bytes once decompressed"])
@pytest.mark.parametrize("limit", OVERSIZED)
def test_an_oversized_file_is_refused_with_the_limit(tmp_path: Path, limit: str) -> None:
    piece, repeats = OVERSIZED[limit]
    content = gzip.compress(b"x,y\n") + gzip.compress(piece) * repeats
    with pytest.raises(InvalidInput, match=limit):
        read_evidence(write_table(tmp_path, content))


def test_an_endless_line_is_refused_before_it_is_split_whole(tmp_path: Path) -> None:
    path = write_table(tmp_path, "x,y\n" + "1," * 9_000_000 + '"a"b\n')  # its bad end stays unread
    with pytest.raises(InvalidInput, match="line 2: the limit is 4,096 columns"):
        read_evidence(path)


def test_cells_count_across_rows(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tmesh.formats.tables.delimited.MEASUREMENT_LIMITS", Limits(99, 9, cells=8))
    with pytest.raises(InvalidInput, match="line 3: the limit is 8 cells"):
        read_evidence(write_table(tmp_path, PLAIN))
