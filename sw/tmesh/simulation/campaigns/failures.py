"""Carries a run's exception from a worker process to its campaign.

If an exception cannot be unpickled, the executor wrongly reports a dead worker. The exception is
therefore pickled separately, and sent with a text description as a fallback.
"""

import contextlib
import pickle
from typing import Any, NamedTuple

from tmesh.support.errors import SimulationError


class PackedError(NamedTuple):
    """A worker's exception in transit: its pickle, empty if pickling failed, and a description."""

    pickled: bytes
    description: str
    notes: list[str]

    def unpack(self) -> Exception:
        """Unpickle a worker's exception, or else return a `SimulationError` that describes it."""
        try:
            error: Exception = pickle.loads(self.pickled)
        except Exception:
            error = SimulationError(f"a run raised {self.description}")
        error.__notes__ = self.notes
        return error


def pack_error(error: Exception) -> PackedError:
    """Pickle a worker's exception for the parent process, with a description as a fallback."""
    description, notes = f"{type(error).__name__}: {error}", getattr(error, "__notes__", [])
    for form in (error, _WithoutConstructor(error)):
        with contextlib.suppress(Exception):
            pickled = pickle.dumps(form)
            if str(pickle.loads(pickled)) == str(error):
                return PackedError(pickled, description, notes)
    return PackedError(b"", description, notes)


class _WithoutConstructor:
    """Wraps an exception so that unpickling rebuilds it without calling its constructor.

    Normal unpickling passes the exception's `args` to the constructor, which fails if that expects
    other arguments.
    """

    def __init__(self, error: Exception) -> None:
        self._error = error

    def __reduce__(self) -> tuple[Any, ...]:
        return _rebuild_error, (type(self._error), self._error.args), vars(self._error)


def _rebuild_error(cls: type[Exception], args: tuple[object, ...]) -> Exception:
    error = cls.__new__(cls)
    error.args = args
    return error
