"""Modules depend on each other in one direction, and light ones load no heavy packages."""

import ast
import collections
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import networkx as nx
import pytest

from tests.sw.node.links import find_free_port
from tmesh.cli import main

ROOT = Path(__file__).parents[1]
MODULES = {
    ".".join(path.relative_to(ROOT / top).with_suffix("").parts).removesuffix(".__init__"): path
    for top in ("hw", "sim", "sw")
    for path in (ROOT / top).rglob("*.py")
}


def walk_statements(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the statements at all depths, except those that only a type checker reads."""
    yield node
    is_typing = isinstance(node, ast.If) and "TYPE_CHECKING" in ast.unparse(node.test)
    for child in node.orelse if is_typing else ast.iter_child_nodes(node):
        if not isinstance(child, ast.expr):
            yield from walk_statements(child)


def imported(name: str, path: Path) -> Iterator[str]:
    """Modules of ours that a module imports, also inside of functions."""
    package = name.split(".") if path.name == "__init__.py" else name.split(".")[:-1]
    for node in walk_statements(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            yield from (one.name for one in node.names)
        elif isinstance(node, ast.ImportFrom):
            above = package[: len(package) - node.level + 1] if node.level else []
            base = ".".join([*above, *filter(None, [node.module])])
            members = [f"{base}.{one.name}" for one in node.names]
            yield from (one if one in MODULES else base for one in members)


@pytest.fixture(scope="module")
def graph() -> nx.DiGraph:
    """An edge leads from each module to each of ours that it imports."""
    return nx.DiGraph(
        (name, other)
        for name, path in MODULES.items()
        for other in imported(name, path)
        if other in MODULES and other != name
    )


#: The rooms, from the bottom up. `tmesh` itself is the entry point above them.
ROOMS = ("support", "core", "fusion", "consensus", "formats", "node", "simulation", "cli", "legacy")

#: The modules of the product that may import `legacy`, each inside of a function.
REACH_LEGACY = {
    # The two interfaces
    "tmesh.node.protocols",
    "tmesh.simulation.swarm.protocols",
    # Entry points that take files or flags of earlier releases
    "tmesh.cli.journal",
    "tmesh.cli.run",
    "tmesh.cli.verify",
    # Frames in arithmetic 1 and 2
    "tmesh.cli.report.run_picture",
    "tmesh.cli.report.run_stages",
    "tmesh.fusion.frames",
    # Classes with released attributes or pickles
    "tmesh.consensus.finality.certificate",
    "tmesh.consensus.genesis.genesis",
    "tmesh.poses.trails.frontend.trail",
    "tmesh.simulation.swarm.released",
    # Classes with calls on resident states, or on the older sweep unit
    "tmesh.core.devices.client",
    "tmesh.core.devices.resident",
    "tmesh.core.devices.golden_engine",
}

#: The models of the legacy gateware, and the packages and modules that may import them.
LEGACY_MODELS = ("tmesh.legacy.resident", "tmesh.legacy.sweeps")
MODEL_USERS = ("tmesh_hw.legacy", "tmesh_hw.asic.operands", "tmesh_sim")


def is_within(module: str, *packages: str) -> bool:
    return f"{module}.".startswith(tuple(f"{package}." for package in packages))


def find_level(module: str) -> int:
    """Return the position of a module's room. The gateware and its simulator count as `core`."""
    if is_within(module, "tmesh_hw", "tmesh_sim"):
        return ROOMS.index("core")
    room = module.removeprefix("tmesh.").partition(".")[0]
    return ROOMS.index(room) if room in ROOMS else len(ROOMS)


def list_importers(graph: nx.DiGraph, package: str, *exempt: str) -> set[str]:
    """List the modules outside `package` and `exempt` that import from `package`."""
    importers = {name for name, other in graph.edges if is_within(other, package)}
    return {name for name in importers if not is_within(name, package, *exempt)}


def test_the_package_has_only_its_rooms() -> None:
    children = {name.split(".")[1] for name in MODULES if name.startswith("tmesh.")}
    assert children == {*ROOMS, "__main__"}


@pytest.fixture(scope="module")
def downwards(graph) -> nx.DiGraph:
    """The graph without the imports on demand, which the tests below list."""
    on_demand = [
        (name, other)
        for name, other in graph.edges
        if (name in REACH_LEGACY and is_within(other, "tmesh.legacy"))
        or (is_within(name, *MODEL_USERS) and is_within(other, *LEGACY_MODELS))
        or (name == "tmesh.node.faults" and is_within(other, "tmesh.simulation"))
        or (name == "tmesh.cli.protocols" and is_within(other, "tmesh_lab"))
    ]
    return nx.restricted_view(graph, [], on_demand)


def test_no_module_imports_itself_through_others(downwards) -> None:
    assert downwards.number_of_edges() > 500
    assert [some for some in nx.strongly_connected_components(downwards) if len(some) > 1] == []


def test_no_module_imports_a_higher_room(downwards) -> None:
    upwards = {
        (name, other)
        for name, other in downwards.edges
        if find_level(other) > find_level(name) and other != "tmesh"
    }
    assert upwards == set()


#: The parts of `tmesh.poses.trails`, from the bottom up. Its other modules lie above them.
TRAIL_PARTS = "messages frontend graph solver integrity acquisition tracking"


def test_no_part_of_trails_imports_a_higher_one(graph) -> None:
    parts = [f"tmesh.poses.trails.{part}" for part in TRAIL_PARTS.split()]
    for level, part in enumerate(parts, 1):
        imports = {other for name, other in graph.edges if is_within(name, part)}
        imports = {other for other in imports if is_within(other, "tmesh.poses.trails")}
        assert imports
        assert {other for other in imports if not is_within(other, *parts[:level])} == set(), part


def test_only_interfaces_entry_points_and_released_attributes_reach_legacy(graph) -> None:
    importers = list_importers(graph, "tmesh.legacy", "tmesh_lab", *MODEL_USERS)
    assert importers == {"tmesh", *REACH_LEGACY}


def test_only_commands_reach_the_lab(graph) -> None:
    """`tmesh measure` and `tmesh check` find theirs by name."""
    assert list_importers(graph, "tmesh_lab") == {"tmesh.cli.protocols"}


def test_only_the_lists_of_units_reach_the_legacy_gateware(graph) -> None:
    importers = list_importers(graph, "tmesh_hw.legacy", "tmesh.legacy", "tmesh_lab", "tmesh_sim")
    assert importers == {
        *("tmesh_hw.engine", "tmesh_hw.engine.wirings", "tmesh.core.devices.verilator"),
        *("tmesh_hw.catalogue", "tmesh_hw.eigen.solver", "tmesh_hw.ip.pace"),
        *("tmesh_hw.asic.operands", "tmesh_hw.synthesis.timing"),
    }


@pytest.mark.parametrize("room", ["tmesh.consensus", "tmesh.legacy.rounds.agent"])
def test_agents_import_no_device_network_clock_or_randomness(room: str) -> None:
    unwanted = ("asyncio", "os", "random", "socket", "subprocess", "threading", "time")
    unwanted += ("tmesh.core.devices", "tmesh.node", "tmesh.simulation")
    names = [name for name in MODULES if is_within(name, room)]
    imports = {(name, other) for name in names for other in imported(name, MODULES[name])}
    assert {pair for pair in imports if is_within(pair[1], *unwanted)} == set()


#: The modules of all rooms but `legacy`. The bridge to ROS 2 needs an extra.
PRODUCT = [
    name
    for name in MODULES
    if is_within(name, *(f"tmesh.{room}" for room in ROOMS[:-1])) and ".ros." not in name
]

#: Programs, each with the rooms that it must not load besides `legacy` and the lab.
PROGRAMS = {
    "fuse": (
        """
seen = tmesh.Sightings({"a": [1, 0, 0], "b": [0, 2, 0], "c": [0, 0, 3], "d": [4, 4, 1]})
assert tmesh.fuse([seen] * 4).backed
""",
        ("consensus", "node", "simulation", "cli"),
    ),
    "trail": (
        """
from tmesh.poses.trails.sample import record_sample
assert tmesh.fuse(record_sample(), faults=1).value is not None
""",
        ("consensus", "node", "simulation", "cli"),
    ),
    "node": (
        """
async def decide():
    async with tmesh.Node("robot") as node:
        assert (await node.decide("pad", {"east": 1.0})).value == "east"
        assert list((await node.decide("meet", tmesh.Point([1, 2, 3]))).value) == [1, 2, 3]
        assert node.status()["certificates"] == 2
asyncio.run(decide())
""",
        ("simulation", "cli"),
    ),
    "run": (
        """
scenario = tmesh.Scenario(agents=4, device="model", question={"kind": "point"})
assert tmesh.run(scenario).decided
""",
        ("node.node", "cli"),
    ),
    "every module": (
        f"""
for name in {PRODUCT}:
    importlib.import_module(name)
""",
        (),
    ),
}


@pytest.mark.slow
@pytest.mark.slow_cases(name=["fuse", "run", "trail", "node"])
@pytest.mark.parametrize("name", PROGRAMS)
def test_the_product_loads_only_the_table_of_old_paths_from_legacy(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert main(["node", "init", "robot", "--address", f"127.0.0.1:{find_free_port()}"]) == 0
    assert main(["genesis", "robot/member.json", "--output", "robot/swarm.json"]) == 0
    program, rooms = PROGRAMS[name]
    program = f"import asyncio, importlib, sys, tmesh\n{program}\nprint(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    unwanted = ["tmesh_lab", "tmesh.legacy", *(f"tmesh.{room}" for room in rooms)]
    loaded = {module for module in done.stdout.split() if is_within(module, *unwanted)}
    # A node checks its bits for frames, whose default arithmetic is the older one.
    loaded -= {module for module in loaded if name == "node" and ".legacy.frames" in module}
    assert loaded == {"tmesh.legacy", "tmesh.support.importer", "tmesh.support.old_paths"}


@pytest.mark.slow
def test_importing_legacy_changes_no_class_or_function_of_the_product() -> None:
    legacy = [name for name in MODULES if is_within(name, "tmesh.legacy")]
    program = f"""
import importlib, inspect
def list_members():
    modules = [vars(importlib.import_module(name)) for name in {PRODUCT}]
    classes = [vars(each) for names in modules for each in names.values() if inspect.isclass(each)]
    spaces = [*modules, *(names for names in classes if "tmesh" in names.get("__module__", ""))]
    return [[each for each in names.values() if inspect.isroutine(each)] for names in spaces]
before = list_members()
for name in {legacy}:
    importlib.import_module(name)
assert list_members() == before
"""
    subprocess.run([sys.executable, "-c", program], check=True)


def test_public_classes_outside_legacy_have_distinct_names() -> None:
    """The classes of ROS messages bear the names that ROS gives them."""
    exempt = ("tmesh.legacy", "tmesh_hw.legacy", "tmesh.poses.ros.messages")
    homes = collections.defaultdict(set)
    for name, path in MODULES.items():
        for node in ast.parse(path.read_text(encoding="utf-8")).body:
            if (
                isinstance(node, ast.ClassDef)
                and node.name[0] != "_"
                and not is_within(name, *exempt)
            ):
                homes[node.name].add(name)
    shared = {name: modules for name, modules in homes.items() if len(modules) > 1}
    # Amaranth writes the name of the frames' enumeration into each circuit, and so into its digest.
    assert shared == {"Kind": {"tmesh.core.isa.frames", "tmesh.fusion.kind"}}


HEAVY = "numba networkx pydantic cryptography matplotlib scipy amaranth"


@pytest.mark.parametrize(
    ("modules", "unwanted"),
    [
        ("tmesh", f"numpy {HEAVY}"),
        ("tmesh.cli", f"numpy {HEAVY}"),
        ("tmesh.core.isa.commands, tmesh.core.config, tmesh.core.numeric", HEAVY),
    ],
)
def test_light_modules_load_no_heavy_packages(modules: str, unwanted: str) -> None:
    program = f"import sys, {modules}; print(*sorted(set({unwanted.split()}) & set(sys.modules)))"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert (done.stdout.strip(), done.stderr) == ("", "")
