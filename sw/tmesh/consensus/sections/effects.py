"""The effects that a `SectionAgent` returns to its host: requests to compute, and notices.

The effects for sending, timers and storage are in `tmesh.consensus.seam`.
"""

import dataclasses
from collections.abc import Mapping
from typing import Any

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.seam import Broadcast, Persist, Send, SetTimer
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.consensus.sections.items import Item
from tmesh.fusion import Value


@dataclasses.dataclass(frozen=True)
class Collapse:
    """Effect that asks the host to fuse `reports` with `tmesh.fusion.collapse`.

    The host must use a device with the core's fixed-point arithmetic, so that all agents get the
    same bits. It then calls `SectionAgent.computed` with `token` and the result's `verdict`. The
    token identifies the slot and the reports, so equal tokens have equal results.
    """

    token: bytes
    reports: Mapping[int, bytes]
    agents: int
    faults: int
    #: The option of `collapse` by which a stream tracks. A slot stands alone.
    checkpoint: bytes | None = None


@dataclasses.dataclass(frozen=True)
class Asked:
    """Notice that another agent opened a slot for which this agent has no evidence yet.

    The host can answer by calling `open` with evidence.
    """

    slot: Slot
    #: The evidence that the agent holds, by author.
    reports: Mapping[int, bytes] = dataclasses.field(default_factory=dict, compare=False)


@dataclasses.dataclass(frozen=True)
class Late:
    """Notice that the host's evidence for a slot came too late to be used.

    The slot is already final, or the agent has already signed other evidence or an abstention.
    """

    slot: Slot


@dataclasses.dataclass(frozen=True)
class Provisional:
    """A preliminary value from the openings so far. It is unsigned; the final one may differ."""

    slot: Slot
    verdict: Value
    witnesses: int
    #: The value before `verdict` hid its commit. It only tells later whether the value has stood.
    _fused: Value | None = dataclasses.field(default=None, compare=False, repr=False)

    @property
    def value(self) -> Any:
        """The preliminary result: a label, array, rotation or frames; None if inconclusive."""
        return self.verdict.result

    def __bool__(self) -> bool:
        return bool(self.verdict)

    def commits(self, name: str) -> bool:
        """Return False, since only a certificate commits a transaction."""
        return False


def has_stood(provisional: Provisional, final: Value) -> bool:
    """Tell whether the `final` value has the answer that the provisional fusion gave."""
    fused = provisional.verdict if provisional._fused is None else provisional._fused
    return bool(fused.answer == final.answer)


@dataclasses.dataclass(frozen=True)
class Finalised:
    """Notice that a slot is final, with its certificate.

    `stood` says whether the last provisional result equals the final one; None if there was none.
    `counted` says whether the agent has evidence that its opening went into the value.
    """

    certificate: SlotCertificate
    stood: bool | None = None
    #: The evidence that the agent holds, by author.
    reports: Mapping[int, bytes] = dataclasses.field(default_factory=dict, compare=False)
    counted: bool = dataclasses.field(default=False, compare=False)
    #: The agent's section, if it lacks that evidence although its neighbours had the opening in
    #: time. The host may still fuse it: the opening counted if that gives the certified value.
    unchecked: Collapse | None = dataclasses.field(default=None, compare=False)


@dataclasses.dataclass(frozen=True)
class Excluded:
    """Notice that an agent signed two different openings in a slot, as `proof` shows.

    That agent counts as abstaining in this slot.
    """

    slot: Slot
    proof: Item


SectionEffect = (
    Send
    | Broadcast
    | SetTimer
    | Persist
    | Collapse
    | Asked
    | Late
    | Provisional
    | Finalised
    | Excluded
)
