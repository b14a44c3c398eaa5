"""Updates and audits of agents on a device, in batches."""

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from tmesh.agent import Compute, Work
from tmesh.devices.interface import Device
from tmesh.numeric import FloatArray

#: Places of works, their own opinions and those they hear, and how they are amplified.
_Batch = tuple[list[int], FloatArray, FloatArray, dict[str, Any]]


@dataclasses.dataclass
class Spent:
    """Work of the device: distinct updates and audits, the opinions that these take, and core
    cycles if it has a core."""

    updates: int = 0
    audits: int = 0
    opinions: int = 0
    update_cycles: int = 0
    audit_cycles: int = 0


class Evaluator:
    """Carries out `Compute` effects on a device. `spent` sums up its work."""

    def __init__(self, device: Device) -> None:
        self._device, self._scale = device, device.config.q.lsb
        self.spent = Spent()

    def results(self, asked: Sequence[Compute]) -> list[list[int]]:
        """The results of each effect, for `Agent.computed`. Equal works are computed once.

        An update gives an opinion in units of 2⁻ᶠ, an audit whether the claim is right.
        """
        updates = dict.fromkeys(work for one in asked if one.claimed is None for work in one.works)
        audits = dict.fromkeys(pair for one in asked for pair in _claims(one))
        before = self._device.cycles or 0
        results = dict(zip(updates, self._advance(list(updates)), strict=True))
        between = self._device.cycles or 0
        verdicts = dict(zip(audits, self._audit(list(audits)), strict=True))
        self.spent.updates += len(updates)
        self.spent.audits += len(audits)
        self.spent.opinions += sum(len(work.heard) + 1 for work in updates)
        self.spent.opinions += sum(len(work.heard) + 2 for work, _ in audits)
        self.spent.update_cycles += between - before
        self.spent.audit_cycles += (self._device.cycles or 0) - between
        return [
            [results[work] for work in one.works]
            if one.claimed is None
            else [verdicts[pair] for pair in _claims(one)]
            for one in asked
        ]

    def _advance(self, works: list[Work]) -> list[int]:
        found = [0] * len(works)
        for places, own, heard, options in self._batches(works):
            z = self._device.advance(own, heard, **options)
            for place, value in zip(places, np.rint(z / self._scale).astype(int), strict=True):
                found[place] = int(value)
        return found

    def _audit(self, pairs: list[tuple[Work, int]]) -> list[bool]:
        found = [False] * len(pairs)
        claims = np.array([claim for _, claim in pairs], dtype=np.float64) * self._scale
        for places, own, heard, options in self._batches([work for work, _ in pairs]):
            valid = self._device.audit(own, heard, claims[places], **options)
            for place, value in zip(places, valid.tolist(), strict=True):
                found[place] = value
        return found

    def _batches(self, works: list[Work]) -> Iterator[_Batch]:
        """Works of one order together: places, own, heard, options."""
        groups: dict[int, list[int]] = {}
        for place, work in enumerate(works):
            groups.setdefault(work.order, []).append(place)
        for order, places in sorted(groups.items()):
            own = np.array([works[place].own for place in places]) * self._scale
            most = max(len(works[place].heard) for place in places)
            heard = np.full((len(places), most), np.nan)
            for row, place in enumerate(places):
                heard[row, : len(works[place].heard)] = works[place].heard
            options = {"kappa": order} if order else {"amplify": "interfere"}
            yield places, own, heard * self._scale, options


def _claims(one: Compute) -> list[tuple[Work, int]]:
    """The works of an audit with their claimed results; none of an update."""
    return [] if one.claimed is None else list(zip(one.works, one.claimed, strict=True))
