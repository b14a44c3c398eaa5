"""The collapse of a section: from the reports of a slot to one value."""

import contextlib
import dataclasses
import statistics
from collections import defaultdict
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from tmesh import checks
from tmesh.errors import InvalidInput
from tmesh.fusion.choice import count_favourites
from tmesh.fusion.core import CountingCore
from tmesh.fusion.encoding import MAX_AGENTS
from tmesh.fusion.kind import Diagnostics, Report, Testimony
from tmesh.fusion.kinds import KINDS, check_device
from tmesh.fusion.reports import decode_report
from tmesh.fusion.value import NO_WITNESSES, Value

if TYPE_CHECKING:
    from tmesh.devices import Device

#: The default version of the formats and the arithmetic. Any change to the bits of a value needs
#: another version in `tmesh.config.ARITHMETICS`. The device of a collapse sets the version.
ARITHMETIC = 1


@dataclasses.dataclass(frozen=True)
class Fused(Diagnostics):
    """The result of fusing reports: the value that agents vote on, and diagnostics about it.

    The diagnostics are `pruned`, `entropy`, `links`, `unmatched` and `trace`; see `Diagnostics`.
    """

    verdict: Value  #: the value that agents vote on
    witnesses: int  #: the number of authors with evidence for the winning question
    operations: dict[str, int]  #: the commands that passed through each block of the core

    @property
    def value(self) -> Any:
        """The label, array, Rotation, or dict of Rotations by agent; None if inconclusive."""
        return self.verdict.result

    @property
    def kind(self) -> str:
        """The name of the kind that was fused, such as "choice"; empty if nobody had evidence."""
        return self.verdict.kind

    @property
    def backed(self) -> bool:
        """Whether enough witnesses took part for the kind's accuracy guarantee to hold."""
        return self.verdict.backed

    @property
    def contested(self) -> bool:
        """Whether the result is a set of frames for which a contradictory link was pruned."""
        return self.verdict.contested


def collapse(
    reports: Mapping[int, bytes], agents: int, faults: int, device: "Device", *, trace: bool = False
) -> Fused:
    """Fuse the reports of a section into the value that every honest agent computes from them.

    The question with most witnesses wins. Reports for other questions abstain, and so do malformed
    ones. docs/fusion.md specifies the bits and bounds the work.

    Parameters
    ----------
    reports
        Untrusted bytes by author, in any order.
    agents, faults
        The size of the swarm, and the number of Byzantine agents that it tolerates.
    device
        All exact devices with the same fraction bits and arithmetic give the same value.
    trace
        Whether to fill `Fused.trace`. The host computes it, and no other field changes.

    Raises
    ------
    NotSupported
        If the device lacks a block that the winning kind needs; see `check_device`.
    InvalidInput
        If `agents` or `faults` is out of range. No report causes an error.
    """
    agents, faults = _check_swarm(agents, faults)
    core = CountingCore(device)
    questions = _group_by_question(reports, agents)
    if not questions:
        return Fused(Value.decode(NO_WITNESSES), 0, core.operations)

    # Of several questions with equally many witnesses, `max` takes the first in sorted order.
    name, options = max(sorted(questions), key=lambda question: len(questions[question]))
    check_device(name, device)
    kind, witnesses = KINDS[name], questions[name, options]
    testimony = Testimony(
        readings={author: report.reading for author, report in witnesses.items()},
        options=options,
        tolerance=statistics.median_low(report.tolerance for report in witnesses.values()),
        faults=faults,
        traced=trace,
    )
    answer, diagnostics = kind.collapse(testimony, core)
    verdict = Value.from_answer(kind, answer, kind.is_backed(answer, testimony))
    return Fused(verdict, len(witnesses), core.operations, **vars(diagnostics))


def early_value(reports: Mapping[int, bytes], agents: int, faults: int) -> Value | None:
    """Return a choice's value before all reports are in, if it is already certain; else None.

    It is certain once `agents` − `faults` witnesses favour the same label. At most `faults` authors
    can then dissent, so `collapse` gives this value for any superset of `reports`. Raises
    `InvalidInput` if `agents` or `faults` is out of range.
    """
    agents, faults = _check_swarm(agents, faults)
    needed = max(agents - faults, faults + 1)
    if len(reports) < needed:
        return None
    witnesses = _group_by_question(reports, agents).get(("choice", b""), {})
    favourites = count_favourites(report.reading for report in witnesses.values())
    for favourite, supporters in favourites.items():
        if supporters >= needed:
            return Value.from_answer(KINDS["choice"], favourite, backed=True)
    return None


def _check_swarm(agents: int, faults: int) -> tuple[int, int]:
    agents = checks.integer("agents", agents, 1, MAX_AGENTS)
    return agents, checks.integer("faults", faults, 0, agents - 1)


def _group_by_question(
    reports: Mapping[int, bytes], agents: int
) -> dict[tuple[str, bytes], dict[int, Report[Any]]]:
    """Group the well-formed reports by kind and options, each group by ascending author."""
    questions: dict[tuple[str, bytes], dict[int, Report[Any]]] = defaultdict(dict)
    for author in sorted(reports):
        with contextlib.suppress(InvalidInput):
            kind, report = decode_report(reports[author], author, agents)
            questions[kind.name, report.options][int(author)] = report
    return questions
