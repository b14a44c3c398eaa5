"""Tells the present designs from those of the application, and from older ones."""

import functools
import logging
from typing import Literal

from tmesh.core.config import CONFIGS, CoreConfig

Tier = Literal["present", "application", "older"]

#: The present engine that fits the smaller board, and the newest arithmetic.
PRESENT_CONFIG = "ulx3s-25f-tensor"
PRESENT_ARITHMETIC = 5

#: The arithmetic of poses. Those of the tensor engines follow it.
_POSE_ARITHMETIC = 3

log = logging.getLogger("tmesh.tiers")
log.addHandler(logging.NullHandler())  # a program that sets up no logging keeps its output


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
            return f"the older engine {name!r}, in arithmetic {config.arithmetic}"
    return f"an older engine, in arithmetic {config.arithmetic}"


def log_older_design(config: CoreConfig, device: str) -> None:
    """Log a warning if a device has an older design, once for each design and process."""
    if design := describe_older_design(config, device):
        _log_once(design)


@functools.cache
def _log_once(design: str) -> None:
    log.warning(
        "this is %s; for the present one, choose the configuration %s, and for a swarm "
        "the arithmetic %d",
        design,
        PRESENT_CONFIG,
        PRESENT_ARITHMETIC,
    )
