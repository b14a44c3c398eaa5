"""The folders that hold the packages, and the file of each module."""

import subprocess
from pathlib import Path

ROOT = Path(__file__).parents[1]

#: The folder of each top-level package.
TOPS = {
    "tmesh": "sw",
    "tmesh_hw": "hw",
    "tmesh_sim": "sim",
    "tmesh_robots": "extras/robots",
    "tmesh_lab": "extras/lab",
}

#: The file of each module.
MODULES = {
    ".".join(path.relative_to(ROOT / top).with_suffix("").parts).removesuffix(".__init__"): path
    for package, top in TOPS.items()
    for path in sorted((ROOT / top / package).rglob("*.py"))
}


def archive_sources(commit, folders):
    """Return a tar file with those of the `folders` that a commit has."""
    command = ["git", "ls-tree", "--name-only", commit, *folders]
    present = subprocess.check_output(command, cwd=ROOT, text=True).split()
    return subprocess.check_output(["git", "archive", commit, *present], cwd=ROOT)
