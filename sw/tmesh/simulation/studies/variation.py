"""The table `[vary]` of a campaign file, and the scenario of each combination of its values."""

import math
import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Annotated, Any

from pydantic import BeforeValidator, Field

from tmesh.simulation.network import Channel
from tmesh.simulation.swarm import Scenario
from tmesh.simulation.swarm.paths import map_paths
from tmesh.support import plugins
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import Settings

#: The most values of a key.
MOST_VALUES = 10_000

#: The most parts of a dotted key.
MAX_DEPTH = 100

#: Tables whose keys are free text. A class's name, such as `shy.py:Shy`, may contain dots.
_FREE_TABLES = ("byzantine", "where", "edges_where", "rename")

Finite = Annotated[float, Field(allow_inf_nan=False)]


class Steps(Settings):
    """A range of values from `first` to `last`, inclusive, in equal steps."""

    first: Finite
    last: Finite
    step: Annotated[Finite, Field(gt=0)]

    def values(self) -> list[float]:
        """List all values, with whole numbers as integers."""
        steps = (self.last - self.first) / self.step + 1e-9
        if steps < 0:
            raise InvalidInput(f"last: {self.last:g} is below first, {self.first:g}")
        if steps >= MOST_VALUES:
            raise InvalidInput(f"steps: {steps + 1:.6g} values, over the limit of {MOST_VALUES:,}")
        digits = max(12, 3 - math.floor(math.log10(self.step)))
        numbers = range(math.floor(steps) + 1)
        values = (round(self.first + self.step * number, digits) for number in numbers)
        return [int(value) if value.is_integer() else value for value in values]


def _list_distinct(values: Any) -> Any:
    """Return the values to try for a varied key, given a list or a `first`/`last`/`step` table.

    Duplicates are dropped, since they would report the same runs twice.
    """
    if isinstance(values, dict):
        values = Steps(**values).values()
    if not isinstance(values, list | tuple):
        raise InvalidInput(f"it needs a list of values, not {values!r}")
    return list({repr(value): value for value in values}.values())


Values = Annotated[
    tuple[Any, ...],
    BeforeValidator(_list_distinct),
    Field(min_length=1, max_length=MOST_VALUES, strict=False),
]


def flatten_keys(table: Any) -> Any:
    """Flatten nested dicts into one dict with dotted keys, such as `topology.radius`.

    This undoes TOML's parsing of an unquoted dotted key into nested tables.
    """
    if not isinstance(table, dict):
        return table
    flat = dict[str, Any]()
    for key, values in _list_entries(table, ""):
        if key in flat:
            raise InvalidInput(f"{key}: it is varied twice")
        flat[key] = values
    return flat


def _list_entries(table: dict[str, Any], prefix: str) -> Iterator[tuple[str, Any]]:
    for name, values in table.items():
        key = f"{prefix}{name}"
        if key.count(".") >= MAX_DEPTH:
            raise InvalidInput(f"a key has more parts than the limit of {MAX_DEPTH}")
        if isinstance(values, dict) and values and not values.keys() & Steps.model_fields.keys():
            yield from _list_entries(values, f"{key}.")
        else:
            yield key, values


def vary_scenario(base: Scenario, chosen: Mapping[str, Any], sources: list[Path]) -> Scenario:
    """Return a copy of the scenario `base`, with some settings changed.

    `chosen` maps dotted keys, such as `topology.radius`, to their new values. The copy is validated
    once, after all changes.

    A new value may be the relative path of a data file or plug-in. Such a path is looked up next to
    each file in `sources`, in order. These are the campaign file and its scenario file.
    """
    values = {name: getattr(base, name) for name in base.model_fields_set}
    # A whole table goes first, or it would undo the change of one of its keys.
    for key in sorted(chosen, key=lambda key: key.count(".")):
        path = _split_key(key)
        if path[0] not in Scenario.model_fields:
            raise InvalidInput(f"a scenario has no key {path[0]!r}")
        change = map_paths(
            _nest_value(path, chosen[key]),
            lambda name: _find_table(name, sources),
            lambda name: _find_class(name, sources),
        )
        if len(path) > 1:
            values.setdefault(path[0], getattr(base, path[0]))
        if len(path) > 1 and path[0] == "channel" and isinstance(values["channel"], str):
            values["channel"] = Channel.of(values["channel"])
        values = _merge_change(values, change, len(path))
    if isinstance(kinds := values.get("byzantine"), dict):  # no agents of a kind are no entry
        values["byzantine"] = {kind: agents for kind, agents in kinds.items() if agents != 0}
    return type(base)(**values)


def _split_key(key: str) -> list[str]:
    parts = key.split(".")
    for depth, part in enumerate(parts[:-1], 1):
        if part in _FREE_TABLES:
            return [*parts[:depth], ".".join(parts[depth:])]
    return parts


def _nest_value(path: list[str], value: Any) -> dict[str, Any]:
    return {path[0]: _nest_value(path[1:], value) if path[1:] else value}


def _merge_change(table: object, change: dict[str, Any], depth: int) -> Any:
    """Return a copy of the nested settings `table`, with one value replaced.

    `change` is `depth` nested dicts with one key each. For example, ``{"a": {"b": 1}}`` with a
    `depth` of 2 sets the key ``a.b`` to 1. In a list, the key is the number of an entry.
    """
    if isinstance(table, tuple | list):
        by_number = {str(number): entry for number, entry in enumerate(table)}
        if missing := change.keys() - by_number.keys():
            raise InvalidInput(f"a list of length {len(table)} has no entry {missing.pop()!r}")
        return list(_merge_change(by_number, change, depth).values())
    if isinstance(table, Settings):
        table = {name: getattr(table, name) for name in table.model_fields_set}
    entries = dict(table) if isinstance(table, Mapping) else {}
    [(name, value)] = change.items()
    entries[name] = _merge_change(entries.get(name), value, depth - 1) if depth > 1 else value
    return entries


def _find_table(name: str, sources: list[Path]) -> str:
    paths = [source.parent / name for source in sources]
    return str(next(filter(os.path.isfile, paths), paths[0]))


def _find_class(name: str, sources: list[Path]) -> str:
    names = (plugins.beside(source, name) for source in sources)
    return next((located for located in names if located != name), name)
