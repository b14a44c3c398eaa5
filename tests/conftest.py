"""Settings of all tests."""

import math
import os
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import pytest
from hypothesis import HealthCheck, settings

# Examples are the same in each run, except in `make fuzz`, and a busy machine fails no test.
settings.register_profile(
    "tests",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    database=None,
    derandomize="TMESH_FUZZ" not in os.environ,
)
settings.load_profile("tests")

#: All tests below a folder of these names are slow, so `make test` spends its time on the product.
SLOW_FOLDERS = {"compat", "lab", "legacy"}

# The workers already fill the cores.
os.environ.setdefault("TMESH_THREADS", "1")


@pytest.fixture(autouse=True, scope="session")
def _no_progress_lines() -> Iterator[None]:
    """A command that takes long prints its progress, so its output would depend on the load."""
    with mock.patch("tmesh.cli.report.watch.SILENCE", math.inf):
        yield


@pytest.fixture(scope="session")
def pdk() -> None:
    """Skip a test without the files of the ASIC process."""
    folder = os.environ.get("PDK_ROOT", "")
    if not (folder and Path(folder, "ihp-sg13g2").exists()):
        pytest.skip("PDK_ROOT names no checkout of IHP-Open-PDK")


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark the cases of `slow_cases`, `long_cases` and `SLOW_FOLDERS`. A long test is slow, too."""
    for item in items:
        arguments = item.callspec.params if hasattr(item, "callspec") else {}
        for speed in ("slow", "long"):
            for marker in item.iter_markers(f"{speed}_cases"):
                if any(arguments.get(name) in values for name, values in marker.kwargs.items()):
                    item.add_marker(speed)
        folders = item.nodeid.partition("::")[0].split("/")
        if item.get_closest_marker("long") or SLOW_FOLDERS.intersection(folders):
            item.add_marker("slow")
