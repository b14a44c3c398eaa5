"""Keeps programs working that call `tmesh.run` as earlier releases allowed.

Such programs may use the device `reference`, treat the progress callback's argument as a number, or
verify a certificate with keys that lack a swarm id.
"""

import contextlib
from typing import Any

from tmesh.consensus.finality import Certificate
from tmesh.consensus.wire.keys import NO_SWARM, KeySet
from tmesh.core.config import core_config
from tmesh.core.devices import Device, open_device
from tmesh.legacy.first_release.patches.tools import Function, wrap
from tmesh.simulation import swarm
from tmesh.simulation.swarm import Scenario, runner
from tmesh.support.deprecation import warn_deprecated

#: The attribute in which a run's certificate remembers the id of its swarm.
_SWARM = "_swarm_of_run"


class ProgressRow(dict[str, float]):
    """The dict of metrics that `run` passes to a progress callback, usable as a number too.

    Old callbacks expect a float, the share of agents that have decided. As a number, this dict
    therefore equals its entry ``decided``.
    """

    def __float__(self) -> float:
        warn_deprecated("the argument of `progress` as a number", 'use its entry "decided"')
        return self["decided"]

    def __format__(self, form: str) -> str:
        return format(float(self), form) if form else str(self)

    def __eq__(self, other: object) -> bool:
        return float(self) == other if isinstance(other, int | float) else super().__eq__(other)


def _forward_to_share(method: str) -> None:
    def compute(row: ProgressRow, *operands: Any) -> Any:
        numbers = (float(each) if isinstance(each, ProgressRow) else each for each in operands)
        return getattr(float(row), method)(*numbers)

    setattr(ProgressRow, method, compute)


for _name in ("lt", "le", "gt", "ge", "int", "round", "add", "sub", "mul", "truediv"):
    _forward_to_share(f"__{_name}__")
for _name in ("add", "sub", "mul", "truediv"):
    _forward_to_share(f"__r{_name}__")


@wrap("run", runner, swarm)
def _run(
    run: Function, scenario: Any, device: Any = None, seed: int = 0, progress: Any = None
) -> Any:
    if not isinstance(scenario, Scenario) or scenario.question is not None:
        return run(scenario, device, seed, progress)
    report = None if progress is None else lambda row: progress(ProgressRow(row))
    with _replace_reference(scenario, device) as exact:
        result = run(scenario, exact, seed, report)
    for certificate in result.certificates:
        vars(certificate)[_SWARM] = result.genesis.id
    return result


def _replace_reference(scenario: Scenario, device: Any) -> contextlib.AbstractContextManager[Any]:
    if isinstance(device, Device) and device.info.arithmetic == "float64":
        config = device.config
    elif device is None and scenario.device == "reference":
        config = core_config(scenario.config)
    else:
        return contextlib.nullcontext(device)
    warn_deprecated("a run on `reference`", "`model` runs instead, since agents sign exact bits")
    return open_device("model", config)


@wrap("verify", Certificate)
def _verify(verify: Function, self: Certificate, keys: KeySet) -> None:
    """Wrap `Certificate.verify`, so that old programs can pass keys without a swarm id.

    If the certificate came from a simulated run, the keys get that run's swarm id, with a
    deprecation warning.
    """
    if _SWARM in vars(self) and keys.swarm == NO_SWARM:
        warn_deprecated("verifying a run with keys of no swarm", "use result.genesis.keys")
        keys = keys.within(vars(self)[_SWARM])
    verify(self, keys)
