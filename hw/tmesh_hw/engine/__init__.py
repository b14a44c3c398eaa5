"""The engine: packets in, packets out, with states that stay on the chip."""

from typing import Any

from tmesh.config import CoreConfig

from tmesh_hw.matrix import Core
from tmesh_hw.microcode import MicrocodedEngine

from .engine import Engine

__all__ = ["Engine", "component"]


def component(config: CoreConfig, digest: int = 0) -> Any:
    """Build the top component of a configuration. `digest` identifies the build.

    A configuration with resident states or links has an `Engine` or a `MicrocodedEngine`, which
    take packets. Any other has a `Core`, which takes a whole command in one word.
    """
    if config.microcoded:
        return MicrocodedEngine(config=config, digest=digest)
    if config.has_engine:
        return Engine(config=config, digest=digest)
    return Core(config=config)
