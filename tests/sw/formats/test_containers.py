"""Tables in JSON, xlsx and a spreadsheet's CSV, for each reader."""

import datetime
import gzip
import io
import json
import zipfile
from pathlib import Path

import openpyxl
import pandas
import pytest

from tmesh import Scenario, run
from tmesh.formats import read_edges, read_evidence
from tmesh.fusion import Point
from tmesh.simulation.swarm.tables import load_beliefs
from tmesh.support.errors import InvalidInput

RECORDS = [
    {"agent": "Zoë", "x": 1.5, "y": -2},
    {"agent": "bo", "x": 0.25, "y": 40},
    {"agent": "cy", "x": None, "y": None},
]
ROWS = [list(RECORDS[0]), *(list(record.values()) for record in RECORDS)]
FRAME = pandas.DataFrame(RECORDS)
LINES = "".join(f"{json.dumps(record)}\n" for record in RECORDS)


def save_workbook(*sheets: list, replace: tuple[str, str] = ("", "")) -> bytes:
    """Write a workbook, and replace a piece of its XML, to get what other programs write."""
    book, saved, changed = openpyxl.Workbook(), io.BytesIO(), io.BytesIO()
    book.remove(book.active)
    for number, rows in enumerate(sheets):
        sheet = book.create_sheet(f"day {number}")
        for row in rows:
            sheet.append(row)
    book.save(saved)
    with zipfile.ZipFile(saved) as old, zipfile.ZipFile(changed, "w", zipfile.ZIP_DEFLATED) as new:
        members = {name: old.read(name).decode() for name in old.namelist()}
        assert any(replace[0] in content for content in members.values())
        for name, content in members.items():
            new.writestr(name, content.replace(*replace))
    return changed.getvalue()


def save_with_pandas() -> bytes:
    FRAME.to_excel(saved := io.BytesIO())
    return saved.getvalue()


def write(folder: Path, content: str | bytes) -> Path:
    (folder / "table").write_bytes(content.encode() if isinstance(content, str) else content)
    return folder / "table"


WITH_FORMULA = [ROWS[0], ["Zoë", "=3/2", -2], *ROWS[2:]]
UNCOMPUTED = "<f>3/2</f><v />"

FORMS = {
    "records": json.dumps(RECORDS),
    "indented records": json.dumps(RECORDS, indent=2, ensure_ascii=False),
    "records from PowerShell": json.dumps(RECORDS, indent=4)
    .replace("\n", "\r\n")
    .encode("utf-8-sig"),
    "records with other keys": json.dumps(
        [{"y": -2, "ok": True} | RECORDS[0], RECORDS[1], {"agent": "cy"}]
    ),
    "numbers as strings": json.dumps(RECORDS).replace("1.5", '"1.5"'),
    "Python's NaN": json.dumps(RECORDS).replace("null", "NaN"),
    "nested records": json.dumps([{"agent": a, "pos": {"x": x, "y": y}} for a, x, y in ROWS[1:]]),
    "wrapped records": json.dumps({"site": "north", "tags": ["a"], "rows": RECORDS}, indent=1),
    "lists": json.dumps(ROWS),
    "lists by column": json.dumps(dict(zip(ROWS[0], zip(*ROWS[1:], strict=True), strict=True))),
    **{
        f"pandas' {form}": FRAME.to_json(orient=form)
        for form in ("columns", "records", "split", "table")
    },
    "JSON Lines": LINES,
    "JSON Lines with gaps": LINES.replace("\n", "\r\n\r\n").encode("utf-8-sig"),
    "gzipped JSON Lines": gzip.compress(LINES.encode()),
    "code fence": f"```json\n{json.dumps(RECORDS)}\n```\n",
    "comments": f"// day 2\n{LINES}".replace("}\n", "}\n  // checked\n"),
    "output of jq": "\n".join(json.dumps(record, indent=2) for record in RECORDS),
    "workbook": save_workbook(ROWS),
    "workbook of pandas": save_with_pandas(),
    "workbook with a title": save_workbook(
        [["Field test; day 2"], [], *([None, *row] for row in ROWS)]
    ),
    "workbook with text cells": save_workbook(
        [ROWS[0], ["Zoë", "1,5", "-2"], ["bo", "0,25", 40], ["cy", "#N/A", "#N/A"]]
    ),
    "workbook with several sheets": save_workbook(
        [], [["Field test"], ["by", "us"]], ROWS, [["label"], ["east"]]
    ),
    "workbook with a wrong size": save_workbook(ROWS, replace=('ref="A1:C4"', 'ref="A1"')),
    "workbook with a formula": save_workbook(
        WITH_FORMULA, replace=(UNCOMPUTED, "<f>3/2</f><v>1.5</v>")
    ),
}

