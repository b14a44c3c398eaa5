"""Tunes Python's garbage collector for work that builds many lasting objects."""

import contextlib
import gc
from collections.abc import Iterator

#: Allocations between two garbage collections. A run's votes and a table's rows live long, so with
#: Python's 700 the collections take long and free little.
COLLECT_AFTER = 20_000


@contextlib.contextmanager
def collect_seldom() -> Iterator[None]:
    """Make Python's garbage collector run less often inside a `with` block, for speed."""
    before = gc.get_threshold()
    if before[0]:  # a user may have switched collections off
        gc.set_threshold(max(COLLECT_AFTER, before[0]), *before[1:])
    try:
        yield
    finally:
        gc.set_threshold(*before)


@contextlib.contextmanager
def pause_collector() -> Iterator[None]:
    """Stop Python's garbage collector inside a `with` block, such as a compiler's run."""
    enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if enabled:
            gc.enable()
