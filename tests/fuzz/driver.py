"""Feeds a target its valid inputs, the known bombs, and random mutations."""

import contextlib
from collections.abc import Callable, Sequence

from hypothesis import HealthCheck, given, settings

from .test_parsers import BOMBS, RUNS, inputs, limited


def fuzz(
    valid: list[bytes],
    target: Callable[[bytes], object],
    declared: Sequence[type[Exception]],
    runs: int = RUNS,
) -> None:
    """Fail if `target` refuses a valid input, raises an undeclared error, or takes too long."""

    def try_input(data: bytes) -> None:
        with limited(), contextlib.suppress(*declared):
            target(data)

    for data in valid:
        target(data)
    for bomb in BOMBS.values():
        try_input(bomb)
    settings(max_examples=runs, suppress_health_check=list(HealthCheck))(
        given(inputs(valid))(try_input)
    )()
