"""Loads the pickles of earlier releases, whose dataclasses had fewer fields."""

import dataclasses
from typing import Any


def restore_fields(self: Any, state: dict[str, Any]) -> None:
    """Serve as the `__setstate__` of a dataclass, and give each missing field its default.

    A plain default needs no help, since the class holds it. That of a `default_factory` does.
    """
    for field in dataclasses.fields(self):
        if field.name not in state and field.default_factory is not dataclasses.MISSING:
            vars(self)[field.name] = field.default_factory()
    vars(self).update(state)
