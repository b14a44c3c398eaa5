"""The readers of tables: a damaged file gives valid evidence, or one line that names the file.

`make fuzz` tries tens of thousands of inputs of each format; a test run tries a few.
"""

import contextlib
import gzip
import os
import re
import unicodedata
import zipfile
from pathlib import Path

import numpy as np
import openpyxl
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tmesh.formats import EdgeOptions, ReadOptions, read_edges, read_questions
from tmesh.formats.evidence.beliefs import parse_beliefs
from tmesh.formats.text import read_text
from tmesh.fusion import check_report, encode_evidence
from tmesh.support.errors import InvalidInput

#: Inputs of each format; `make fuzz` sets it.
RUNS = int(os.environ.get("TMESH_FUZZ", "50"))

SAMPLES = {
    "labels": ("agent,label,weight\na,east,0.7\na,west,0.3\nb,east,1\n", ReadOptions()),
    "probabilities": ("east;west\n0,9;0,1\n0,33;0,66\n", ReadOptions()),
    "answers": ("item,o0,o1,o2\n1,cat,dog,\n2,dog,dog,cat\n", ReadOptions(by=["item"])),
    "points": ('Site\n\n,drone,lat,lon\n0,"a",47.39,8.54\n1,b,47.4,8.5\n', ReadOptions()),
    "directions": ("# x y z\n1 0 0\n0.9 0.1 0\n", ReadOptions(kind="direction")),
    "quaternions": ("t\tw\tx\ty\tz\n1\t1\t0\t0\t0\n", ReadOptions(where={"t": "1"})),
    "links": ("i,j,yaw (deg)\n1,2,30\n2,1,-30\n1,2,31\n", ReadOptions()),
    "sightings": (
        "observer,target,range_cm,bearing_rad,yaw_rad,extra_m\na,b,500,1,2,\nb,pad,300,-1,,0.5\n",
        ReadOptions(),
    ),
    "PX4": ("timestamp,q[0],q[1],q[2],q[3]\n1,1,0,0,0\n2,-nan,nan,nan,nan\n", ReadOptions()),
    "PX4, places": (
        "timestamp,lat,lon,alt,fix_type\n1,473977419,85455925,488000,3\n",
        ReadOptions(),
    ),
    "NMEA": (
        "time,status,lat,ns,lon,ew,fix,alt_msl\n1,A,4730.5,S,00815.1,W,1,9\n,V,,,,,0,\n",
        ReadOptions(),
    ),
    "flags": (
        "t,x,y,vz,xy_valid,a.z_valid,valid\n1,1,2,3,1,1,true\n2,1,2,3,0,1,1\n",
        ReadOptions(),
    ),
    "comments": ("# agent,x,y\na,1.5,2.5\n# a\n#2,1.5,2.5\n", ReadOptions()),
    "frames": ("frame_id,x,y\nmap,1,2\n/map,1,2\n", ReadOptions()),
    "TORO": (f"EDGE2 0 1 1 0 1 9 0 9 9 0 0\nEDGE3 1 2 0 0 0 0 0 1{' 1' * 21}\n", ReadOptions()),
    "ArduPilot": ("TimeUS,Roll,Pitch,Heading\n1,2,3,4\n", ReadOptions()),
    "PlotJuggler": ("__time,/a/pos/x,/a/pos/y,/b\n1.5,1,2,\n1.6,,,3\n", ReadOptions()),
    "TUM": ("1.5 1 2 3 0 0 0 1\n1.6 1 2 3 0 0 0 1\n", ReadOptions()),
    "titles": ("# a\n1,f,0.5,1,9\n2,f,0.5,2,9\n", ReadOptions(titles=["id", "", "x", "y", "..."])),
    "mixed units": ("dx (m),dy (cm),dz (mm)\n1,2,3\n", ReadOptions()),
    "JSON": ('[\n{"agent": "a", "q": [1, 0, 0, 0]},\n{"agent": 1, "q": null}\n]', ReadOptions()),
    "JSON Lines": ('{"pos": {"x": 1, "y": 2.5}}\n{"pos": {"x": NaN, "y": NaN}}\n', ReadOptions()),
    "JSON columns": ('{"agent": {"0": "a", "1": "b"}, "label": ["east", "west"]}', ReadOptions()),
    "observers": ("robot,up_x,up_y,up_z\na,0,0,1\na,0,0,1\n", ReadOptions(kind="map")),
    "poses": (
        "EDGE_SE2 0 1 1 0 0.5 9 1 0 9 0 9\nEDGE_SE2 1 2 1 0 0.5 4 0 0 4 0 4\n",
        ReadOptions(kind="map"),
    ),
    "g2o": (
        f"EDGE_SE2 0 1 1 0 0.5{' 1' * 6}\nEDGE_SE3:QUAT 1 2 0 0 0 0 0 0 1{' 1' * 21}\n",
        ReadOptions(),
    ),
}

