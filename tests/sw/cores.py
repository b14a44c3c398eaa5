"""Cores that no user opens: the one in float64, and a chip without gateware."""

import tmesh
from tmesh.core.config import DEFAULT_ENGINE
from tmesh.core.devices import attach_core
from tmesh.core.devices.precompile import ModelledConnection
from tmesh.core.devices.software import open_float64


def open_named(name, config=DEFAULT_ENGINE):
    """Open a device of `open_core`, or `float64`."""
    return open_float64(config) if name == "float64" else tmesh.open_core(name, config)


def open_modelled(config=DEFAULT_ENGINE):
    """Return a core whose driver sends its packets to the golden model of an engine."""
    return attach_core(ModelledConnection(config))
