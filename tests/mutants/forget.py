"""Forget all cached results before the tests. mutmut tests each mutant in a copy of a process that
ran the tests before, so a mutated function might not be called at all."""

import functools
import gc

from tmesh.consensus.wire import keys


def pytest_sessionstart() -> None:
    """Called by pytest."""
    keys._verdicts.clear()
    gc.unfreeze()  # `get_objects` omits frozen objects
    for one in gc.get_objects():
        if isinstance(one, functools._lru_cache_wrapper):
            one.cache_clear()
