"""The engine: gateware that receives command packets, and hands them to the units."""

from typing import Any

from tmesh.core.config import CoreConfig
from tmesh_hw import older
from tmesh_hw.matrix import Core

from .engine import Engine

__all__ = ["Engine", "component"]


def component(config: CoreConfig, digest: int = 0) -> Any:
    """Build the top-level hardware component for the configuration `config`.

    If `config.has_engine`, this is an `Engine` or a `MicrocodedEngine`, which receive commands as
    packets. Otherwise it is a `Core`, which receives each command as one wide word.

    `digest` is a 128-bit number by which an engine identifies its build to the host.
    """
    if config.microcoded:
        return older.MicrocodedEngine(config=config, digest=digest)
    if config.has_engine:
        return Engine(config=config, digest=digest)
    return Core(config=config)
