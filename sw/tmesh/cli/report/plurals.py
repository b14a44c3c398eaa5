"""Singular and plural of nouns after a count."""


def inflect_noun(count: int, noun: str) -> str:
    """Put a regular noun into the plural, unless `count` is 1."""
    return noun if count == 1 else f"{noun}s"


def format_count(count: int, noun: str) -> str:
    """Write a count with its noun, such as ``1 link`` or ``1,483 links``."""
    return f"{count:,} {inflect_noun(count, noun)}"
