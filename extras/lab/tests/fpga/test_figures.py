"""`tmesh measure boards` prints the newest record of each present design."""

import json

from tmesh.cli import main

RECORD = {"board": "ulx3s-25f-tensor", "commit": "a", "lut": 10, "ff": 5, "dsp": 1, "bram": 2}
RECORD |= {"mhz": 21.0, "mhz_min": 24.0, "mhz_median": 25.0}


def test_the_table_has_the_newest_record_and_no_retired_board(tmp_path, capsys):
    records = [RECORD, RECORD | {"board": "icebreaker"}, RECORD | {"commit": "b", "lut": 12}]
    (path := tmp_path / "boards.json").write_text(json.dumps(records), encoding="utf-8")
    assert main(["measure", "boards", f"--file={path}"]) == 0
    assert capsys.readouterr().out.splitlines()[2:] == [
        "| `ulx3s-25f-tensor` | 12 | 5 | 1 | 2 | 21 | 24.0 |",
        "",
        "ulx3s-25f-tensor, a → b: lut 10 → 12",
    ]
