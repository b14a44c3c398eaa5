"""Checking that a command's output files are writable, and overwrite nothing that is needed."""

import os
from collections.abc import Container, Iterable, Mapping
from pathlib import Path

from tmesh.support.errors import InvalidInput
from tmesh.support.files import check_writable

#: The files of a node beside its secret key. A node that loses its journal may sign twice.
_NODE_FILES = (
    *("secret.key", "member.json", "node.toml", "swarm.json", "next.json", "beliefs.log"),
    *("*.journal", "*.certificates", "*.certificates-*", "*.lock", "node.log"),
    *("*.ledger", "*.ledger-*"),
    *("seals/*/*", "successors/*/*"),
)


def check_files(
    outputs: Mapping[str, Path | None],
    inputs: Iterable[Path | None] = (),
    node_files: Container[str] = (),
) -> None:
    """Check before a command starts that it can write its output files without doing harm.

    `outputs` maps each option's name to its path. Raises `InvalidInput` if an output would replace
    an input or another output, even through a link. Raises `FileError` if one cannot be written.

    Reserved files in any node's folder, such as its secret key, also raise `InvalidInput`.
    `node_files` lists the reserved file names that this command may write, such as "swarm.json".
    """
    roles = {_identify_file(path): f"the input {path}" for path in inputs if path is not None}
    wanted = {option: path for option, path in outputs.items() if path is not None}
    for option, path in wanted.items():
        if _is_stream(path):
            continue
        role = roles.setdefault(_identify_file(path), option)
        if _is_node_file(path, node_files):
            role = "a file of a node"
        if role != option:
            raise InvalidInput(f"{option} '{path}' would replace {role}; use another name")
    for path in wanted.values():
        check_writable(path)


def _is_node_file(path: Path, allowed: Container[str]) -> bool:
    """Tell whether `path` resolves to a reserved file in a node's folder, such as its key.

    The file names in `allowed` do not count.
    """
    target = _follow_links(path)
    return any(
        target.match(name) and os.path.lexists(target.parents[name.count("/")] / "secret.key")
        for name in _NODE_FILES
        if name not in allowed
    )


def _follow_links(path: Path) -> Path:
    return Path(os.path.realpath(path))  # `Path.resolve` raises for a loop of links


def _is_stream(path: Path) -> bool:
    """Tell whether a path is a terminal, a pipe or /dev/null, which several outputs may share."""
    try:
        return path.is_char_device() or path.is_fifo()
    except OSError:
        return False


def _identify_file(path: Path) -> object:
    """Return the inode of a file, or its resolved path if it does not exist yet."""
    target = _follow_links(path)
    try:
        status = target.stat()
    except OSError:
        return target
    return status.st_dev, status.st_ino
