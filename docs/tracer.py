"""Logs which functions of the project a process executes. `tables.py` runs it as `sitecustomize`.

A profiler would distort the measured times. Each function instead gets a first statement that looks
up its name in a set. A line of the log is a file and a function, separated by a tab.
"""

import ast
import builtins
import hashlib
import marshal
import os
import re
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import CodeType

#: Code that a compiler reads, or whose product is cached, can shape a result without being called.
#: Such a file counts as a whole, under the name `*`.
COMPILED_PATH = re.compile(r"^(hw|sim/tmesh_sim|sw/tmesh/core)/")
COMPILED_TEXT = re.compile(r"numba|support\.compiled")

ROOT = Path(os.environ["TRACED_ROOT"])
FOLDERS = os.environ["TRACED_FOLDERS"].split()
PLACE = Path(__file__).parent

logged = set[str]()
load_code = SourceFileLoader.get_code


def log_line(line: str) -> None:
    """Append a line to the log, which all processes of the command share."""
    logged.add(line)
    with (PLACE / "log").open("a", encoding="utf-8") as log:
        log.write(f"{line}\n")


def add_probes(source: str, path: str) -> ast.Module:
    """Parse a module, and let each function log its first call."""
    module = ast.parse(source)
    for node in list(ast.walk(module)):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            line = repr(f"{path}\t{node.name}")
            (probe,) = ast.parse(f"{line} in __logged__ or __log_line__({line})").body
            node.body.insert(ast.get_docstring(node) is not None, probe)
    return module


def load_traced_code(loader: SourceFileLoader, name: str) -> CodeType | None:
    """Return a module's code. Later processes of the command find the probed code in a cache."""
    path = Path(os.path.relpath(loader.path, ROOT)).as_posix()
    if path.partition("/")[0] not in FOLDERS:
        return load_code(loader, name)
    source = loader.get_source(name) or ""
    if COMPILED_PATH.search(path) or COMPILED_TEXT.search(source):
        log_line(f"{path}\t*")
        return load_code(loader, name)
    log_line(f"{path}\t")
    cache = PLACE / hashlib.sha256(path.encode()).hexdigest()
    if not cache.exists():
        code = compile(add_probes(source, path), loader.path, "exec")
        draft = cache.with_suffix(f".{os.getpid()}")
        draft.write_bytes(marshal.dumps(code))
        draft.replace(cache)
    return marshal.loads(cache.read_bytes())


vars(builtins).update(__logged__=logged, __log_line__=log_line)
SourceFileLoader.get_code = load_traced_code
