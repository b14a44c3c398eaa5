"""Asking the user's callback for its beliefs, without letting it delay a block."""

import asyncio
import inspect
import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import TypeAlias

import numpy as np

from tmesh.node.network.transport import run_detached
from tmesh.payments.replica import believe_by_default
from tmesh.payments.transfers import Output, Transfer
from tmesh.payments.validity import ValidTransfer
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

log = logging.getLogger("tmesh.node")

#: Takes a valid transfer and the outputs that it would spend. Returns the belief from 0 to 1 that
#: it should commit, or None for the default. It may be a coroutine function.
JudgeCallback: TypeAlias = Callable[
    [Transfer, Sequence[Output]], float | Awaitable[float | None] | None
]

#: The belief of a judge that fails or is late.
NO_OPINION = 0.5

#: While this many threads hang in the callback, no further one starts.
_MAX_THREADS = 4


class JudgeRunner:
    """Runs `callback` on the transfers of each block, for `patience` seconds in all."""

    def __init__(self, callback: JudgeCallback, patience: float) -> None:
        self._callback = callback
        self._patience = patience
        #: Each running thread holds an entry.
        self._threads = set[object]()
        #: The number of beliefs that the callback has failed to give.
        self.failures = 0

    async def collect_beliefs(self, transfers: Sequence[ValidTransfer]) -> list[float]:
        """Return a belief for each transfer. It is `NO_OPINION` where the callback gave none."""
        beliefs: dict[int, float] = {}
        problems: list[str] = []
        try:
            async with asyncio.timeout(self._patience):
                answers = await self._call_each(transfers, beliefs, problems)
                outcomes = await asyncio.gather(*answers, return_exceptions=True)
                problems += [repr(outcome) for outcome in outcomes if outcome is not None]
        except TimeoutError:
            problems.append(f"it took over {self._patience:g} s")
        stated = [beliefs.get(place) for place in range(len(transfers))]
        if missing := stated.count(None):
            self.failures += missing
            log.warning("judge: %s, so %d beliefs are %g", problems[0], missing, NO_OPINION)
        return [NO_OPINION if belief is None else belief for belief in stated]

    async def _call_each(
        self, transfers: Sequence[ValidTransfer], beliefs: dict[int, float], problems: list[str]
    ) -> list[Awaitable[None]]:
        """Put the immediate answers into `beliefs`, and return the calls that must be awaited."""
        pending: dict[int, Awaitable[float | None]] = {}
        is_wanted = True

        async def await_answer(place: int) -> None:
            beliefs[place] = _read_belief(await pending[place], transfers[place])

        def call_all() -> None:
            for place, valid in enumerate(transfers):
                try:
                    answer = self._callback(valid.transfer, valid.spent) if is_wanted else None
                    if inspect.isawaitable(answer):
                        pending[place] = answer
                    elif is_wanted:
                        beliefs[place] = _read_belief(answer, valid)
                except (Exception, asyncio.CancelledError) as error:
                    problems.append(repr(error))
            self._threads.discard(call_all)

        if inspect.iscoroutinefunction(self._callback):
            call_all()
        elif len(self._threads) >= _MAX_THREADS:
            problems.append("its earlier calls still hang")
        else:
            self._threads.add(call_all)
            try:
                await run_detached(call_all)
            finally:
                is_wanted = False
        return [await_answer(place) for place in pending]


def _read_belief(answer: object, transfer: ValidTransfer) -> float:
    if answer is None:
        return believe_by_default(transfer)
    belief = float(answer) if isinstance(answer, bool | np.bool_) else checks.real("belief", answer)
    if not 0 <= belief <= 1:
        raise InvalidInput(f"belief must be from 0 to 1, not {belief}")
    return belief
