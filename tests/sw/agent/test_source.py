"""Limits of the agent's source. `make mutants` changes it, and leaves these tests out."""

import ast
from pathlib import Path

import tmesh.agent

AGENT = Path(tmesh.agent.__file__).parent


def test_the_agent_imports_no_device_network_or_clock() -> None:
    allowed = {"agent", "errors", "finality", "genesis", "golden", "numeric", "sheaf", "wire"}
    allowed |= {"seam"}
    outside = {"abc", "cbor2", "collections", "dataclasses", "enum", "functools", "hashlib"}
    outside |= {"contextlib", "itertools", "numpy", "operator", "pathlib", "typing"}
    for path in AGENT.glob("*.py"):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            names = []
            if isinstance(node, ast.Import):
                names = [one.name for one in node.names]
            elif isinstance(node, ast.ImportFrom):
                names = [node.module or ""]
            for name in names:
                top, _, rest = name.partition(".")
                part = rest.partition(".")[0] if top == "tmesh" else top
                assert part in (allowed if top == "tmesh" else outside), f"{path.name}: {name}"
