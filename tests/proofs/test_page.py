"""The manual lists all proofs, and no other."""

import re
from pathlib import Path

HERE = Path(__file__).parent
DOCS, PAGES = HERE.parents[1] / "docs", ("verification.md", "older-units.md")


def test_the_manual_lists_every_proof() -> None:
    pages = "".join((DOCS / name).read_text("utf-8") for name in PAGES)
    found = set()
    for file in HERE.rglob("test_*.py"):
        for name, body in re.findall(
            r"^def (test_\w+)(.*?)(?=^(?:def|class|@)|\Z)", file.read_text("utf-8"), re.M | re.S
        ):
            if re.search(r"assert (proven|reads_wait|check)\(", body):
                found.add(name)
    assert set(re.findall(r"\| `(test_\w+)` \|", pages)) == found
