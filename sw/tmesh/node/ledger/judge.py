"""Asking the user's callback for its beliefs, without letting it delay a block."""

import asyncio
import inspect
import logging
from collections.abc import Awaitable, Callable, Sequence

import numpy as np

from tmesh.node.network.transport import run_detached
from tmesh.payments.replica import believe_by_default
from tmesh.payments.transfers import Output, Transfer
from tmesh.payments.validity import ValidTransfer
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh.support.text import escape_controls

log = logging.getLogger("tmesh.node")

#: Takes a valid transfer and the outputs that it would spend. Returns the belief from 0 to 1 that
#: it should commit, or None for the default. It may be a coroutine function.
type JudgeCallback = Callable[[Transfer, Sequence[Output]], float | Awaitable[float | None] | None]

#: The belief of a judge that fails or is late.
NO_OPINION = 0.5

#: While the callback hangs on this many blocks, it is asked about no further one.
_MAX_HANGING = 4

#: The most characters of an exception that the log shows.
_SHOWN_CHARACTERS = 300


class JudgeRunner:
    """Runs `callback` on the transfers of each block, for `patience` seconds in all."""

    def __init__(self, callback: JudgeCallback, patience: float) -> None:
        self._callback = callback
        self._patience = patience
        #: A task for each block whose time is over, while a thread or a coroutine still runs.
        self._hanging = set[asyncio.Task[None]]()
        #: The number of beliefs that the callback has failed to give.
        self.failures = 0

    async def collect_beliefs(self, transfers: Sequence[ValidTransfer]) -> list[float]:
        """Return a belief for each transfer. It is `NO_OPINION` where the callback gave none."""
        calls = _BlockCalls(self._callback, transfers)
        if len(self._hanging) < _MAX_HANGING:
            await self._run_in_time(calls)
            problem = calls.problem or f"it took over {self._patience:g} s"
        else:
            problem = "its earlier calls still hang"
        stated = [calls.beliefs.get(place) for place in range(len(transfers))]
        if missing := stated.count(None):
            self.failures += missing
            log.warning("judge: %s, so %d beliefs are %g", problem, missing, NO_OPINION)
        return [NO_OPINION if belief is None else belief for belief in stated]

    async def _run_in_time(self, calls: "_BlockCalls") -> None:
        # `asyncio.timeout` would wait for a coroutine that swallows its cancellation.
        task = asyncio.create_task(calls.run())
        try:
            await asyncio.wait([task], timeout=self._patience)
        finally:
            calls.abandon()
            if not task.done():
                self._hanging.add(task)
                task.add_done_callback(self._hanging.remove)


class _BlockCalls:
    """The calls of the callback for one block.

    They catch every `BaseException`, since a task's `SystemExit` would end the node's event loop.
    """

    def __init__(self, callback: JudgeCallback, transfers: Sequence[ValidTransfer]) -> None:
        self._callback = callback
        self._transfers = transfers
        self._abandoned = asyncio.get_running_loop().create_future()
        #: By the transfer's place.
        self.beliefs: dict[int, float] = {}
        #: The first failure, as text.
        self.problem = ""

    async def run(self) -> None:
        """Fill `beliefs`, and return once none of the callback's code runs any more."""
        try:
            is_async = inspect.iscoroutinefunction(self._callback)
            pending = self._call_each() if is_async else await run_detached(self._call_each)
            waits = [self._await_answer(place, answer) for place, answer in pending.items()]
            answers = asyncio.gather(*waits, return_exceptions=True)
            await asyncio.wait([answers, self._abandoned], return_when=asyncio.FIRST_COMPLETED)
            answers.cancel()
            await answers
        except BaseException as error:  # such as a thread that cannot start
            self._note_failure(error)

    def abandon(self) -> None:
        """Cancel the coroutines, and let a thread start no further call."""
        self._abandoned.set_result(None)

    def _call_each(self) -> dict[int, Awaitable[float | None]]:
        """Put the immediate answers into `beliefs`, and return the others by their places."""
        pending: dict[int, Awaitable[float | None]] = {}
        for place, valid in enumerate(self._transfers):
            if self._abandoned.done():
                break
            try:
                answer = self._callback(valid.transfer, valid.spent)
                if inspect.isawaitable(answer):
                    pending[place] = answer
                else:
                    self.beliefs[place] = _read_belief(answer, valid)
            except BaseException as error:
                self._note_failure(error)
        return pending

    async def _await_answer(self, place: int, answer: Awaitable[float | None]) -> None:
        try:
            self.beliefs[place] = _read_belief(await answer, self._transfers[place])
        except BaseException as error:
            self._note_failure(error)

    def _note_failure(self, error: BaseException) -> None:
        try:
            text = escape_controls(repr(error)[:_SHOWN_CHARACTERS])
        except BaseException:  # the exception's `__repr__` is the user's code too
            text = "it raised an exception that cannot be printed"
        self.problem = self.problem or text


def _read_belief(answer: object, transfer: ValidTransfer) -> float:
    if answer is None:
        return believe_by_default(transfer)
    belief = float(answer) if isinstance(answer, bool | np.bool_) else checks.real("belief", answer)
    if not 0 <= belief <= 1:
        raise InvalidInput(f"belief must be from 0 to 1, not {belief}")
    return belief
