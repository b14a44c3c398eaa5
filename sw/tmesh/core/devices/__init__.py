"""Devices: one interface to the core's operations, in float64, integers, simulation or an FPGA."""

import pkgutil
from collections import UserDict
from collections.abc import Callable
from os import PathLike
from pathlib import Path
from typing import Any

from tmesh.core.config import CoreConfig, core_config
from tmesh.core.devices.commands import TensorCore
from tmesh.core.devices.interface import Device, DeviceInfo
from tmesh.core.tiers import log_older_design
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

#: The seconds for which a board may be silent, by default.
TIMEOUT = 5.0


class _Constructors(UserDict[str, Any]):
    """Classes by name. One given as ``module:Class`` is imported when it is looked up."""

    def __getitem__(self, name: str) -> Callable[..., Device]:
        if isinstance(entry := self.data[name], str):
            entry = self.data[name] = pkgutil.resolve_name(f"{__name__}.{entry}")
        return entry


#: The devices' classes by name. `open_device` also takes ``netlist:VENDOR``, ``serial:PATH``,
#: ``udp:HOST`` and ``pynq:BITSTREAM``.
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
    if name not in DEVICES and not ((is_board(name) or kind == "netlist") and path):
        known = ", ".join(DEVICES)
        raise InvalidInput(
            f"device must be one of {known}, netlist:VENDOR, serial:PATH, udp:HOST, "
            f"pynq:BITSTREAM, not {name!r}"
        )
    return name


def is_board(name: str) -> bool:
    """Tell whether the device `name` is a board, whose bitstream fixes its configuration."""
    return isinstance(name, str) and name.startswith(("serial:", "udp:", "pynq:"))


def choose_config(name: str, config: str, arithmetic: int) -> str | CoreConfig | None:
    """Return the configuration with which to open the device `name` for a swarm.

    `arithmetic` is the version of the core's arithmetic that the swarm uses. A simulated device
    gets `config` changed to that version. A board's version is fixed by its bitstream, so it gets
    `config` unchanged. In place of ``default`` it gets None, and tells its own configuration.
    """
    if is_board(name):
        return None if config == "default" else config
    return core_config(config).with_arithmetic(arithmetic)


def open_device(
    name: str,
    config: str | CoreConfig | None = None,
    *,
    trace: str | Path | None = None,
    timeout: float = TIMEOUT,
) -> Device:
    """Open any design, older ones too. New programs should use `tmesh.open_core`.

    ``reference`` computes in floating point, and ``model`` in the core's exact integers.
    ``verilator`` simulates the gateware. ``netlist`` simulates it after synthesis for an ECP5 FPGA,
    and ``netlist:ice40`` for an iCE40. ``serial:PATH`` and ``udp:HOST[:PORT]`` connect to a board.
    ``pynq:BITSTREAM`` loads that file into the FPGA of the Zynq or Kria that runs this program.

    `config` is the core's configuration, or its name. If omitted, a board tells its own, and the
    other devices take ``default``, an older engine. The tensor engines are ``ulx3s-25f-tensor``
    and ``ecpix5-tensor``. `trace` is the path of a waveform file to write, .vcd or .fst; only
    ``verilator`` supports it. A board may be silent for `timeout` seconds.

    Close the device after use, or use it as a context manager. The logger ``tmesh.tiers`` warns
    once of an older engine, and once of calls that the host computes in the device's place.

    Raises ``ValueError`` for an unknown device or configuration, or for a `trace` that is invalid
    or not supported. Raises `LinkError` if no board answers.
    """
    device = create_device(name, config, trace, timeout)
    log_older_design(device.config, name)
    return device


def open_idle_device(name: str, config: str | CoreConfig | None) -> Device:
    """Open a device for a call that sends it no command, and so warn of no older engine."""
    return create_device(name, config, None, TIMEOUT)


def create_device(
    name: str, config: str | CoreConfig | None, trace: str | Path | None, timeout: float
) -> Device:
    """Check the arguments of `open_device`, and open the device without a notice."""
    if not isinstance(trace, str | PathLike | None):
        raise InvalidInput(f"trace must be a path, not {trace!r}")
    if device_name(name) != "verilator" and trace is not None:
        raise InvalidInput(f"trace: device {name} has no waveform")
    kind, _, path = name.partition(":")
    if is_board(name):
        from tmesh.core.devices.link import PynqDevice, SerialDevice, UdpDevice

        boards: dict[str, Callable[..., Device]]
        boards = {"serial": SerialDevice, "udp": UdpDevice, "pynq": PynqDevice}
        return boards[kind](path, config, timeout)
    if config is None:
        config = "default"
    try:
        if trace is not None:
            return DEVICES["verilator"](config, Path(trace))
        if name in DEVICES:
            return DEVICES[name](config)
        return DEVICES["netlist"](config, path)
    except ModuleNotFoundError as error:
        raise NotSupported(f"{name} needs {error.name}: {suggest_install('hw')}") from None
