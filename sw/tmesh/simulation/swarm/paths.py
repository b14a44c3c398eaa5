"""Rewriting the file paths in a scenario's settings: those of data files and of plug-ins."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from tmesh.support import plugins

Rename = Callable[[str], str]


def map_paths(
    values: Mapping[str, Any], rename_table: Rename, rename_class: Rename
) -> dict[str, Any]:
    """Copy a scenario's unvalidated settings, and rewrite their references to files.

    `rename_table` rewrites the path of each data file. `rename_class` rewrites the name of each
    adversary and channel model, since such a name can point to a file: ``file.py:Class``.
    """
    mapped = dict(values)
    for key in ("evidence", "edges"):
        if isinstance(mapped.get(key), str):
            mapped[key] = rename_table(mapped[key])
    table, key = mapped, "question"
    while isinstance(table.get(key), dict):
        table[key] = question = dict(table[key])
        if isinstance(question.get("file"), str):
            question["file"] = rename_table(question["file"])
        table, key = question, "then"
    if isinstance(byzantine := mapped.get("byzantine"), dict):
        mapped["byzantine"] = {rename_class(name): agents for name, agents in byzantine.items()}
    channel = mapped.get("channel")
    if isinstance(channel, dict) and isinstance(channel.get("model"), str):
        mapped["channel"] = {**channel, "model": rename_class(channel["model"])}
    return mapped


def resolve_paths(values: Mapping[str, Any], source: Path) -> dict[str, Any]:
    """Copy a scenario's unvalidated settings, resolving paths from the folder of file `source`."""
    return map_paths(
        values, lambda name: str(source.parent / name), lambda name: plugins.beside(source, name)
    )
