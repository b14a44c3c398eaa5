"""Opens a release's record, and compares results with its expected values."""

import hashlib
import json
import shutil
from pathlib import Path
from typing import Any

import numpy as np
import pytest

RELEASED = Path(__file__).parents[2] / "released"

#: The record lets levels and the errors of frames grow by this factor.
GROWTH = 1.5


def enter_release(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Work in a private copy of a release's files. Relative paths keep socket names short."""
    copy = shutil.copytree(RELEASED / name, tmp_path / "release")
    for path in (copy, *copy.rglob("*")):
        path.chmod(0o700 if path.is_dir() else 0o600)
    monkeypatch.chdir(copy)


def select(actual: Any, released: Any) -> Any:
    """Drop the keys that `released` lacks, at any depth, because additions are allowed."""
    if isinstance(released, dict):
        return {key: select(actual[key], value) for key, value in released.items()}
    if isinstance(released, list):
        return [select(*pair) for pair in zip(actual, released, strict=True)]
    return actual


def check_stored_value(value: Any, released: Any) -> None:
    """Check that each released field of a value is unchanged. Further fields are allowed."""
    assert ({key: value[key] for key in released} if isinstance(value, dict) else value) == released


def check_nested(value, released):
    """Check each released field, at any depth. Further fields are allowed."""
    if isinstance(released, dict) and released:
        for key, field in released.items():
            check_nested(value[key], field)
    elif isinstance(released, list):
        for item, released_item in zip(value, released, strict=True):
            check_nested(item, released_item)
    else:
        assert value == released


def hash_values(*values):
    """Compute the record's H."""
    text = json.dumps(values, separators=(",", ":"), default=lambda array: array.tolist())
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def list_numbers(value):
    """Return a value's numbers as an array. Frames get a row for each agent."""
    return np.array([[int(k), *v] for k, v in value.items()] if isinstance(value, dict) else value)
