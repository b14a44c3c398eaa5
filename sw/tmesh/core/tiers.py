"""Tells the present designs from older ones, and warns once of an older engine or a fallback.

Python prints these warnings on standard error, unless the program has set up logging.
"""

import functools
import logging
from typing import Literal, NoReturn

from tmesh.core.config import CONFIGS, CoreConfig
from tmesh.support.errors import NotSupported

Tier = Literal["present", "application", "older"]

#: The present engine that fits the smaller board, and the newest version of an engine's commands.
PRESENT_CONFIG = "ulx3s-25f-tensor"
PRESENT_ARITHMETIC = 5


#: The arithmetic of poses. Those of the tensor engines follow it.
_POSE_ARITHMETIC = 3

log = logging.getLogger("tmesh.tiers")

#: Why the host computes a call, for each key of `Device.fallbacks`.
FALLBACK_CAUSES = {
    "unsupported": "the engine lacks a command",
    "capacity": "the engine lacks the room, or a number overflows",
    "eigenvalues": "the engine has no eigensolver",
}


def find_tier(config: CoreConfig) -> Tier:
    """Return the tier of an engine, by its units."""
    if config.tensor_interval:
        return "present"
    has_pose_units = config.arithmetic == _POSE_ARITHMETIC and config.relax_lanes + config.links > 0
    return "application" if has_pose_units else "older"


def describe_older_design(config: CoreConfig, device: str = "") -> str:
    """Name the older design that `config` is on a `device`, or return "" for any other.

    On `model`, only the arithmetic matters, since no engine is simulated. The device `reference`
    has neither.
    """
    if find_tier(config) != "older" or device == "reference":
        return ""
    if device == "model" and config.arithmetic >= _POSE_ARITHMETIC:
        return ""
    for name, known in CONFIGS.items():
        if vars(known) | {"arithmetic": config.arithmetic} == vars(config):
            return f"the older engine {name!r}"
    return "an older engine"


def log_older_design(config: CoreConfig, device: str) -> None:
    """Log a warning if a device has an older design, once for each design and process."""
    if design := describe_older_design(config, device):
        _log_once(f"this is {design}. For the present one, call tmesh.open_core()")


def log_fallback(device: str, cause: str) -> None:
    """Log a warning, once for each device and cause, that the host computes a call."""
    _log_once(
        f"the host computes some calls in place of {device}, with the same bits, "
        f"since {FALLBACK_CAUSES[cause]}"
    )


def refuse_fallback(device: str, reason: str) -> NoReturn:
    """Raise `NotSupported` for a call of a core that only the host could compute."""
    raise NotSupported(
        f"{device} cannot compute this call: {reason}. tmesh.open_device would leave it to the host"
    )


@functools.cache
def _log_once(message: str) -> None:
    log.warning("tmesh: %s", message)
