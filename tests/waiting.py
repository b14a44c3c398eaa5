"""How tests wait on the real clock: for a condition, with one limit that only a hang reaches."""

import asyncio
import selectors
import time
from collections.abc import Callable, Coroutine
from typing import Any

#: The seconds after which a test counts as hung. A busy machine may first compile all kernels.
PATIENCE = 600

_POLL = 0.02


def wait_until(condition: Callable[[], Any], pause: float = _POLL) -> Any:
    """Call `condition` until its result is true, and return that result."""
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition never came true"
        time.sleep(pause)
    return result


async def await_condition(condition: Callable[[], Any]) -> Any:
    """Do the same as `wait_until`, within an event loop."""
    async with asyncio.timeout(PATIENCE):
        while not (result := condition()):
            await asyncio.sleep(_POLL)
    return result


class _PatientLoop(asyncio.SelectorEventLoop):
    """An event loop whose clock runs only while the loop waits."""

    def __init__(self) -> None:
        self.now, loop = time.monotonic(), self

        class Selector(selectors.DefaultSelector):
            def select(self, timeout: float | None = None) -> Any:
                if ready := super().select(0):
                    return ready
                start = time.monotonic()
                ready = super().select(timeout)
                waited = time.monotonic() - start
                loop.now += waited if timeout is None else min(waited, timeout)
                return ready

        super().__init__(Selector())

    def time(self) -> float:
        return self.now


def run_patiently(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Do the same as `asyncio.run`, but let no time pass while the loop works or lacks a processor.

    The nodes of one loop then never miss each other's windows and ticks, however busy the machine
    is. Unlike in simulated time, the loop really waits, so threads and processes can call them.
    """
    with asyncio.Runner(loop_factory=_PatientLoop) as runner:
        return runner.run(coroutine)
