"""Settings of all tests."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import settings

# Examples are the same in each run, except in `make fuzz`, and a busy machine fails no test.
settings.register_profile(
    "tests", deadline=None, database=None, derandomize="TMESH_FUZZ" not in os.environ
)
settings.load_profile("tests")

#: The folder of IHP-Open-PDK: named by the user, or beside this repository.
PDK = Path(os.environ.get("PDK_ROOT") or Path(__file__).parents[2] / "shared" / "pdk")


@pytest.fixture(scope="session")
def pdk() -> Iterator[None]:
    """The files of the ASIC process. Without them, a test is skipped."""
    if not (PDK / "ihp-sg13g2").exists():
        pytest.skip("PDK_ROOT names no checkout of IHP-Open-PDK")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PDK_ROOT", str(PDK))
        yield


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Turn `slow_cases` and `long_cases` into markers of single cases. A long test is slow, too."""
    for item in items:
        arguments = item.callspec.params if hasattr(item, "callspec") else {}
        for speed in ("slow", "long"):
            for marker in item.iter_markers(f"{speed}_cases"):
                if any(arguments.get(name) in values for name, values in marker.kwargs.items()):
                    item.add_marker(speed)
        if item.get_closest_marker("long"):
            item.add_marker("slow")
