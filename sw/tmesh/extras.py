"""Optional packages: whether they are installed, and the command that installs them."""

import importlib.util
import json
import shlex
import shutil
from pathlib import Path
from urllib.parse import unquote, urlsplit

from tmesh.errors import NotSupported


def suggest_install(extra: str) -> str:
    """Return the command that installs an extra. It names a source, as T-MESH is not on PyPI."""
    root = Path(__file__).parents[2]
    if (root / "sw" / "tmesh").is_dir():
        return f"pip install -e {shlex.quote(f'{root}[{extra}]')}"
    if source := _read_install_source():
        return f"pip install {shlex.quote(f'tmesh[{extra}] @ {source}')}"
    return f"pip install '.[{extra}]' in a checkout of T-MESH"


def _read_install_source() -> str | None:
    """Return the URL that the installer recorded (PEP 610), or None if it is unknown or gone."""
    from importlib import metadata  # too slow to import for every command

    try:
        origin = json.loads(metadata.distribution("tmesh").read_text("direct_url.json") or "{}")
        url: str = origin["url"]
        parts = urlsplit(url)
        if parts.scheme == "file" and not Path(unquote(parts.path)).exists():
            return None
        if repository := origin.get("vcs_info"):
            # The commit keeps pip from upgrading T-MESH along the way.
            url = f"{repository['vcs']}+{url}@{repository['commit_id']}"
    except (metadata.PackageNotFoundError, OSError, ValueError, KeyError, TypeError):
        return None
    return f"{url}#subdirectory={origin['subdirectory']}" if "subdirectory" in origin else url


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
