"""Which target runs a test. A test has the slowest tier that its marks or its path give it.

- Without a tier, `make test` runs it.
- `peripheral`: `make slow` runs it, but it is quick enough to run against each mutant.
- `slow`: `make slow` runs it. Most tests that take two seconds or more have this tier.
- `long`: only `make long` runs it, outside CI.

The marks `slow_cases` and `long_cases` give a tier to each case in which *any* of the named
arguments has a listed value. For a combination of arguments, mark a `pytest.param`.
"""

from pathlib import Path

import pytest

#: For each tier, its files and folders by the folder that holds them.
_TABLE = {
    "peripheral": {
        ".": "fuzz proofs",
        "hw": "asic boards engine/test_imports.py ethernet export ip link synthesis vendor",
        "sim": "test_cells.py test_harness.py test_signed.py",
        "sw": "core/devices/test_arguments.py core/link poses/maps support",
        "sw/cli": "test_campaign_files.py test_fuse_graphs.py test_fuse_maps.py test_node.py "
        "test_run_questions.py",
        "sw/consensus/sections": "test_aggregation.py test_hostile_load.py test_memory.py",
        "sw/node": "handover test_aggregate_nodes.py test_long_messages.py test_maps.py "
        "test_perturbations.py test_start_and_stop.py test_warm_up.py",
        "sw/simulation": "campaigns network studies",
        "sw/simulation/swarm": "test_maps.py test_maps_on_cores.py test_questions.py "
        "test_radio_runs.py test_sites.py test_unused.py",
    },
    # The default arithmetic needs sw/legacy/frames, so CI runs those tests.
    "slow": {".": "compat lab sw/legacy"},
    "long": {
        ".": "hw/legacy lab/legacy proofs/legacy sim/legacy",
        "lab": "test_baselines.py",
        "sw/legacy": "ledger resident rounds test_monogamy.py test_questions_on_cores.py "
        "test_sheaf.py",
    },
}

#: The slow tests of these files and folders are long. They concern only the application.
_LONG_IF_SLOW = {
    (Path(__file__).parent / name).resolve(strict=True)
    for name in (
        "hw/relax",
        "proofs/test_relax.py",
        "sw/core/relax",
        "sw/poses/bags/test_bag_trails.py",
        "sw/poses/trails/test_public_data.py",
    )
}

PATHS = {
    (Path(__file__).parent / folder / name).resolve(strict=True): tier
    for tier, folders in _TABLE.items()
    for folder, names in folders.items()
    for name in names.split()
}


def list_tiers(item: pytest.Item) -> set[str]:
    """Return the marks that a test gets from its path and arguments. A long one is slow, too."""
    tiers = {PATHS[path] for path in (item.path, *item.path.parents) if path in PATHS}
    arguments = item.callspec.params if hasattr(item, "callspec") else {}
    for tier in "slow", "long":
        for mark in item.iter_markers(f"{tier}_cases"):
            if any(arguments.get(name) in values for name, values in mark.kwargs.items()):
                tiers.add(tier)
    is_slow = "slow" in tiers or item.get_closest_marker("slow")
    if is_slow and not _LONG_IF_SLOW.isdisjoint([item.path, *item.path.parents]):
        tiers.add("long")
    return tiers | {"slow"} if "long" in tiers or item.get_closest_marker("long") else tiers
