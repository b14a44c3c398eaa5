"""The package is sans-IO, and independent of the agent of *rounds*."""

import ast
from pathlib import Path

import tmesh


def collect_imports(package: str) -> set[str]:
    """Return the packages that a package imports; those of T-MESH without their prefix."""
    names = set[str]()
    for path in (Path(tmesh.__file__).parent / package).glob("*.py"):
        for node in ast.walk(ast.parse(path.read_bytes())):
            if isinstance(node, ast.Import):
                names |= {alias.name for alias in node.names}
            elif isinstance(node, ast.ImportFrom):
                names |= {f"{node.module}.{alias.name}" for alias in node.names}
    assert names
    return {name.removeprefix("tmesh.").partition(".")[0] for name in names}


def test_sections_import_no_device_network_clock_or_randomness() -> None:
    allowed = {"errors", "finality", "fusion", "genesis", "seam", "sections", "wire"}
    allowed |= {"config", "cbor2", "collections", "dataclasses", "enum", "functools", "hashlib"}
    allowed |= {"abc", "itertools", "operator", "struct", "typing", "unicodedata"}
    assert collect_imports("sections") <= allowed


def test_the_two_agents_do_not_import_each_other() -> None:
    assert "agent" not in collect_imports("sections")
    assert "sections" not in collect_imports("agent")
