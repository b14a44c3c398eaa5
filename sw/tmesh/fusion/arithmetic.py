"""The number of the one method of fusion, as swarm files and options state it."""

import logging

from tmesh.support import checks

#: The present method. A change to the bits of a value needs a higher number.
ARITHMETIC = 5

log = logging.getLogger("tmesh.fusion")


def check_arithmetic(arithmetic: int | None) -> None:
    """Refuse a number that no method has had, and warn of one whose method is retired."""
    if arithmetic is None:
        return
    if checks.integer("arithmetic", arithmetic, 1, ARITHMETIC) < ARITHMETIC:
        log.warning("tmesh: arithmetic %d is retired, and has no effect; drop it", arithmetic)
