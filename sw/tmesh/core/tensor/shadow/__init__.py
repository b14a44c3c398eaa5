"""The *shadow*: a core's calls in float64, against which its results are checked.

`plain` has them in NumPy, and `tuned` the kernels of those that may be long or repeated. `runs`
chooses between both. `memory` keeps `results`, so that a shadow follows its state through a loop of
calls, and `distance` compares both. The shadow's last bits differ between processors.
"""

import contextlib
import contextvars
from collections.abc import Iterator

#: Whether this thread's calls run without a shadow.
is_suspended = contextvars.ContextVar("is_suspended", default=False)


@contextlib.contextmanager
def suspend_tolerance() -> Iterator[None]:
    """Leave this thread's calls unchecked meanwhile, since only their bits matter."""
    token = is_suspended.set(True)
    try:
        yield
    finally:
        is_suspended.reset(token)
