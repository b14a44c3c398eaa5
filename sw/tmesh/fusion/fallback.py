"""Runs a fusion on a core, and runs it again on `model` if that core refuses or is in doubt."""

import functools
import logging
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from tmesh.core.config import DEFAULT_ENGINE, CoreConfig, core_config
from tmesh.core.tensor.operands.results import CapacityExceeded
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.kind import Kind
from tmesh.support.errors import EngineError, InvalidInput, LinkError, NotSupported

if TYPE_CHECKING:
    from tmesh.core.devices import TensorEngine


log = logging.getLogger("tmesh.fallback")

#: What each cause of a fallback says of the device.
CAUSES = {
    "unsupported": "lacks a unit",
    "capacity": "lacks the room, or a number overflows",
    "mismatch": "has given a wrong result",
}


def run_fusion[Result](
    kind: Kind[Any, Any, Any],
    device: "TensorEngine",
    fuse: Callable[[FusionCore], Result],
    identify: Callable[[Result], object],
) -> Result:
    """Return what `fuse` computes on `device`, or else on `model`, which gives the same bits.

    Any host can answer for a board on Ethernet, so `model` repeats its fusion, and counts if the
    two differ. `identify` returns the part of a result that must be equal.

    `fuse` must have no side effect, since it may run twice.
    """
    if device.connection is None or device.connection.name != "udp":
        return _try_device(kind, device, fuse)
    checked = fuse(kind.core_type(_open_stand_in(kind), fallback="mismatch"))
    try:
        result = _try_device(kind, device, fuse)
    except LinkError, EngineError:
        raise
    except Exception:  # false replies can break a fusion in any way
        if device.is_closed:
            raise
    else:
        if identify(result) == identify(checked):
            return result
    _log_once(device.info.device, "mismatch")
    return checked


def _try_device[Result](
    kind: Kind[Any, Any, Any], device: "TensorEngine", fuse: Callable[[FusionCore], Result]
) -> Result:
    if device.is_closed:
        raise InvalidInput("this core is closed")
    cause = "unsupported"
    if suits_kind(device.config, kind):
        core = kind.core_type(device)
        try:
            result = fuse(core)
        except NotSupported as refusal:
            if device.connection is None:
                raise
            cause = "capacity" if isinstance(refusal, CapacityExceeded) else cause
        else:
            if core.fallback:  # the host has computed single calls for poses
                _log_once(device.info.device, core.fallback)
            return result
    model = _open_stand_in(kind)
    if device.connection is None:
        return fuse(kind.core_type(model))
    _log_once(device.info.device, cause)
    return fuse(kind.core_type(model, fallback=cause))


def _open_stand_in(kind: Kind[Any, Any, Any]) -> "TensorEngine":
    from tmesh.core.devices.software import open_model

    return open_model(kind.config or DEFAULT_ENGINE)


def suits_kind(config: CoreConfig, kind: Kind[Any, Any, Any]) -> bool:
    """Tell whether a core has the number format and the units that a kind needs."""
    if not (kind.opcodes or kind.config):
        return True
    design = core_config(kind.config or DEFAULT_ENGINE)
    if config.f != design.f:
        return False
    if design.relax_lanes:
        return config.relax_lanes > 0
    if design.links:
        return config.links > 0
    return all(opcode.available(config) for opcode in kind.opcodes)


@functools.cache
def _log_once(device: str, cause: str) -> None:
    log.warning("%s %s, so `model` fuses in its place", device, CAUSES[cause])
