"""The digest of a build depends on the sources of the circuit, and on no others."""

import ast

from tests.sources import MODULES
from tmesh_hw.digest import SOURCES

HOST = "tmesh.", "tmesh_robots."


def test_the_digest_has_all_that_the_gateware_imports() -> None:
    covered = {source.removesuffix(".py") + "/" for source in SOURCES}
    gateware = "tmesh_hw", "tmesh_robots.hw"
    for path in (path for name, path in MODULES.items() if name.startswith(gateware)):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.ImportFrom) and (node.module or "").startswith(HOST):
                for alias in node.names:
                    name = f"{node.module}.{alias.name}.".replace(".", "/")
                    # The helpers change no circuit, only texts of errors, files and pictures.
                    assert name.startswith((*covered, "tmesh/support/")), (path.name, name)
