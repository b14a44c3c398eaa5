"""Helpers that add deprecated attributes, methods and arguments to today's classes."""

import functools
from collections.abc import Callable
from typing import Any

from tmesh.support.deprecation import warn_deprecated

Function = Callable[..., Any]


class _OldAttribute:
    """A descriptor for a deprecated attribute: each read warns, and computes the value.

    Unlike with a property, an instance can override it by setting the attribute.
    """

    def __init__(self, title: str, advice: str, compute: Function) -> None:
        self._title, self._advice, self._compute = title, advice, compute

    def __get__(self, instance: object, owner: type) -> Any:
        if instance is None:
            return self
        warn_deprecated(self._title, self._advice)
        return self._compute(instance)


def add_attribute(owner: type, name: str, advice: str, compute: Function) -> None:
    """Add a deprecated attribute to a class. `compute` derives its value from an instance."""
    setattr(owner, name, _OldAttribute(f"{owner.__name__}.{name}", advice, compute))


def add_method(owner: type, advice: str, *, of_class: bool = False) -> Callable[[Function], None]:
    """Return a decorator that adds its function to the class `owner` as a deprecated method.

    Each call warns, with `advice` on what to use instead. `of_class` makes it a classmethod.
    """

    def add(function: Function) -> None:
        @functools.wraps(function)
        def method(*arguments: Any, **options: Any) -> Any:
            warn_deprecated(f"{owner.__name__}.{function.__name__}", advice)
            return function(*arguments, **options)

        setattr(owner, function.__name__, classmethod(method) if of_class else method)

    return add


def wrap(name: str, *owners: object) -> Callable[[Function], None]:
    """Return a decorator that replaces the function `name` in each of `owners` with a wrapper.

    `owners` are classes or modules. The wrapper calls the decorated function, passing the original
    function and then the caller's arguments. It keeps the original's name and signature.
    """

    def replace(translate: Function) -> None:
        current = getattr(owners[0], name)

        @functools.wraps(current)
        def wrapper(*arguments: Any, **options: Any) -> Any:
            return translate(current, *arguments, **options)

        for owner in owners:
            is_static = isinstance(vars(owner).get(name), staticmethod)
            setattr(owner, name, staticmethod(wrapper) if is_static else wrapper)

    return replace
