"""Checks of constructor parameters, with the bad value in the message."""

from collections.abc import Iterable

from tmesh.core.numeric import MULTIPLIER_WIDTH
from tmesh.support import checks
from tmesh.support.errors import InvalidInput


def check_fraction(f: int, slack: int = 0) -> int:
    """Return the number of fraction bits `f` after checking it.

    Raises `InvalidInput` if Q(2, f) operands are too wide for a hardware multiplier, if f < 2, or
    if their range is less than the `slack` with which the block clips them.
    """
    least = max(2, slack.bit_length() - 2)
    return checks.integer("f", f, least, MULTIPLIER_WIDTH - 2)


def check_choice(name: str, value: int, choices: Iterable[int]) -> int:
    """Return `value`, or raise `InvalidInput` about parameter `name` if it is not in `choices`."""
    allowed = tuple(choices)
    if checks.integer(name, value) not in allowed:
        raise InvalidInput(f"{name} must be one of {allowed}, not {value!r}")
    return value
