"""Fusion for the kind *choice*, in which a swarm picks one of several labels.

Each witness divides the same total weight among the labels, like probabilities on the diagonal of a
density matrix. Fusing such evidence only takes sums, so a choice does not use the tensor core.
"""

import dataclasses
import math
import reprlib
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from tmesh.fusion.counting import FusionCore
from tmesh.fusion.encoding import Reader, encode_label, encode_varint, normalise_label, read_label
from tmesh.fusion.kind import Diagnostics, Kind, Report, Testimony
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

MAX_LABELS = 1024

#: A report scales its greatest weight to this number. Rounding to a fixed sum instead would have
#: to break ties: three equal weights cannot add up to a power of two.
FULL_WEIGHT = 0xFFFF

#: The receiver scales the weights of each report to this sum, rounding down.
TOTAL_WEIGHT = 1 << 40


@dataclasses.dataclass(frozen=True, init=False)
class Choice:
    """Evidence for one of several labels.

    Parameters
    ----------
    weights
        The weight of each label, with any positive sum; or one label, which gets all weight.
        Labels are normalised to NFC and take 1 to 64 bytes of UTF-8.

    Raises
    ------
    InvalidInput
        For a bad label, over 1,024 labels, a negative or non-finite weight, or only zeros.
    """

    weights: Mapping[str, float]

    def __init__(self, weights: Mapping[str, float] | str) -> None:
        if isinstance(weights, str):
            weights = {weights: 1.0}
        if not isinstance(weights, Mapping):
            raise InvalidInput(
                f"weights must map labels to numbers, not {reprlib.repr(weights)}; "
                "evidence is a choice unless it names another kind, such as a point"
            )
        checks.integer("the number of labels", len(weights), 1, MAX_LABELS)
        checked: dict[str, float] = {}
        for text, weight in weights.items():
            label = normalise_label(text)
            if label in checked:
                raise InvalidInput(f"the label {label!r} appears twice, in two Unicode forms")
            checked[label] = checks.real(f"the weight of {label!r}", weight, least=0)
        if not any(checked.values()):
            raise InvalidInput(f"weights must have a positive sum, not {reprlib.repr(checked)}")
        object.__setattr__(self, "weights", checked)


@dataclasses.dataclass(frozen=True)
class Preference:
    """One witness's decoded choice: its normalised weights and its favourite label."""

    shares: Mapping[str, int]  #: of `TOTAL_WEIGHT`, by label
    favourite: str | None  #: the label with a strict maximum


def count_favourites(preferences: Iterable[Preference]) -> Counter[str]:
    """Count the witnesses that have each label as their favourite."""
    return Counter(preference.favourite for preference in preferences if preference.favourite)


class ChoiceKind(Kind[Choice, Preference, str]):
    """Fuses the witnesses' choices into one label.

    A witness's favourite is the label to which it gives the most weight. A label wins outright if
    most witnesses favour it, and the dissenters are so few that all of them could be Byzantine.
    Otherwise the label with the greatest sum of weights wins.
    """

    name = "choice"
    code = 1
    evidence_type = Choice

    def encode_report(self, evidence: Choice, author: int) -> bytes:
        greatest = max(evidence.weights.values())
        entries = []
        for label, weight in sorted(evidence.weights.items()):
            # A close second must not round up to a tie with the favourite.
            ceiling = FULL_WEIGHT if weight == greatest else FULL_WEIGHT - 1
            if rounded := min(round(weight / greatest * FULL_WEIGHT), ceiling):
                entries.append(encode_label(label) + rounded.to_bytes(2))
        return encode_varint(len(entries)) + b"".join(entries)

    def read_report(self, reader: Reader) -> Report[Preference]:
        weights: dict[str, int] = {}
        previous = ""
        for _ in range(reader.read_varint("the number of labels", 1, MAX_LABELS)):
            label = read_label(reader)
            if label <= previous:
                raise InvalidInput(f"labels must ascend, but {label!r} follows {previous!r}")
            weights[label] = reader.read_unsigned("a weight", 2, 1, FULL_WEIGHT)
            previous = label
        leaders = [label for label, weight in weights.items() if weight == FULL_WEIGHT]
        if not leaders:
            greatest = max(weights.values())
            raise InvalidInput(f"the greatest weight must be {FULL_WEIGHT}, not {greatest}")
        total = sum(weights.values())
        shares = {label: weight * TOTAL_WEIGHT // total for label, weight in weights.items()}
        return Report(Preference(shares, leaders[0] if len(leaders) == 1 else None))

    def collapse(
        self, testimony: Testimony[Preference], core: FusionCore
    ) -> tuple[str, Diagnostics]:
        preferences = testimony.readings.values()
        sums = Counter[str]()
        for preference in preferences:
            sums.update(preference.shares)
        diagnostics = Diagnostics(entropy=_measure_entropy(sums))
        for favourite, supporters in count_favourites(preferences).items():
            dissenters = len(preferences) - supporters
            if dissenters < supporters and dissenters <= testimony.faults:
                return favourite, diagnostics
        return min(sums, key=lambda label: (-sums[label], label)), diagnostics

    def is_backed(self, answer: str, testimony: Testimony[Preference]) -> bool:
        return count_favourites(testimony.readings.values())[answer] > testimony.faults

    def measure_spread(self, answer: str, testimony: Testimony[Preference]) -> tuple[float, ...]:
        tables = (preference.shares for preference in testimony.readings.values())
        leads = (max(shares.values()) - shares.get(answer, 0) for shares in tables)
        return (testimony.trim_distances(leads) / TOTAL_WEIGHT,)

    def list_labels(self, report: Report[Preference]) -> Iterable[str]:
        return report.reading.shares

    def get_options(self, answer: str) -> bytes:
        return b""

    def encode_answer(self, answer: str) -> bytes:
        return encode_label(answer)

    def read_answer(self, reader: Reader) -> str:
        return read_label(reader)

    def to_result(self, answer: str) -> str:
        return answer

    def describe_evidence(self, evidence: Choice) -> dict[str, Any]:
        return {"evidence": read_weights(evidence)}

    def parse_evidence(self, fields: Mapping[str, Any]) -> Any:
        return read_weights(fields["evidence"])  # a `Choice` would lose the caller's spelling


def read_weights(choice: Choice | Mapping[str, float] | str) -> dict[str, float]:
    """Validate an agent's evidence for a choice, and return the weight that it gives each label.

    `choice` is a `Choice`, a single label, or a mapping from labels to weights. A mapping's labels
    are returned as given, without Unicode normalisation.
    """
    weights = (choice if isinstance(choice, Choice) else Choice(choice)).weights
    labels = choice if isinstance(choice, Mapping) else weights
    return dict(zip(labels, weights.values(), strict=True))


def _measure_entropy(sums: Counter[str]) -> float:
    """Return the entropy in nat of the labels' summed weights, once they are normalised.

    The entropy is only a diagnostic and agents do not vote on it, so floating point is safe.
    """
    total = sums.total()
    return sum(weight / total * math.log(total / weight) for weight in sums.values())