#: Readers refuse all but UTF-8 at once, so most inputs must have it to reach a parser.
ENCODINGS = [*["utf-8", "utf-8-sig"] * 3, "utf-16", "cp1252"]

PIECES = st.one_of(
    st.sampled_from(
        [*',;\t |"\n\r#%\0\x1b\ufeff', "", "NA", "Total", "agent", "yaw", "label", "z"]
    ),
    st.sampled_from(["0", "-1", "1,234", "1e308", "5e-324", "1e999", "²", "٣", "9" * 400]),
    st.sampled_from(
        [*"[]{}:", "null", "-nan", '"\\ud800"', '"\\u0000"', "[]", "{}", "x_mm", "q[1]"]
    ),
    st.text(max_size=4),
)


@st.composite
def damage_sample(draw: st.DrawFn, text: str) -> bytes:
    """Replace cells and separators, encode the text, and sometimes replace or cut bytes."""
    tokens = re.split(r"([,;\s])", text)
    for _ in range(draw(st.integers(1, 4))):
        tokens[draw(st.integers(0, len(tokens) - 1))] = draw(PIECES)
    data = "".join(tokens).encode(draw(st.sampled_from(ENCODINGS)), "replace")
    if draw(st.booleans()):
        data = gzip.compress(data, mtime=0)
    if draw(st.integers(0, 3)) == 3:
        start = draw(st.integers(0, len(data)))
        end = draw(st.integers(start, len(data)))
        data = data[:start] + draw(st.binary(max_size=8)) + data[end:]
    if draw(st.integers(0, 3)) == 3:  # a power loss
        data = data[: draw(st.integers(0, len(data)))] + draw(st.sampled_from([b"", b"\0" * 9]))
    return data


@pytest.mark.parametrize("name", SAMPLES)
def test_a_damaged_table_gives_valid_evidence_or_a_refusal(tmp_path: Path, name: str) -> None:
    text, options = SAMPLES[name]
    path = tmp_path / "table"
    path.write_text(text)
    assert read_questions(path, options)

    @settings(max_examples=RUNS)
    @given(damage_sample(text))
    def check_file(data: bytes) -> None:
        path.write_bytes(data)
        check_evidence(path, options)

    check_file()


def check_evidence(path: Path, options: ReadOptions) -> None:
    try:
        questions = read_questions(path, options)
        message = " ".join(questions[0].notes)
    except InvalidInput as error:
        questions, message = [], str(error)
        assert re.match(rf"{re.escape(str(path))}: (line \d+:|damaged gzip) .+; ", message)
    assert "Cc" not in map(unicodedata.category, message)
    for question in questions:
        for author, evidence in enumerate(question.evidence):
            check_report(encode_evidence(evidence, author), author, len(question.names))


