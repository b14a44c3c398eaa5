"""Prints glued frames: their parts and digest, and what was left out."""

import json
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path

from tmesh.cli.report.plurals import format_count, join_words
from tmesh.consensus.teams.glued_frames import GluedFrames, describe_cut_teams
from tmesh.support.text import escape_controls

_OMISSIONS = {
    "missing": "no certificate of {}",
    "unbacked": "no backed frames of {}",
    "captured": "{} certified two different values, which proves a capture; both are dropped",
}

_REASONS = {
    "uncertified": "no glued team has a frame",
    "disputed": "the teams disagree, or other teams contradict the only one",
    "disconnected": "too few overlaps join the teams",
}


def print_glued(glued: GluedFrames, as_json: bool, files: Sequence[Path] = ()) -> None:
    """Print a result, with notes on standard error. `files` has the source of each certificate."""
    by_file = defaultdict[object, list[str]](list)
    for place, reason in glued.rejected.items():
        by_file[files[place] if files else "a certificate"].append(reason)
    notes = [
        f"{file}: left out: {first}" + (f", and {len(others):,} more" if others else "")
        for file, (first, *others) in by_file.items()
    ]
    notes += list_omissions(glued)
    if glued.cut_teams:
        notes.append(f"{describe_cut_teams(glued.cut_teams)}; --resilience 1 splits the part there")
    for note in notes:
        print(escape_controls(f"note: {note}"), file=sys.stderr)
    if as_json:
        print(json.dumps(glued.to_dict()))
        return
    teams = format_count(len(glued.sections) + len(glued.omitted), "team")
    print(f"glued {len(glued.sections):,} of {teams} into {describe_parts(glued)}")
    print(f"digest {glued.digest.hex()}")


def describe_parts(glued: GluedFrames) -> str:
    """State the sizes of the parts, as in ``2 parts of 60 and 38 agents``."""
    sizes = [f"{size:,}" for size in glued.list_part_sizes()]
    if not sizes:
        return "no frames"
    return f"{format_count(len(sizes), 'part')} of {join_words(sizes)} agents"


def list_omissions(glued: GluedFrames) -> Iterator[str]:
    """Yield a note for each reason why teams or agents are left out, or frames are not backed."""
    for reason, text in _OMISSIONS.items():
        if prefixes := [prefix for prefix, own in glued.omitted.items() if own == reason]:
            yield text.format(join_words([prefix or "the swarm" for prefix in prefixes]))
    counts = Counter(glued.reasons[glued.parts < 0].tolist())
    for reason, text in _REASONS.items():
        if counts[reason]:
            yield f"for {format_count(counts[reason], 'agent')}, {text}"
    for first, second in glued.contested:
        yield (
            f"the overlap of {first} and {second} is no link: its agents take two sides, here or "
            "in another overlap, and no triangle of teams decides that"
        )
    if glued.granted.any() and glued.ambiguous:
        yield "the frames are not backed: the teams' overlaps contradict each other"
    elif glued.granted.any() and not glued.settled:
        yield "the frames are not backed: the teams' rotations had not settled"
    elif glued.unchecked:
        yield "the frames are not backed: over a third come only from teams with unchecked frames"
