"""Values in float64, against which a core's results are checked.

`states` has the arrays that carry such values. `shadow` runs a core's calls on them, in NumPy by
`plain`, or by `kernels` and `steps`. `distance` compares both results. The shadow's last bits
differ between processors.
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
