"""The digest of a build depends on the sources of the circuit, and on no others."""

import ast
from pathlib import Path

import tmesh_hw
from tmesh_hw.digest import SOURCES


def test_the_digest_has_all_that_the_gateware_imports() -> None:
    covered = {source.removesuffix(".py") + "/" for source in SOURCES}
    for path in Path(str(tmesh_hw.__file__)).parent.rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("tmesh."):
                for alias in node.names:
                    name = f"{node.module}.{alias.name}.".replace(".", "/")
                    # The helpers change no circuit, only texts of errors, files and pictures.
                    assert name.startswith((*covered, "tmesh/support/")), (path.name, name)
