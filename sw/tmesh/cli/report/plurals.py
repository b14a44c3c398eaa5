"""Counts and lists in sentences."""

from collections.abc import Sequence

#: The most entries that a sentence lists.
_MAX_LISTED = 5


def inflect_noun(count: int, noun: str) -> str:
    """Put a regular noun into the plural, unless `count` is 1."""
    return noun if count == 1 else f"{noun}s"


def format_count(count: int, noun: str) -> str:
    """Write a count with its noun, such as ``1 link`` or ``1,483 links``."""
    return f"{count:,} {inflect_noun(count, noun)}"


def join_words(words: Sequence[str]) -> str:
    """Join words with commas and "and". A long list ends in a count."""
    if len(words) > _MAX_LISTED:
        words = [*words[: _MAX_LISTED - 1], f"{len(words) - _MAX_LISTED + 1:,} more"]
    return " and ".join(filter(None, [", ".join(words[:-1]), *words[-1:]]))
