"""Printed protection levels stay bounds, and a pose without them says so."""

import csv
import re
from pathlib import Path

import tmesh
from tmesh.formats import ReadOptions, read_trails
from tmesh_robots.cli.fused_trails import FusedTick, build_record, format_csv
from tmesh_robots.cli.fused_trails_summary import format_summary
from tmesh_robots.cli.levels import format_level, summarise_levels

EXAMPLE = Path(__file__).parents[4] / "examples" / "robots" / "trails.csv"


def test_a_level_is_rounded_up_unless_it_is_exact() -> None:
    assert format_level(0.551, 0.07, 0.1) == "0.56 m, 0.07 m, 5.8°"


def test_a_maps_phrase_has_the_largest_level_and_counts_the_poses() -> None:
    levels = {"0": {"horizontal": 0.4}, "2": {"horizontal": 1.201}}
    value = {"protection": levels, "protected": 2, "times": dict.fromkeys("012")}
    phrase = "2 of 3 poses with horizontal levels up to 1.21 m against 2 liars"
    assert summarise_levels(value) == phrase
    assert summarise_levels(value | {"protection": {}}) == "no protection levels"


def test_a_pose_without_levels_says_so_in_text_and_table() -> None:
    log = read_trails([EXAMPLE], ReadOptions())
    [trails] = log.replay([45])
    record = build_record(log.names, FusedTick(45, tmesh.fuse(trails), 1), 0)
    del record["value"]["protection"]["r2"]
    text = format_summary([record], log, calibrated=False)
    assert re.findall(r"(r\d) .* no levels\n", text) == ["r2"]
    assert "\nno levels: " in text
    rows = list(csv.DictReader(format_csv([record]).splitlines()))
    assert [row["name"] for row in rows if row["protection_horizontal"]] == ["r1", "r3", "r4", "r5"]
