"""The index lists all proofs, and no other."""

import re
from pathlib import Path

HERE = Path(__file__).parent


def test_the_index_lists_every_proof() -> None:
    index = (HERE / "README.md").read_text("utf-8")
    found = set()
    for file in (
        *HERE.rglob("test_*.py"),
        *HERE.parents[1].glob("extras/*/tests/proofs/test_*.py"),
    ):
        for name, body in re.findall(
            r"^def (test_\w+)(.*?)(?=^(?:def|class|@)|\Z)", file.read_text("utf-8"), re.M | re.S
        ):
            if re.search(r"assert (proven|reads_wait|check)\(", body):
                found.add(name)
    assert set(re.findall(r"\| `(test_\w+)` \|", index)) == found
