"""Optional packages: whether they are installed, and the command that installs them."""

import importlib.util
import shlex
import shutil
from pathlib import Path

from tmesh.errors import NotSupported


def suggest_install(extra: str) -> str:
    """Return the command that installs an extra. It names a path, as T-MESH is not on PyPI."""
    root = Path(__file__).parents[2]
    if (root / "sw" / "tmesh").is_dir():
        return f"pip install -e {shlex.quote(f'{root}[{extra}]')}"
    return f"pip install '.[{extra}]' in a checkout of T-MESH"


def require_package(package: str, extra: str, purpose: str) -> None:
    """Raise `NotSupported`, with the remedy, unless `package` is installed."""
    if importlib.util.find_spec(package) is None:
        raise NotSupported(f"{purpose} needs {package}: {suggest_install(extra)}")


def diagnose_verilator() -> str | None:
    """Return what the Verilated core lacks on this machine, with the remedy, or None."""
    for package in ("verilator", "amaranth", "pyosys"):
        if importlib.util.find_spec(package) is None:
            return f"{package}: {suggest_install('hw')}"
    for tool in ("g++", "make", "perl"):
        if shutil.which(tool) is None:
            return f"{tool} (Debian: apt-get install {tool})"
    return None
