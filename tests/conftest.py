"""Settings of all tests."""

import functools
import gc
import math
import os
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import pytest
import typer
from hypothesis import HealthCheck, settings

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

#: All tests below a folder of these names are slow, so `make test` spends its time on the product.
SLOW_FOLDERS = {"compat", "lab", "legacy"}

#: The tests of what surrounds the main job, by their folder. `make slow` runs them. Unlike slow
#: tests, they are quick enough to run against each mutant.
PERIPHERAL = {
    ".": "fuzz proofs",
    "hw": "asic boards engine/test_imports.py ethernet export ip link synthesis vendor",
    "sim": "test_cells.py test_harness.py test_signed.py",
    "sw": "core/devices/test_arguments.py core/link fusion/maps support",
    "sw/cli": "test_campaign_files.py test_fuse_graphs.py test_fuse_maps.py test_node.py "
    "test_run_questions.py",
    "sw/consensus/sections": "test_aggregation.py test_hostile_load.py test_memory.py",
    "sw/node": "handover test_aggregate_nodes.py test_long_messages.py test_maps.py "
    "test_perturbations.py test_start_and_stop.py test_warm_up.py",
    "sw/simulation": "campaigns network studies",
    "sw/simulation/swarm": "test_maps.py test_maps_on_cores.py test_questions.py "
    "test_radio_runs.py test_sites.py test_unused.py",
}
PERIPHERAL_PATHS = {
    (Path(__file__).parent / folder / name).resolve(strict=True)
    for folder, names in PERIPHERAL.items()
    for name in names.split()
}

# The workers already fill the cores, and idle threads of OpenBLAS spin.
os.environ.setdefault("TMESH_THREADS", "1")
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")

gc.set_threshold(COLLECT_AFTER)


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


@pytest.fixture(scope="session")
def pdk() -> None:
    """Skip a test without the files of the ASIC process."""
    folder = os.environ.get("PDK_ROOT", "")
    if not (folder and Path(folder, "ihp-sg13g2").exists()):
        pytest.skip("PDK_ROOT names no checkout of IHP-Open-PDK")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare `make test` the imports of what it leaves out. None leaves the decision to pytest."""
    is_left_out = collection_path.name in SLOW_FOLDERS or collection_path in PERIPHERAL_PATHS
    is_make_test = config.option.markexpr == "not slow and not peripheral"
    return (is_left_out and is_make_test) or None


def pytest_collection_finish() -> None:
    """Hide the modules and the tests from the garbage collector, whose scan would take a second."""
    gc.freeze()


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark the tests by `slow_cases`, `long_cases` and their paths. A long test is slow, too."""
    for item in items:
        arguments = item.callspec.params if hasattr(item, "callspec") else {}
        for speed in ("slow", "long"):
            for marker in item.iter_markers(f"{speed}_cases"):
                if any(arguments.get(name) in values for name, values in marker.kwargs.items()):
                    item.add_marker(speed)
        folders = item.nodeid.partition("::")[0].split("/")
        if item.get_closest_marker("long") or SLOW_FOLDERS.intersection(folders):
            item.add_marker("slow")
        if "legacy" in folders and "frames" not in folders:  # the default arithmetic needs those
            item.add_marker("frozen")
        if PERIPHERAL_PATHS.intersection([item.path, *item.path.parents]):
            item.add_marker("peripheral")
