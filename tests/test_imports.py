"""Modules depend on each other in one direction, and light ones load no heavy packages."""

import ast
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import networkx as nx
import pytest

ROOT = Path(__file__).parents[1]
MODULES = {
    ".".join(path.relative_to(ROOT / top).with_suffix("").parts).removesuffix(".__init__"): path
    for top in ("hw", "sim", "sw")
    for path in (ROOT / top).rglob("*.py")
}


def imported(name: str, path: Path) -> Iterator[str]:
    """Modules of ours that a module imports, also inside of functions."""
    package = name.split(".") if path.name == "__init__.py" else name.split(".")[:-1]
    tree = ast.parse(path.read_text(encoding="utf-8"))
    for branch in [node for node in ast.walk(tree) if isinstance(node, ast.If)]:
        if "TYPE_CHECKING" in ast.unparse(branch.test):
            branch.body = [ast.Pass()]
    for node in ast.walk(tree):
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


def test_no_module_imports_itself_through_others(graph) -> None:
    assert graph.number_of_edges() > 500
    assert [some for some in nx.strongly_connected_components(graph) if len(some) > 1] == []


#: The rooms, from the bottom up. Any other module is a helper at the bottom.
LAYERS = (
    "numeric isa golden tuned link devices tmesh_hw tmesh_sim monogamy",
    "sheaf fusion tables",
    "wire storage ledger",
    "genesis finality",
    "agent sections evaluator",
    "network adversaries swarm campaigns protocols",
    "node ros",
    "report",
    "experiments",
    "compat cli __main__ tmesh",
)


def find_layer(module: str) -> int:
    room = module.removeprefix("tmesh.").partition(".")[0]
    return next((level for level, rooms in enumerate(LAYERS) if room in rooms.split()), 0)


def test_no_module_imports_a_higher_layer(graph) -> None:
    upwards = {
        (name, other)
        for name, other in graph.edges
        if other != "tmesh" and find_layer(other) > find_layer(name)
    }
    # A scenario is an entry point: it accepts the keys of earlier releases.
    assert upwards == {
        ("tmesh.simulation.swarm.scenario", "tmesh.legacy.first_release.scenario_keys")
    }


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
