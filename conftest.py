"""Settings of all tests."""

import functools
import gc
import math
import os
import signal
import sys
import tomllib
from collections.abc import Iterable, Iterator
from importlib import metadata
from pathlib import Path
from unittest import mock

import pytest
import typer
from hypothesis import HealthCheck, given, settings, strategies

from tests.tiers import holds_essential, list_tiers
from tmesh.support.extensions import is_present
from tmesh.support.garbage import COLLECT_AFTER

# Examples are the same in each run, except in `make fuzz`, and a busy machine fails no test.
settings.register_profile(
    "tests",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    database=None,
    derandomize="TMESH_FUZZ" not in os.environ,
)
settings.load_profile("tests")

# The workers already fill the cores, and idle threads of OpenBLAS spin.
os.environ.setdefault("TMESH_THREADS", "1")
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")

gc.set_threshold(COLLECT_AFTER)

ROOT = Path(__file__).parent

#: The packages of the deleted extras, and those of their tests.
MISSING = {
    package
    for name in ("robots", "lab")
    if not is_present(f"tmesh_{name}")
    for package in (f"tmesh_{name}", "extras", f"extras.{name}")
}


@pytest.fixture(autouse=True, scope="session")
def _no_progress_lines() -> Iterator[None]:
    """A command that takes long prints its progress, so its output would depend on the load."""
    with mock.patch("tmesh.cli.report.watch.SILENCE", math.inf):
        yield


@pytest.fixture(autouse=True, scope="session")
def _build_commands_once() -> Iterator[None]:
    """Typer would build all commands again for each call of `tmesh`, in 25 ms."""
    build = functools.cache(typer.main.get_command_from_info)
    with mock.patch("typer.main.get_command_from_info", build):
        yield


@pytest.fixture(autouse=True, scope="session")
def _receive_signals() -> None:
    """A script's `&` ignores SIGINT, and `nohup` SIGHUP. A test that sends one would wait for ever.

    Child processes inherit an ignored signal, but get the default in place of a handler.
    """
    signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda number, frame: None)


@pytest.fixture(scope="session")
def pdk() -> None:
    """Skip a test without the files of the ASIC process."""
    folder = os.environ.get("PDK_ROOT", "")
    if not (folder and Path(folder, "ihp-sg13g2").exists()):
        pytest.skip("PDK_ROOT names no checkout of IHP-Open-PDK")


def pytest_sessionstart() -> None:
    """Stop if the installed entry points are old, since the extras would then seem deleted."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8")).get("project", {})
    installed = {(entry.group, entry.name, entry.value) for entry in metadata.entry_points()}
    for group, places in project.get("entry-points", {}).items():
        if not {(group, *entry) for entry in places.items()} <= installed:
            pytest.exit("the entry points in pyproject.toml have changed; run `make setup`")


class _Module(pytest.Module):
    """A file of tests, which is skipped if it imports an extra that this copy lacks."""

    def collect(self) -> Iterable[pytest.Item | pytest.Collector]:
        try:
            return super().collect()
        except self.CollectError as error:
            if (name := getattr(error.__cause__, "name", None)) in MISSING:
                # A test that imports this file must fail alike, and not find half of it.
                sys.modules.pop(".".join(self.path.relative_to(ROOT).with_suffix("").parts), None)
                pytest.skip(f"this copy lacks {name}")
            raise


def pytest_pycollect_makemodule(module_path: Path, parent: pytest.Collector) -> pytest.Module:
    return _Module.from_parent(parent, path=module_path)


def pytest_runtest_setup(item: pytest.Item) -> None:
    if "tmesh_robots" in MISSING and item.get_closest_marker("robots"):
        pytest.skip("this copy lacks tmesh_robots")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare `make test` the imports of what it leaves out. None leaves the decision to pytest."""
    is_make_test = config.option.markexpr == "essential"
    return (is_make_test and not holds_essential(collection_path)) or None


def pytest_collection_finish() -> None:
    """Hide the modules and the tests from the garbage collector, whose scan would take a second."""
    # At its first use, Hypothesis warns unless the collector sees the owner of its generator,
    # which would be hidden too.
    settings(max_examples=1)(given(strategies.none())(lambda _: None))()
    gc.freeze()


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        for tier in list_tiers(item):
            item.add_marker(tier)
