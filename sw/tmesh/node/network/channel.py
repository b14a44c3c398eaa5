"""The interface of a simulated channel, which can delay and drop a real node's datagrams."""

import abc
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