REFUSALS = {
    "line 1: the file is empty": "[]",
    "line 2: this is no valid JSON": '[{"x": 1, "y": 3},\n{"x" 2},\n{"x": 1, "y": 3}]',
    "line 4: agent 'Zoë' already reported in line 1": LINES * 2,
    "line 7: 'far' in column 'x'": json.dumps(RECORDS, indent=2).replace("0.25", '"far"'),
    "line 1: the key 'x' repeats": '[{"x": 1, "x": 2, "y": 3}]',
    "line 2: this value is no record": '[{"x": 1, "y": 3},\n7]',
    "line 1: the JSON holds no single list": json.dumps({"a": RECORDS, "b": RECORDS}),
    "line 1: the JSON holds no single list .* write a list": FRAME.to_json(orient="index"),
    "line 1: the JSON is nested too deeply": "[" * 100_000,
    "line 1: .* an escape that is no character": '[{"label": "\\ud800"}]',
    "line 2: the formula in B2 has no stored result": save_workbook(WITH_FORMULA),
    "line 3: '#REF!' in column 'x'": save_workbook([*ROWS[:2], ["bo", "#REF!", "#REF!"]]),
    "line 1: this is a damaged workbook": save_workbook(ROWS)[:-30],
    "the limit is 500,000 rows": save_workbook(ROWS, replace=('row r="4"', 'row r="999999999"')),
}


@pytest.mark.parametrize("text", [LINES[:-9], json.dumps(RECORDS)[:-9]])
def test_cut_json_is_refused(tmp_path: Path, text: str) -> None:
    with pytest.raises(InvalidInput, match="this is no valid JSON"):
        read_evidence(write(tmp_path, text))


@pytest.mark.parametrize("form", FORMS)
def test_every_form_gives_the_same_points(tmp_path: Path, form: str) -> None:
    table = read_evidence(write(tmp_path, FORMS[form]))
    assert table.names == ["Zoë", "bo", "cy"]
    assert table.evidence == [Point([1.5, -2]), Point([0.25, 40]), None]


@pytest.mark.parametrize("message", REFUSALS)
def test_a_bad_file_is_refused_with_its_line(tmp_path: Path, message: str) -> None:
    with pytest.raises(InvalidInput, match=message):
        read_evidence(write(tmp_path, REFUSALS[message]))


def test_a_workbook_has_a_limit_once_decompressed(tmp_path: Path) -> None:
    padded = save_workbook(ROWS, replace=("<sheetData>", f"<sheetData>{' ' * (32 << 20)}"))
    with pytest.raises(InvalidInput, match="33,554,432 bytes once decompressed"):
        read_evidence(write(tmp_path, padded))


def test_records_of_labels_keep_long_ids_and_every_answer(tmp_path: Path) -> None:
    records = [
        {"agent": 2**60 + n, "label": label} for n, label in enumerate(["east", "x", "east"])
    ]
    table = read_evidence(write(tmp_path, json.dumps(records, indent=2)))
    assert table.names == [str(2**60 + n) for n in range(3)]
    assert table.evidence == [{"east": 1}, {"x": 1}, {"east": 1}]


def save_as(form: str, rows: list) -> str | bytes:
    if form == "JSON":
        return json.dumps(
            [dict(zip(rows[0], row, strict=True)) for row in rows[1:]], indent=2, default=str
        )
    if form == "sheet":
        return save_workbook(rows, [["remarks"]])
    return "".join(f"{';'.join(map(str, row))}\r\n" for row in rows).encode("utf-8-sig")


@pytest.mark.parametrize("form", ["JSON", "sheet", "CSV"])
def test_a_scenario_reads_the_same_forms_with_their_notes(tmp_path: Path, form: str) -> None:
    noon, later = (datetime.datetime(2024, 1, 31, 12, 0, second) for second in (0, 20))
    rows = [["time", "source", "target"], [noon, "Zoë", "bo"], [later, "bo", "cy"]]
    links = read_edges(str(write(tmp_path, save_as(form, rows))))
    assert (links.names, links.to_array().tolist()) == (
        ["Zoë", "bo", "cy"],
        [[0, 0, 1], [20, 1, 2]],
    )
    rows = [["agent", "east", "west"], ["bo", 0.25, 0.75], ["Zoë", 1, 0]]
    beliefs = load_beliefs(write(tmp_path, save_as(form, rows)), 2, 2)
    assert beliefs.probabilities.tolist() == [[1, 0], [0.25, 0.75]]
    for notes in (links.notes, beliefs.notes, read_evidence(tmp_path / "table").notes):
        assert any(form in note for note in notes) == (form == "sheet")


def test_a_scenario_takes_titles_for_its_file(tmp_path: Path) -> None:
    path = write(tmp_path, "1.5,2.5\n" * 4)
    question = {"kind": "point", "file": str(path), "titles": ["x", "y"]}
    assert run(Scenario(agents=4, device="model", question=question)).decided
