"""A one-hot multiplexer of AND and OR gates."""

import functools
import operator
from collections.abc import Iterable
from typing import Any

from amaranth import Value


def onehot_mux(turns: Iterable[Any], values: Iterable[Any]) -> Value:
    """Return the value whose bit in `turns` is set, or zero; unsigned. At most one bit may be set.

    This avoids `Mux`, because synthesis turns a choice between zero and a value into a reset of
    many registers.
    """
    casts = map(Value.cast, values)
    chosen = [v & turn.replicate(len(v)) for turn, v in zip(turns, casts, strict=True)]
    return functools.reduce(operator.or_, chosen)
