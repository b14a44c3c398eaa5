"""Adds the last results of `make mutants` to docs/mutants.json and tests/mutants/README.md.

Survivors that equivalent.toml lists are not counted. Run it at the commit that was measured.
"""

import json
import re
import runpy
from pathlib import Path
from typing import Any

from blocks import BLOCKS, TENSOR
from equivalent import judged

from tmesh.support.files import write_text

ROOT = Path(__file__).parents[2]
KEPT, PAGE = ROOT / "docs" / "mutants.json", ROOT / "tests/mutants/README.md"
TITLES = "| subject | mutants | noticed | % | conditions |\n|---|--:|--:|--:|---|\n"

_FITTED = "**optimistic**: the tests were written to notice these mutants"
_CONDITIONS = {
    "tensor": "one solver lane, and no AXI ports; no test was written for these mutants",
    "golden": "leaves out the models that fusion uses",
    "fusion": "no trails; the gluing's tests, and tests aimed at these mutants, were left out",
    "consensus": _FITTED,
    "payments": "only its quick tests, and none of a node; the 38 survivors got tests afterwards",
    "storage": _FITTED,
    "trails": "**optimistic**: includes a test that notices any change of bits",
}


def replace_rows(page: str, results: dict[str, dict[str, Any]]) -> str:
    """Return the page with rows for the tensor engine, all other gateware, and each package."""
    gateware = [result for name, result in results.items() if name in {*BLOCKS} - {*TENSOR}]
    subjects = {"`tensor`": [results[name] for name in TENSOR if name in results]}
    subjects[f"{len(gateware)} other blocks of gateware"] = gateware
    subjects |= {f"`{name}`": [result] for name, result in results.items() if name not in BLOCKS}
    table = TITLES
    for subject, runs in subjects.items():
        drawn, noticed = (sum(run[key] for run in runs) for key in ("drawn", "noticed"))
        percent = 100 * noticed // drawn
        conditions = _CONDITIONS.get(subject.strip("`"), "")
        table += f"| {subject} | {drawn:,} | {noticed:,} | {percent} | {conditions} |\n"
    return re.sub(re.escape(TITLES) + r"(?:\|.*\n)*", table, page)


def main() -> None:
    """Update both files."""
    kept = json.loads(KEPT.read_text(encoding="utf-8"))
    last = json.loads((ROOT / "build" / "mutants.json").read_text(encoding="utf-8"))
    commit = runpy.run_path(str(ROOT / "docs" / "tables.py"))["describe_commit"](ROOT)
    for name, run in last.items():
        equal = sum(judged(name, survivor) for survivor in run["survivors"])
        drawn = run["drawn"] - equal
        noticed = run["drawn"] - len(run["survivors"])
        kept[name] = {"seed": run["seed"], "drawn": drawn, "noticed": noticed, "commit": commit}
    write_text(KEPT, json.dumps(kept, indent=1) + "\n")
    write_text(PAGE, replace_rows(PAGE.read_text(encoding="utf-8"), kept))


if __name__ == "__main__":
    main()
