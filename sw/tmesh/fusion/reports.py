"""Encodes and checks reports: the bytes in which an agent states a question and its evidence."""

import functools
import reprlib
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.fusion.choice import Choice
from tmesh.fusion.encoding import MAX_AGENTS, Reader
from tmesh.fusion.kind import Report
from tmesh.fusion.kinds import (
    KINDS,
    AgentEvidence,
    AnyKind,
    Evidence,
    list_usable_kinds,
    match_kind,
    read_kind,
)
from tmesh.fusion.tracking import TrackingKind
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: Reports with their kinds, by author.
Decoded = dict[int, tuple[AnyKind, Report[Any]]]

#: The longest report. Only a choice among hundreds of long labels comes near it.
MAX_REPORT_BYTES = 60_000

# A report is checked on arrival and read again by each collapse. Long reports bypass the cache,
# so that a Byzantine author cannot fill the memory.
_CACHED_REPORTS, _MAX_CACHED_BYTES = 4096, 384

# Tracked reports are long and slow to read. This holds three ticks of 160 trails, in at most 20 MB.
_CACHED_TRACKED = 512

# A ledger reads each report three or four times. This cache holds a team's slot, in at most 10 MB.
_CACHED_BLOCKS = 32
_BLOCK_CODES = tuple(bytes([version.code]) for version in VERSIONS.values())


def encode_evidence(evidence: AgentEvidence | None, author: int) -> bytes:
    """Encode the `evidence` of agent `author` as a report: the bytes that the agent signs.

    None stands for an abstention, and gives ``b""``.

    Raises
    ------
    InvalidInput
        If the evidence is invalid. Also if it refers to an earlier decision on the agents'
        coordinate frames (``evidence.frames``), and that decision gave `author` no frame.
    """
    author = checks.integer("author", author, 0, MAX_AGENTS - 1)
    if evidence is None:
        return b""
    if isinstance(evidence, str | Mapping):
        evidence = Choice(evidence)
    kind = _find_kind(evidence)
    report = bytes([kind.code]) + kind.encode_report(evidence, author)
    check_report(report, author, MAX_AGENTS)
    return report


def round_evidence(evidence: Sequence[Evidence | None]) -> Decoded:
    """Return what a receiver would decode from the report of each agent that has `evidence`.

    Raises `InvalidInput` for bad evidence, and names the agent.
    """
    rounded: Decoded = {}
    examples = {type(entry): entry for entry in evidence}  # a kind accepts whole types
    kinds = {own: match_kind(entry) for own, entry in examples.items()}
    for kind in filter(None, dict.fromkeys(kinds.values())):
        batch = {i: entry for i, entry in enumerate(evidence) if kinds[type(entry)] is kind}
        if reports := kind.round_batch([*batch.values()]):
            rounded |= {agent: (kind, report) for agent, report in zip(batch, reports, strict=True)}
    for agent, entry in enumerate(evidence):
        try:
            if agent in rounded:
                kind, report = rounded[agent]
                kind.check_reading(report.reading, agent, len(evidence))
            elif entry is not None:
                rounded[agent] = decode_report(encode_evidence(entry, agent), agent, len(evidence))
        except InvalidInput as error:
            raise InvalidInput(f"evidence of agent {agent}: {error}") from None
    return dict(sorted(rounded.items()))


def check_report(report: bytes, author: int, agents: int) -> None:
    """Raise `InvalidInput` unless `report` is empty (an abstention) or well formed.

    Its content must also be possible for agent `author` in a swarm of `agents` members.
    """
    if report != b"":
        decode_report(report, author, agents)


def decode_report(encoded: bytes, author: int, agents: int) -> tuple[AnyKind, Report[Any]]:
    """Decode a witness's report. Raise `InvalidInput` for bad bytes, and for an abstention."""
    if not isinstance(encoded, bytes):
        raise InvalidInput(f"a report must be bytes, not {type(encoded).__name__}")
    checks.integer("author", author, 0, agents - 1)
    if is_tracked(encoded):
        kind, report = _parse_cached_tracked(encoded)
    elif len(encoded) <= _MAX_CACHED_BYTES:
        kind, report = _parse_cached_report(encoded)
    else:
        kind, report = (_parse_cached_block if is_block(encoded) else _parse_report)(encoded)
    kind.check_reading(report.reading, author, agents)
    return kind, report


def is_tracked(report: bytes) -> bool:
    """Tell whether a report is of a `TrackingKind`, without decoding it."""
    try:
        return bool(report) and _is_tracking_code(report[:1])
    except InvalidInput:
        return False


@functools.cache
def _is_tracking_code(code: bytes) -> bool:
    return isinstance(read_kind(Reader(code)), TrackingKind)


def is_block(report: bytes) -> bool:
    """Tell whether a report is on a ledger's block, in any version."""
    return report.startswith(_BLOCK_CODES)


def name_kind(evidence: AgentEvidence | None) -> str | None:
    """Name the kind of valid `evidence`, or return None for an abstention."""
    if evidence is None:
        return None
    return "choice" if isinstance(evidence, str | Mapping) else _find_kind(evidence).name


def count_kinds(reports: Collection[bytes]) -> dict[str, int]:
    """Count the well-formed `reports` of each kind, without decoding them."""
    codes = Counter(report[:1] for report in reports if report)
    return {read_kind(Reader(code)).name: count for code, count in codes.items()}


def count_supporters(reports: Collection[bytes]) -> int:
    """Count the `reports` that favour the most popular option of a choice.

    Reports of other kinds, such as directions, are not counted. All must be well formed.
    """
    are_short = max(map(len, reports), default=0) <= _MAX_CACHED_BYTES
    favourites = Counter(map(_read_cached_favourite if are_short else _read_favourite, reports))
    return max((count for label, count in favourites.items() if label), default=0)


def _read_favourite(encoded: bytes) -> str | None:
    if encoded[0] != KINDS["choice"].code:  # other kinds can be slow to read
        return None
    return _parse_report(encoded)[1].reading.favourite


def _find_kind(evidence: object) -> AnyKind:
    if kind := match_kind(evidence):
        return kind
    types = ", ".join(
        kind.evidence_type.__name__ for kind in list_usable_kinds() if not kind.is_internal
    )
    shown = " ".join(reprlib.repr(evidence).split())
    raise InvalidInput(f"evidence must be a label, weights by label, {types} or None, not {shown}")


def _parse_report(encoded: bytes) -> tuple[AnyKind, Report[Any]]:
    if len(encoded) > MAX_REPORT_BYTES:
        raise InvalidInput(f"a report takes at most {MAX_REPORT_BYTES} bytes, not {len(encoded)}")
    reader = Reader(encoded)
    kind = read_kind(reader)
    report = kind.read_report(reader)
    reader.check_end()
    return kind, report


_parse_cached_report = functools.lru_cache(maxsize=_CACHED_REPORTS)(_parse_report)
_parse_cached_tracked = functools.lru_cache(maxsize=_CACHED_TRACKED)(_parse_report)
_parse_cached_block = functools.lru_cache(maxsize=_CACHED_BLOCKS)(_parse_report)
_read_cached_favourite = functools.lru_cache(maxsize=_CACHED_REPORTS)(_read_favourite)
