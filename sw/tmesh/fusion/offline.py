"""`tmesh.fuse`: the result that a swarm would certify, without keys or a network."""

import contextlib
from collections.abc import Sequence
from typing import TYPE_CHECKING

from tmesh import checks
from tmesh.config import ARITHMETICS, CoreConfig, core_config
from tmesh.errors import InvalidInput, NotSupported
from tmesh.fusion.kinds import Evidence, check_device
from tmesh.fusion.maps.kind import MapKind
from tmesh.fusion.maps.sightings import Sightings
from tmesh.fusion.reports import check_report, encode_evidence
from tmesh.fusion.section import Fused, collapse

if TYPE_CHECKING:
    from tmesh.devices import Device


def fuse(
    evidence: Sequence[Evidence | None],
    faults: int | None = None,
    device: "Device | str | None" = None,
    *,
    config: str | CoreConfig | None = None,
    trace: bool = False,
    arithmetic: int | None = None,
) -> Fused:
    """Fuse the measurements of n agents, of which some may lie.

    Parameters
    ----------
    evidence
        One entry for each agent; None for an agent that abstains.
    faults
        The number of liars to tolerate, below n; ⌊(n − 1)/3⌋ by default.
    device
        An open device, which stays open, or the name of one; ``model`` by default.
    config
        The core's configuration, as in `tmesh.open_device`; not allowed with an open device. It
        selects the version of the core's arithmetic, which affects the result's exact bits. For
        example, ``ecpix5`` reproduces the board of that name, which uses version 2.
    trace
        Whether to record in `Fused.trace` how the entropy, a measure of disagreement, changes
        during the fusion.
    arithmetic
        The version of the arithmetic, in place of the configuration's. Version 3 gives frames a
        better and faster search. Maps always use it, by default in the configuration
        ``ecpix5-map``.

    Raises
    ------
    InvalidInput
        For a bad argument. For bad evidence, the message names the agent and the value.
    NotSupported
        If the device lacks a block or the arithmetic that the kind needs.

    Examples
    --------
    >>> fuse(["east", {"east": 0.7, "west": 0.3}, None, "west"]).value
    'east'
    """
    from tmesh.devices import Device, open_device

    reports = _encode_entries(checks.items("evidence", evidence))
    agents = len(reports)
    if faults is None:
        faults = (agents - 1) // 3
    has_sightings = any(isinstance(entry, Sightings) for entry in evidence)
    if arithmetic is not None:
        arithmetic = checks.choice("arithmetic", arithmetic, ARITHMETICS)
    if has_sightings and arithmetic not in (None, 3):
        raise InvalidInput(f"arithmetic must be 3 for a map, not {arithmetic}")
    with contextlib.ExitStack() as stack:
        if not isinstance(device, Device):
            is_map = all(isinstance(entry, Sightings | None) for entry in evidence)
            if config is None and (arithmetic == 3 or (has_sightings and is_map)):
                config = MapKind.config
            elif arithmetic is not None:
                config = core_config(config or "default").with_arithmetic(arithmetic)
            device = stack.enter_context(open_device("model" if device is None else device, config))
        elif config is not None:
            raise InvalidInput("config: an open device has its own configuration")
        if arithmetic not in (None, device.config.arithmetic):
            raise NotSupported(f"this {device.name} device lacks arithmetic {arithmetic}")
        if has_sightings and device.name != "model":  # `collapse` would bypass it in silence
            check_device(MapKind.name, device)
        return collapse(reports, agents, faults, device, trace=trace)


def _encode_entries(evidence: Sequence[Evidence | None]) -> dict[int, bytes]:
    if not evidence:
        raise InvalidInput("evidence must have one entry for each agent, but is empty")
    reports = {}
    for agent, entry in enumerate(evidence):
        try:
            reports[agent] = encode_evidence(entry, agent)
            check_report(reports[agent], agent, len(evidence))
        except InvalidInput as error:
            raise InvalidInput(f"evidence of agent {agent}: {error}") from None
    return reports
