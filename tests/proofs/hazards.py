"""What the proofs about hazards share."""

import inspect
from typing import Any

from amaranth import Module, Mux, Signal, Value
from amaranth.asserts import AnySeq


def plant_fault(block: type, right: str, wrong: str) -> Any:
    """Return a copy of the class `block`, with one change in its source."""
    source, names = inspect.getsource(block), dict(vars(inspect.getmodule(block)))
    assert source.count(right) == 1
    exec(source.replace(right, wrong), names)
    return names[block.__name__]


def choose_constant(m: Module, count: int) -> Value:
    """Return any number below the power of two `count`, which then never changes."""
    started, kept = Signal(), Signal(range(count))
    chosen = Mux(started, kept, AnySeq(len(kept)))
    m.d.sync += [started.eq(1), kept.eq(chosen)]
    return chosen
