"""Devices: one interface to the core's operations, in float64, integers, simulation or an FPGA."""

import pkgutil
from collections import UserDict
from collections.abc import Callable
from os import PathLike
from pathlib import Path
from typing import Any

from tmesh.core.config import CoreConfig, core_config
from tmesh.core.devices.interface import Device, DeviceInfo
from tmesh.core.devices.tensor_core import TensorCore
from tmesh.support.errors import InvalidInput, LinkError, NotSupported
from tmesh.support.extras import suggest_install

__all__ = [
    "DEVICES",
    "Device",
    "DeviceInfo",
    "LinkError",
    "NotSupported",
    "TensorCore",
    "device_name",
    "open_device",
]


class _Constructors(UserDict[str, Any]):
    """Classes by name. One given as ``module:Class`` is imported when it is looked up."""

    def __getitem__(self, name: str) -> Callable[..., Device]:
        entry = self.data[name]
        return pkgutil.resolve_name(f"{__name__}.{entry}") if isinstance(entry, str) else entry


#: The devices' classes by name. `open_device` also takes ``netlist:VENDOR``, ``serial:PATH`` and
#: ``udp:HOST``.
DEVICES = _Constructors(
    reference="reference:ReferenceDevice",
    model="model:ModelDevice",
    verilator="verilator:VerilatorDevice",
    netlist="netlist:NetlistDevice",
)


def device_name(name: str) -> str:
    """Return `name` if `open_device` accepts it; else raise ``ValueError`` with the choices."""
    if not isinstance(name, str):
        raise InvalidInput(f"device must be a name, not {type(name).__name__}")
    kind, _, path = name.partition(":")
    if name not in DEVICES and not (kind in ("serial", "udp", "netlist") and path):
        known = ", ".join(DEVICES)
        raise InvalidInput(
            f"device must be one of {known}, netlist:VENDOR, serial:PATH, udp:HOST, not {name!r}"
        )
    return name


def choose_config(name: str, config: str, arithmetic: int) -> str | CoreConfig:
    """Return the configuration with which to open the device `name` for a swarm.

    `arithmetic` is the version of the core's arithmetic that the swarm uses. A simulated device
    gets `config` changed to that version. A board's version is fixed by its bitstream, so it gets
    `config` unchanged.
    """
    is_simulated = name.partition(":")[0] in DEVICES
    return core_config(config).with_arithmetic(arithmetic) if is_simulated else config


def open_device(
    name: str, config: str | CoreConfig | None = None, *, trace: str | Path | None = None
) -> Device:
    """Open a device by name. Close it after use, or use it as a context manager.

    ``reference`` computes in floating point, and ``model`` in the core's exact integers.
    ``verilator`` simulates the gateware. ``netlist`` simulates it after synthesis for an ECP5 FPGA,
    and ``netlist:ice40`` for an iCE40. ``serial:PATH`` and ``udp:HOST[:PORT]`` connect to a board.

    `config` is the core's configuration, or its name. If omitted, it is ``ecpix5`` for a board on
    UDP, and ``default`` otherwise. `trace` is the path of a waveform file to write, .vcd or .fst;
    only ``verilator`` supports it.

    Raises ``ValueError`` for an unknown device or configuration, or for a `trace` that is invalid
    or not supported. Raises `LinkError` if no board answers.
    """
    if not isinstance(trace, str | PathLike | None):
        raise InvalidInput(f"trace must be a path, not {trace!r}")
    if device_name(name) != "verilator" and trace is not None:
        raise InvalidInput(f"trace: device {name} has no waveform")
    if config is None:
        config = "ecpix5" if name.startswith("udp:") else "default"
    try:
        if trace is not None:
            return DEVICES["verilator"](config, Path(trace))
        if name in DEVICES:
            return DEVICES[name](config)
        if name.startswith("netlist:"):
            return DEVICES["netlist"](config, name.partition(":")[2])
    except ModuleNotFoundError as error:
        raise NotSupported(f"{name} needs {error.name}: {suggest_install('hw')}") from None
    kind, _, path = name.partition(":")
    from tmesh.core.devices.link import SerialDevice, UdpDevice

    return (UdpDevice if kind == "udp" else SerialDevice)(path, config)
