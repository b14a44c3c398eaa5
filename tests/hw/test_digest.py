"""The digest of a build depends on the sources of the circuit, and on no others."""

import ast

from tests.sources import MODULES
from tmesh_hw.digest import SOURCES
from tmesh_robots.unit_set import POSE_UNITS

HOST = "tmesh.", "tmesh_robots."


def test_the_digest_has_all_that_the_gateware_imports() -> None:
    covered = {source.removesuffix(".py") + "/" for source in (*SOURCES, *POSE_UNITS.sources)}
    gateware = "tmesh_hw", "tmesh_robots.hw"
    for path in (path for name, path in MODULES.items() if name.startswith(gateware)):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.ImportFrom) and (node.module or "").startswith(HOST):
                for alias in node.names:
                    name = f"{node.module}.{alias.name}.".replace(".", "/")
                    # The helpers change no circuit, only texts of errors, files and pictures.
                    helpers = "tmesh/support/", "tmesh/core/devices/unit_sets/"
                    assert name.startswith((*covered, *helpers)), (path.name, name)