def test_a_damaged_workbook_gives_valid_evidence_or_a_refusal(tmp_path: Path) -> None:
    book, path = openpyxl.Workbook(), tmp_path / "table"
    for row in (["agent", "x", "y"], ["a", 1.5, -2], ["b", 0.25, 40]):
        book.active.append(row)
    book.save(path)
    with zipfile.ZipFile(path) as archive:
        members = {name: archive.read(name).decode() for name in archive.namelist()}
    parts = [name for name in members if "theme" not in name and "docProps" not in name]

    @settings(max_examples=RUNS)
    @given(st.sampled_from(parts), st.data())
    def check_file(part: str, data: st.DataObject) -> None:
        tokens = re.split('([<>"])', members[part])
        tokens[data.draw(st.integers(0, len(tokens) - 1))] = data.draw(PIECES)
        with zipfile.ZipFile(path, "w") as archive:
            for name, content in (members | {part: "".join(tokens)}).items():
                archive.writestr(name, content)
        check_evidence(path, ReadOptions())

    check_file()


def test_a_damaged_radio_trace_gives_shares_or_a_refusal(tmp_path: Path) -> None:
    path = tmp_path / "trace"

    @settings(max_examples=RUNS)
    @given(damage_sample('{"node_count": 2}\nsrc,dst,channel,pdr\n0,1,26,0.5\n1,0,26,1.0\n'))
    def check_file(data: bytes) -> None:
        path.write_bytes(data)
        with contextlib.suppress(InvalidInput):
            delivery = read_edges(path, EdgeOptions(where=(("channel", "26"),))).delivery or {}
            assert all(0 <= share <= 1 for share in delivery.values())

    check_file()


SCENARIO_SAMPLES = {
    "edges": "# FromNodeId\tToNodeId\n1\t2\n2\t3 # weak\n",
    "edges, no header": "1700000000 a b\n1700000020 b c\n",
    "edges, dates": "time,i,j,pdr\n2024-01-31 12:00:00,0,1,0.5\n2024-01-31 12:00:01,1,2,90%\n",
    "edges, KONECT": "% sym positive\n% 2 3 3\n1 2 1 10\n2 3 1 20\n",
    "edges, Matrix Market": "%%MatrixMarket matrix coordinate pattern general\n3 3 2\n1 2\n2 3\n",
    "edges, networkx": "0 1 {'weight': 2}\n1 2 {}\n",
    "edges, JSON": '[{"source": "a", "target": "b"},\n{"source": "b", "target": "c"}]',
    "beliefs, JSON": "[[0.9, 0.1],\n[0.5, 0.5],\n[1, 0]]",
    "beliefs": "Day 2\n\n,agent,east,west\n0,a,0.9,0.1\n1,b,70%,30%\n2,c,1,0\n",
    "beliefs, no header": "0;1\n0,9;0,1\n0,5;0,5\n1;0\n",
}


def check_scenario_table(path: Path, name: str) -> None:
    if name.startswith("beliefs"):
        probabilities = parse_beliefs(path, read_text(path), 3, 2).probabilities
        assert probabilities.min() >= 0
        np.testing.assert_allclose(probabilities.sum(axis=1), [1, 1, 1])
        return
    links = read_edges(path, EdgeOptions(agents=3))
    assert links.pairs.size
    assert all(0 <= a < 3 and 0 <= b < 3 and a != b for a, b in links.pairs)
    assert links.times is None or all(0 <= time < np.inf for time in links.times)
    assert all(0 <= share <= 1 for share in (links.delivery or {}).values())


@pytest.mark.parametrize("name", SCENARIO_SAMPLES)
def test_a_damaged_table_of_a_scenario_is_valid_or_refused(tmp_path: Path, name: str) -> None:
    (path := tmp_path / "table").write_text(SCENARIO_SAMPLES[name])
    check_scenario_table(path, name)

    @settings(max_examples=RUNS)
    @given(damage_sample(SCENARIO_SAMPLES[name]))
    def check_file(data: bytes) -> None:
        path.write_bytes(data)
        message = ""
        try:
            check_scenario_table(path, name)
        except InvalidInput as error:
            message = str(error)
        assert re.match(rf"\Z|{re.escape(str(path))}: (line \d+:|damaged gzip) .+; ", message)

    check_file()
