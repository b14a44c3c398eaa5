"""Encoding scenarios as the cells (parameter sets) of a campaign.

A cell includes hashes of the data files and plug-ins that its scenario reads.
"""

import contextlib
import hashlib
import json
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from tmesh.simulation.swarm import Scenario
from tmesh.simulation.swarm.paths import map_paths
from tmesh.simulation.swarm.stream import NO_CAMPAIGN
from tmesh.support import plugins
from tmesh.support.errors import InvalidInput, SimulationError, TMeshError
from tmesh.support.files import named


class _Cell(dict[str, Any]):
    """A dict that encodes one scenario of a campaign, and knows where to find its input files.

    The campaign stores results under a key made from the dict's entries. The `folders` to search
    are an attribute instead of an entry, so that moving the files does not change that key.
    """

    folders: tuple[Path, ...] = ()


def list_inputs(scenario: Scenario) -> list[Path]:
    """List the data files and plug-in source files that a scenario reads."""
    return [*_list_tables(scenario), *plugins.list_sources(_list_classes(scenario))]


def encode_cell(
    scenario: Scenario, folder: Path = Path(), digests: dict[Path, str] | None = None
) -> dict[str, Any]:
    """Encode a scenario as JSON values for a campaign, with hashes of its files and plug-ins.

    The result is called a *cell*. A campaign stores results under a key made from the cell. If a
    file or plug-in changes, the campaign therefore simulates the scenario again. Paths within
    `folder` are stored relative to it, so moving that folder keeps the stored results valid.

    `digests` caches the hashes of data files between calls. Raises `InvalidInput` if a data file is
    missing, or if the scenario is a stream.
    """
    if scenario.hertz is not None:
        raise InvalidInput(NO_CAMPAIGN)
    digests = {} if digests is None else digests
    tables = _list_tables(scenario)
    digests.update((path, _digest_table(path)) for path in tables if path not in digests)

    def name_from_folder(path: Path) -> Path:
        return path.relative_to(folder) if path.is_relative_to(folder) else path.absolute()

    values = json.loads(scenario.model_dump_json(exclude_defaults=True))
    cell = _Cell(
        scenario=_move_files(values, name_from_folder),
        # A run's key sorts all tables, but the order of this one decides which agents are drawn.
        kinds=[_move_class(name, name_from_folder) for name in scenario.byzantine],
        classes=plugins.digest(_list_classes(scenario)),
        files=[digests[path] for path in tables],
    )
    cell.folders = folder.absolute(), folder  # another machine may have a copy elsewhere
    return cell


def decode_cell(cell: Mapping[str, Any]) -> Scenario:
    """Rebuild the scenario that `encode_cell` encoded for a campaign.

    Raises `SimulationError` if a data file or plug-in on this machine does not match the hash
    recorded in `cell`.
    """
    folders = cell.folders if isinstance(cell, _Cell) else (Path(),)

    def find_file(path: Path) -> Path:
        paths = [folder / path for folder in folders]
        return next(filter(Path.is_file, paths), paths[0])

    scenario = Scenario.model_validate_json(json.dumps(_move_files(cell["scenario"], find_file)))
    _check_unchanged(cell, scenario)
    return scenario


@contextlib.contextmanager
def open_cell(cell: Mapping[str, Any]) -> Iterator[Scenario]:
    """Yield the scenario that a campaign encoded as `cell`, for one run inside a `with` block.

    Raises `SimulationError` if a plug-in fails, or if an input file has changed since the campaign
    started. Files are checked before and after the run.
    """
    scenario = decode_cell(cell)
    try:
        yield scenario
    except (Exception, SystemExit) as error:
        if not isinstance(error, TMeshError) and (reason := plugins.blame_plugin(error)):
            raise SimulationError(reason) from error
        raise
    _check_unchanged(cell, scenario)


def _move_files(values: Mapping[str, Any], move: Callable[[Path], Path]) -> dict[str, Any]:
    return map_paths(values, lambda name: str(move(Path(name))), partial(_move_class, move=move))


def _move_class(name: str, move: Callable[[Path], Path]) -> str:
    module, _, attribute = name.rpartition(":")
    return f"{move(Path(module))}:{attribute}" if module.endswith(".py") else name


def _check_unchanged(cell: Mapping[str, Any], scenario: Scenario) -> None:
    classes = _list_classes(scenario)
    tables = zip(_list_tables(scenario), cell["files"], strict=True)
    changed = [path for path, digest in tables if _digest_table(path) != digest]
    if plugins.digest(classes) != cell["classes"]:
        changed += plugins.list_sources(classes)
    elif not changed:
        return
    raise SimulationError(
        f"{', '.join(map(str, dict.fromkeys(changed))) or 'a plug-in'}: a worker has another "
        "version than the campaign started with; give all workers the same files, and restart them"
    )


def _list_classes(scenario: Scenario) -> list[type]:
    return [*map(scenario.find_adversary, scenario.byzantine), type(scenario.channel)]


def _list_tables(scenario: Scenario) -> list[Path]:
    names = scenario.evidence, scenario.edges, *(question.file for question in scenario.questions)
    return [Path(name) for name in names if name is not None]


def _digest_table(path: Path) -> str:
    with named(path):
        if not path.is_file():
            raise InvalidInput(f"{path.absolute()}: no such file; every worker must find it")
        with path.open("rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
