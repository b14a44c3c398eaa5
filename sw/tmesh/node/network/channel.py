"""The interface of a simulated channel, which can delay and drop a real node's datagrams."""

import abc
import asyncio
import heapq
import itertools
from collections.abc import Callable
from typing import Annotated, Protocol

import numpy as np
from pydantic import Field

from tmesh.support.settings import Settings


class Medium(Protocol):
    """A channel model's state during one run, which decides the fate of each message."""

    def transmit(self, source: int, target: int) -> list[float]:
        """Return the delay in seconds of each copy of a message that arrives; empty if lost."""


class ChannelModel(Settings, abc.ABC):
    """The settings that all channel models share. The simulator implements the models."""

    model: str = ""
    """Name of the channel model, or `file:Class`; by default `gilbert-elliott`."""
    minimum: Annotated[float, Field(gt=0, le=1e9, allow_inf_nan=False)] = 0.001
    """Least delay of a message, in seconds."""

    @abc.abstractmethod
    def open(self, rng: np.random.Generator) -> Medium:
        """Return a fresh `Medium` for one run. All its randomness comes from `rng`."""


class DelayLine[Item]:
    """Passes each item to `release` after its delay. A timer for each would slow the node."""

    def __init__(self, release: Callable[[Item], None]) -> None:
        self._loop, self._release = asyncio.get_running_loop(), release
        self._waiting: list[tuple[float, int, Item]] = []
        self._order = itertools.count()
        self._timer: asyncio.TimerHandle | None = None

    def add(self, item: Item, delay: float) -> None:
        """Hold an item back for `delay` seconds."""
        entry = self._loop.time() + delay, next(self._order), item
        heapq.heappush(self._waiting, entry)
        if self._waiting[0] is entry:
            self._set_timer()

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        due = self._waiting[0][0]
        self._timer = self._loop.call_at(due, self._release_due, due)

    def _release_due(self, due: float) -> None:
        self._timer = None  # the loop may call a little early
        while self._waiting and self._waiting[0][0] <= max(due, self._loop.time()):
            self._release(heapq.heappop(self._waiting)[2])
        if self._waiting:
            self._set_timer()
