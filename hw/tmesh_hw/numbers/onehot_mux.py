"""A one-hot multiplexer of AND and OR gates."""

import functools
import operator
from collections.abc import Iterable
from typing import Any

from amaranth import Value


def onehot_mux(turns: Iterable[Any], values: Iterable[Any]) -> Value:
    """Return the one of `values` whose select bit in `turns` is set, or zero if none is.

    At most one select bit may be set. The result is unsigned. It is built from AND and OR gates,
    because synthesis would turn a `Mux` with zero into a high-fan-out register reset.
    """
    casts = map(Value.cast, values)
    chosen = [v & turn.replicate(len(v)) for turn, v in zip(turns, casts, strict=True)]
    return functools.reduce(operator.or_, chosen)
