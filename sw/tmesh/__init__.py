"""T-MESH: Byzantine-tolerant agreement for robot swarms, computed on a fixed-point tensor core.

Public names are imported when they are first used, so that `import tmesh` is fast.
"""

import importlib
from typing import TYPE_CHECKING

from tmesh.compat.importer import serve_old_names

if TYPE_CHECKING:
    from tmesh.config import CoreConfig
    from tmesh.devices import Device, DeviceInfo, open_device
    from tmesh.errors import InvalidInput, LinkError, NotSupported, TMeshError
    from tmesh.fusion import (
        Attitude,
        Choice,
        Direction,
        Evidence,
        Frames,
        Fused,
        Map,
        Point,
        Sensor,
        Sightings,
        fuse,
    )
    from tmesh.node.client import Client
    from tmesh.node.node import Node
    from tmesh.numeric.states import bloch, density
    from tmesh.swarm import Result, Scenario
    from tmesh.swarm import run as run

__all__ = [
    "Attitude",
    "Choice",
    "Client",
    "CoreConfig",
    "Device",
    "DeviceInfo",
    "Direction",
    "Evidence",
    "Frames",
    "Fused",
    "InvalidInput",
    "LinkError",
    "Map",
    "Node",
    "NotSupported",
    "Point",
    "Result",
    "Scenario",
    "Sensor",
    "Sightings",
    "TMeshError",
    "bloch",
    "density",
    "fuse",
    "open_device",
    "run",
]

#: The modules that have the public names.
_MODULES = (
    "errors",
    "config",
    "numeric.states",
    "devices",
    "fusion",
    "swarm",
    "node.node",
    "node.client",
)


def __getattr__(name: str) -> object:
    """Import a public name on first use (PEP 562)."""
    if name in __all__:
        for module in _MODULES:
            attribute = getattr(importlib.import_module(f"tmesh.{module}"), name, None)
            if attribute is not None:
                globals()[name] = attribute
                return attribute
    raise AttributeError(f"module 'tmesh' has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})


serve_old_names()
