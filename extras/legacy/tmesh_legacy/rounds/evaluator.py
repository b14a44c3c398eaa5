"""Computes opinion updates and audits on a device, in batches, for the protocol *rounds*."""

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from tmesh.core.devices.interface import Device
from tmesh.core.numeric import FloatArray
from tmesh_legacy.rounds.agent import Compute, Work

#: One device call: indices into the list of works, own opinions (m,), heard opinions (m, k) padded
#: with NaN, and the options of amplification.
_Batch = tuple[list[int], FloatArray, FloatArray, dict[str, Any]]


@dataclasses.dataclass
class Spent:
    """Counters of the work that an `Evaluator` has given to its device.

    Identical updates or audits in one call of `Evaluator.results` count once. `opinions` counts the
    opinions sent to the device as operands. The cycles stay 0 on a device that does not count them.
    """

    updates: int = 0
    audits: int = 0
    opinions: int = 0
    update_cycles: int = 0
    audit_cycles: int = 0


class Evaluator:
    """Runs the opinion updates and audits that agents request (`Compute`) on a device.

    `spent` counts the work done.
    """

    def __init__(self, device: Device) -> None:
        self._device, self._scale = device, device.config.q.lsb
        self.spent = Spent()

    def results(self, asked: Sequence[Compute]) -> list[list[int]]:
        """Run the agents' `Compute` requests on the device, and return a list of results for each.

        An update's result is the new opinion, as a fixed-point integer. An audit's result says
        whether the claimed opinion is right. Identical updates or audits are computed only once.
        Pass each list to `Agent.computed`.
        """
        updates = dict.fromkeys(
            work for effect in asked if effect.claimed is None for work in effect.works
        )
        audits = dict.fromkeys(pair for effect in asked for pair in _list_claims(effect))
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
            [results[work] for work in effect.works]
            if effect.claimed is None
            else [verdicts[pair] for pair in _list_claims(effect)]
            for effect in asked
        ]

    def _advance(self, works: list[Work]) -> list[int]:
        opinions = [0] * len(works)
        for places, own, heard, options in self._group_works(works):
            z = self._device.advance(own, heard, **options)
            for place, value in zip(places, np.rint(z / self._scale).astype(int), strict=True):
                opinions[place] = int(value)
        return opinions

    def _audit(self, pairs: list[tuple[Work, int]]) -> list[bool]:
        verdicts = [False] * len(pairs)
        claims = np.array([claim for _, claim in pairs], dtype=np.float64) * self._scale
        for places, own, heard, options in self._group_works([work for work, _ in pairs]):
            valid = self._device.audit(own, heard, claims[places], **options)
            for place, value in zip(places, valid.tolist(), strict=True):
                verdicts[place] = value
        return verdicts

    def _group_works(self, works: list[Work]) -> Iterator[_Batch]:
        """Split the opinion updates `works` into batches that each take one call to the device.

        An update averages opinions, and then amplifies the mean towards ±1. Updates share a batch
        if they use the same amplification (`Work.order`). Each batch is yielded as its indices in
        `works`, the agents' own opinions, their neighbours' opinions, and the call's keyword
        arguments.
        """
        groups: dict[int, list[int]] = {}
        for place, work in enumerate(works):
            groups.setdefault(work.order, []).append(place)
        for order, places in sorted(groups.items()):
            own = np.array([works[place].own for place in places]) * self._scale
            max_heard = max(len(works[place].heard) for place in places)
            heard = np.full((len(places), max_heard), np.nan)
            for row, place in enumerate(places):
                heard[row, : len(works[place].heard)] = works[place].heard
            options = {"kappa": order} if order else {"amplify": "interfere"}
            yield places, own, heard * self._scale, options


def _list_claims(one: Compute) -> list[tuple[Work, int]]:
    """Pair each update in an audit request with the result that its author claimed.

    A request that is not an audit gives an empty list.
    """
    return [] if one.claimed is None else list(zip(one.works, one.claimed, strict=True))
