"""The summary that `tmesh fuse` prints: a sentence with the result, then a short table.

Labels and ids come from the user's file, and the Rich library would mistake some for markup. The
summary is therefore plain text.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from rich.cells import cell_len, set_cell_size
from scipy.spatial.transform import Rotation

from tmesh.cli.report.fused_records import Record
from tmesh.cli.report.plurals import format_count
from tmesh.fusion.explanation import explain_unbacked
from tmesh.support.text import escape_controls, quote_text

#: The rows of a table, and the pruned agents or links, that the terminal shows.
MAX_ROWS, _MAX_LISTED = 10, 6

#: Why a result is inconclusive, by its kind.
_CAUSES = {
    "map": "No two observers are linked: their common targets are too few, too vague, or disagree.",
    "frames": "Too few links agree within the tolerance.",
    **dict.fromkeys(
        ("direction", "attitude"), "No majority of the reports agrees within the tolerance."
    ),
}

_NO_FRAME = {
    "unlinked": "in no link",
    "unmatched": "the other end omits or contradicts each link",
    "disconnected": "outside the largest connected part",
    "disputed": "no cycle shows which of the contradicting links are false",
    "scattered": "the links scatter by over half of the tolerance",
}

#: With a resilience, part 0 need not lie in the largest component.
_OUTSIDE_PART = _NO_FRAME | {
    "disconnected": "no path of links leads to an agent with a frame",
    "unproven": "too few disjoint paths lead to an agent with a frame",
}


def format_summary(
    kind: str, components: Sequence[str], records: Sequence[Record], advice: Sequence[str]
) -> str:
    """Return the text that `tmesh fuse` prints for the fused results in `records`.

    If the option ``--by`` split the input rows into groups, the text has a table of the groups'
    results. Otherwise it describes the single result in full.
    """
    if records[0]["group"]:
        lines = _summarise_groups(kind, components, records)
    else:
        lines = _summarise_question(kind, components, records[0])
    if "parts" in records[0]:
        lines += ["", *_state_promise(records)]
    return "\n".join(map(escape_controls, [*lines, *[""] * bool(advice), *advice]))


def state_result(kind: str, components: Sequence[str], value: Any) -> str:
    """Return the first sentence of a summary, such as "The choice is 'east'."."""
    subject = "The frames are" if kind == "frames" else f"The {kind} is"
    return f"{subject} {describe_value(kind, components, value)}."


def _state_promise(records: Sequence[Record]) -> list[str]:
    resilience = records[0]["resilience"]
    paths = format_count(resilience + 1, "disjoint path")
    rule = f"Two agents need {paths} of kept links to share a part."
    if not any(record["value"] for record in records):
        return [rule]
    faults = format_count(resilience, "fault")
    return [
        rule,
        f"With at most {faults} (liars or false links), true links join a part's honest agents.",
        "The frames fit each of those links, so they can err by one tolerance for each link.",
        "Only part 0 has the common frame. --output and --json write each part's local frames.",
    ]


def _describe_parts(record: Record) -> str:
    sizes = Counter(part for part in record["parts"].values() if part is not None)
    return list_briefly([format_count(size, "agent") for _, size in sizes.most_common()])


def _summarise_question(kind: str, components: Sequence[str], record: Record) -> list[str]:
    value = record["value"]
    facts = _list_facts(kind, components, record)
    lines = [state_result(kind, components, value), "", *align_rows(facts)]
    if value is None:
        is_unproven = "unproven" in record.get("withheld", {}).values()
        lines += ["", _CAUSES[kind]] if record["witnesses"] and not is_unproven else []
    elif kind == "map":
        lines += _list_places(value)
    elif kind == "frames":
        rows = [
            [name, _describe_rotation(quaternion) if quaternion else "no frame"]
            for name, quaternion in list(value.items())[:MAX_ROWS]
        ]
        header = ["agent", "rotation from the common frame into the agent's"]
        lines += format_excerpt(header, rows, len(value))
    return lines


def _list_places(value: Any) -> list[str]:
    """Tabulate the first agents and landmarks of a map."""
    lines = []
    for role in ("agent", "landmark"):
        places, rows = value[f"{role}s"], []
        header = [role, "support", "x, m", "y, m", "z, m", "rotation into the map's frame"]
        for name, place in list(places.items())[:MAX_ROWS]:
            point = [f"{metres:z.2f}" for metres in place[:3]] if place else ["–"] * 3
            rotation = _describe_rotation(place[3:]) if place and place[3:] else "not placed"
            rows.append([name, str(value["support"][f"{role}s"][name]), *point, rotation])
        if rows:
            width = len(header) - (role == "landmark")
            lines += format_excerpt(header[:width], [row[:width] for row in rows], len(places))
    return lines


def _summarise_groups(kind: str, components: Sequence[str], records: Sequence[Record]) -> list[str]:
    conclusive = [record for record in records if record["value"] is not None]
    backed = sum(record["backed"] for record in conclusive)
    sentence = f"Groups with a result: {len(conclusive):,} of {len(records):,}, {backed:,} backed."
    if searches := sum(record.get("searched", False) for record in records):
        sentence += f" The host searched for frames in {format_count(searches, 'group')}."
    header = [*records[0]["group"], kind, "witnesses", "pruned", "backed"]
    rows = [
        [
            *record["group"].values(),
            describe_value(kind, components, record["value"]),
            f"{record['witnesses']:,}",
            f"{len(record['pruned']):,}",
            "yes" if record["backed"] and record["value"] is not None else "no",
        ]
        for record in records[:MAX_ROWS]
    ]
    if spreads := [record["spread"] for record in records if record["spread"]]:
        greatest = [max(column) for column in zip(*spreads, strict=True)]
        sentence += f" Greatest spread: {_describe_spread(kind, components, greatest)}."
        header.append("spread")
        for row, record in zip(rows, records, strict=False):
            row.append(_describe_spread(kind, components, record["spread"]))
    if kind == "map":
        header.append("frame")
        for row, record in zip(rows, records, strict=False):
            row.append(record["frame"] or ("shared" if record["value"] else "–"))
    if "parts" in records[0]:
        header.append("parts")
        for row, record in zip(rows, records, strict=False):
            row.append(_describe_parts(record))
    return [sentence, *format_excerpt(header, rows, len(records))]


def _describe_spread(kind: str, components: Sequence[str], spread: Sequence[float] | None) -> str:
    if not spread:
        return "–"
    if kind == "point":
        return ", ".join(f"{name} ±{gap:.3g}" for name, gap in zip(components, spread, strict=True))
    return f"{spread[0]:.3g}" if kind == "choice" else f"{spread[0]:.2f}°"


def _describe_backing(kind: str, record: Record) -> str:
    if record["value"] is None:
        return "no result"
    if record["backed"]:
        return "yes"
    if not record.get("settled", True):
        return "no: the frames had not settled when the refinement ended"
    if record.get("unchecked") and not record["ambiguous"]:
        return "no: over a third of the frames hang on single links, which no cycle checks"
    return f"no: {explain_unbacked(kind, record['ambiguous'], record['faults'])}"


def _list_facts(kind: str, components: Sequence[str], record: Record) -> list[tuple[str, str]]:
    facts = [
        ("witnesses", f"{record['witnesses']:,} of {format_count(record['agents'], 'agent')}"),
        ("backed", _describe_backing(kind, record)),
    ]
    if spread := record["spread"]:
        meaning = _explain_spread(kind, record)
        facts.append(("spread", f"{_describe_spread(kind, components, spread)}: {meaning}"))
    if kind in ("frames", "map"):
        facts.append(("contested", "yes" if record["contested"] else "no"))
        if record["ambiguous"]:
            facts.append(("ambiguous", "yes"))
        facts.append(("kept links", f"{len(record['links']):,}"))
    if kind == "map":
        facts.append(("pruned sightings", list_briefly([*map("→".join, record["pruned"])])))
        if value := record["value"]:
            facts.append(("suspects", list_briefly(value["suspects"])))
            facts.append(("anchored", "yes" if value["anchored"] else "no"))
            if record["frame"]:
                facts.append(("frame", f"that of {record['frame']}"))
            if value["anchored"] or record["spoofed"]:
                facts.append(("spoofed positions", list_briefly(record["spoofed"])))
    if kind == "frames":
        facts += [
            ("pruned links", list_briefly(["–".join(link) for link in record["pruned"]])),
            ("unmatched links", list_briefly(["–".join(link) for link in record["unmatched"]])),
            ("host's search", "ran" if record["searched"] else "not needed"),
        ]
        if "parts" in record:
            facts.append(("parts", _describe_parts(record)))
        for reason, meaning in (_OUTSIDE_PART if "parts" in record else _NO_FRAME).items():
            if names := [name for name, own in record["withheld"].items() if own == reason]:
                facts.append((f"no frame: {reason}", f"{list_briefly(names)} ({meaning})"))
    if kind in ("direction", "attitude"):
        facts.append(("pruned agents", list_briefly(record["pruned"])))
    if kind not in ("choice", "point"):
        facts.append(("entropy", f"{record['entropy']:.4f} nat"))
    return [*facts, ("digest", record["digest"])]


def _explain_spread(kind: str, record: Record) -> str:
    witnesses = record["witnesses"]
    spared = min(record["faults"], (witnesses - 1) // 2)
    if kind == "choice" and record["spread"][0]:
        return f"at least {spared + 1:,} of the witnesses disagree, by that weight or more"
    claim = "rank no label higher" if kind == "choice" else "lie that close to the result"
    return f"at least {witnesses - spared:,} of the witnesses {claim}"


def describe_value(kind: str, components: Sequence[str], value: Any) -> str:
    """Format a fused result as a short phrase, such as the roll, pitch and yaw of an attitude."""
    if value is None:
        return "inconclusive"
    if kind == "choice":
        return quote_text(value)
    if kind == "attitude":
        return _describe_rotation(value)
    if kind == "frames":
        placed = sum(quaternion is not None for quaternion in value.values())
        return f"known for {placed:,} of {len(value):,} agents"
    if kind == "map":
        agents, landmarks = value["agents"], format_count(len(value["landmarks"]), "landmark")
        placed = sum(bool(place and place[3:]) for place in agents.values())
        return f"known for {placed:,} of {len(agents):,} agents and {landmarks}"
    # A point keeps all its digits: the seventh decimal of a latitude is a centimetre.
    numbers = [repr(number) if kind == "point" else f"{number:z.4f}" for number in value]
    return ", ".join(f"{name} {number}" for name, number in zip(components, numbers, strict=True))


def _describe_rotation(quaternion: Sequence[float]) -> str:
    rotation = Rotation.from_quat(quaternion, scalar_first=True)
    # At a pitch of 90° the angles are not unique, but any of them describe the rotation.
    roll, pitch, yaw = rotation.as_euler("xyz", degrees=True, suppress_warnings=True)
    return f"roll {roll:z.2f}°, pitch {pitch:z.2f}°, yaw {yaw:z.2f}°"


def list_briefly(names: Sequence[str]) -> str:
    """Count `names`, and list the first few."""
    if not names:
        return "0"
    ellipsis = ", …" if len(names) > _MAX_LISTED else ""
    return f"{len(names):,} ({', '.join(names[:_MAX_LISTED])}{ellipsis})"


def format_excerpt(header: Sequence[str], rows: Sequence[Sequence[str]], total: int) -> list[str]:
    """Format the first `rows` of a table that has `total` rows."""
    lines = ["", *align_rows([header, *rows])]
    if total > len(rows):
        lines.append(f"… and {total - len(rows):,} more; --output and --json write them all")
    return lines


def align_rows(rows: Sequence[Sequence[str]]) -> list[str]:
    """Pad the cells, so that the columns line up in a terminal."""
    escaped = [[escape_controls(cell) for cell in row] for row in rows]
    widths = [max(map(cell_len, column)) for column in zip(*escaped, strict=True)]
    return ["  ".join(map(set_cell_size, row, widths)).rstrip() for row in escaped]
