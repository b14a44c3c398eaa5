"""The argument of a run's progress callback, which was a number in the first release."""

from collections.abc import Callable
from typing import Any

from tmesh.support.deprecation import warn_deprecated


def _forward_to_share(method: Callable[..., Any]) -> Callable[..., Any]:
    def compute(*operands: Any) -> Any:
        return method(*(float(each) if type(each) is ProgressRow else each for each in operands))

    return compute


class ProgressRow(dict[str, float]):
    """A row of a run's history. As a number, it is the share of agents that have decided."""

    def __float__(self) -> float:
        warn_deprecated("the argument of `progress` as a number", 'use its entry "decided"')
        return self["decided"]

    def __format__(self, form: str) -> str:
        return format(float(self), form) if form else str(self)

    def __eq__(self, other: object) -> bool:
        return float(self) == other if isinstance(other, int | float) else super().__eq__(other)

    __lt__ = _forward_to_share(float.__lt__)
    __le__ = _forward_to_share(float.__le__)
    __gt__ = _forward_to_share(float.__gt__)
    __ge__ = _forward_to_share(float.__ge__)
    __int__ = _forward_to_share(float.__int__)
    __round__ = _forward_to_share(float.__round__)
    __add__ = _forward_to_share(float.__add__)
    __radd__ = _forward_to_share(float.__radd__)
    __sub__ = _forward_to_share(float.__sub__)
    __rsub__ = _forward_to_share(float.__rsub__)
    __mul__ = _forward_to_share(float.__mul__)
    __rmul__ = _forward_to_share(float.__rmul__)
    __truediv__ = _forward_to_share(float.__truediv__)
    __rtruediv__ = _forward_to_share(float.__rtruediv__)
