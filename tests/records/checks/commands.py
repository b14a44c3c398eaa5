"""Runs `tmesh` in this process, and reads its outputs."""

import contextlib
import csv
import io
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from typer.testing import CliRunner

from tmesh.cli import app, main
from tmesh.simulation.campaigns import Store

#: The columns of a campaign that were always empty.
DROPPED_KEYS = {"csv.rounds", "csv.generations"}


def upgrade(text: str) -> str:
    """Apply the changelog's steps to a release's arguments or scenario."""
    text = re.sub(r" (--arithmetic |--set rules\.arithmetic=)\d", "", text)
    text = re.sub(r", (arithmetic|hashed_proposals) = \w+", "", text)
    return re.sub(r"--config ecpix5(?!-)", "--config ecpix5-tensor", text)


def run_tmesh(arguments: str) -> str:
    result = CliRunner().invoke(app, upgrade(arguments), catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.output


def list_json_keys(value: Any, prefix: str = "") -> Iterator[str]:
    """Yield dotted keys. `[]` marks a list, and `{}` an object."""
    if isinstance(value, list):
        for item in value:
            yield from list_json_keys(item, prefix)
    elif isinstance(value, dict):
        for key, item in value.items():
            yield prefix + key + {list: "[]", dict: "{}"}.get(type(item), "")
            yield from list_json_keys(item, f"{prefix}{key}.")


def read_columns(path: str, columns: list[str]) -> list[list[str]]:
    lines = Path(path).read_text(encoding="utf-8").splitlines()
    return [[row[column] for column in columns] for row in csv.DictReader(lines)]


def run_to_json(arguments: str) -> Any:
    """Run a command, check its picture if it draws one, and return its JSON."""
    run_tmesh(f"{arguments} --json result.json")
    if picture := re.search(r"--picture (\S+\.svg)", arguments):
        assert ElementTree.parse(picture[1]).getroot().tag.endswith("svg")
    return json.loads(Path("result.json").read_bytes())


def run_for_answer(arguments, status=0):
    """Run a command with `--json`, and parse its standard output without the notes."""
    result = CliRunner().invoke(app, f"{arguments} --json", catch_exceptions=False)
    assert result.exit_code == status, result.output
    return json.loads(result.stdout)


def read_keys() -> dict[str, list[str]]:
    """Return the documented keys of each output, from the record in the working directory."""
    return json.loads(Path("keys.json").read_bytes())


def check_keys(output: str, document: Any) -> None:
    """Check that a document has the released keys of an output. `#` is an agent or a team."""
    keys = {re.sub(r"\.(\d+\b|team\d+/)", ".#", key) for key in list_json_keys(document)}
    assert set(read_keys()[output]) - keys <= DROPPED_KEYS, output


def read_outputs(json_path: str, csv_path: str) -> dict[str, Any]:
    rows = csv.DictReader(Path(csv_path).read_text(encoding="utf-8").splitlines())
    return {"json": json.loads(Path(json_path).read_bytes()), "csv": list(rows)}


def run_fuse(arguments: str) -> list[Any]:
    """Run `tmesh fuse`, check the keys that the record has for it, and return its results."""
    run_tmesh(f"fuse {arguments} --json fused.json --output fused.csv")
    outputs = read_outputs("fused.json", "fused.csv")
    if f"fuse {arguments}" in read_keys():
        check_keys(f"fuse {arguments}", outputs)
    return outputs["json"]["results"]


def check_campaign(expected: Any) -> None:
    """Check that the store has the released runs, and that the campaign repeats their columns."""
    with Store("campaign.jsonl") as store:
        assert {key: store[key] for key in expected["store"]} == expected["store"]
    run_tmesh("campaign campaign.toml --output again.csv --json again.json --workers 1")
    check_keys("campaign", read_outputs("again.json", "again.csv"))
    columns = expected["campaign"]
    assert read_columns("again.csv", columns) == read_columns("campaign.csv", columns)


def verify(file: str) -> list[Any]:
    """Return the results in a genuine file. The status 1 must come with its reason."""
    with contextlib.redirect_stdout(io.StringIO()) as output:
        status = main(["verify", *file.split(), "--swarm", "swarm.json", "--json"])
    results = [json.loads(line) for line in output.getvalue().splitlines()]
    assert status == ("it is genuine, but" in results[-1].get("error", ""))
    if "unbacked" in results[-1]:  # this line follows the ticks of a recording
        assert results.pop()["unbacked"] == sum(not tick["backed"] for tick in results)
    return results
