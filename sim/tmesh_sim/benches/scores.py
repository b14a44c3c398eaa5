"""The figures that a bench leaves for its report: its vectors, and their largest error.

A bench runs in a process of the simulator, so the figures pass through a file in its folder.
"""

import json
from pathlib import Path

import numpy as np
from numpy.typing import ArrayLike

#: That file has a line of JSON for each record.
SCORES = "scores.jsonl"


def record_vectors(count: int) -> None:
    """Note that the Verilog gave the expected bits for `count` further vectors."""
    _append_record({"vectors": count})


def check_errors(errors: ArrayLike, bound: float) -> None:
    """Assert that no error against float64 exceeds `bound`, in LSB, and note the largest."""
    largest = float(np.max(np.abs(errors), initial=0))
    assert largest <= bound, f"an error of {largest:.2f} LSB exceeds the bound of {bound:.2f}"
    _append_record({"error": largest, "bound": bound})


def _append_record(record: dict[str, float]) -> None:
    with Path(SCORES).open("a", encoding="utf-8") as file:
        print(json.dumps(record), file=file)


def describe_scores(folder: Path) -> str:
    """Summarise the bench in `folder`: "400 vectors, largest error 0.25 LSB (bound 0.50)"."""
    records = [*map(json.loads, (folder / SCORES).read_text(encoding="utf-8").splitlines())]
    count = sum(record.get("vectors", 0) for record in records)
    errors = [(record["error"], record["bound"]) for record in records if "error" in record]
    if not errors:
        return f"{count:,} vectors, no bit differs"
    error, bound = max(errors)
    return f"{count:,} vectors, largest error {error:.2f} LSB (bound {bound:.2f})"
