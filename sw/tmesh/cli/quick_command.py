"""Converts a command's ordinary arguments without Typer's help, which would import pydantic.

That import takes longer than all the rest of `tmesh ledger pay`.
"""

import os
import re
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, get_args, get_type_hints

from typer.core import TyperCommand, TyperGroup

#: A float that matches lies below the limit of any timeout.
_PLAIN_FLOAT = re.compile(r"[0-9]{1,8}(\.[0-9]{1,8})?")
_PLAIN_INTEGER = re.compile(r"[0-9]{1,19}")


class QuickGroup(TyperGroup):
    """A group on the way to a `QuickCommand`."""

    def get_help_option(self, ctx: Any) -> Any:
        return _default_to_false(super().get_help_option(ctx))


class QuickCommand(TyperCommand):
    """A command that leaves only unusual values to Typer, which converts or refuses them as ever.

    Its parameters must have no callback and no limit, apart from a float's maximum of 10⁸ or more.
    """

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        hints = get_type_hints(self.callback)
        parameter: Any
        for parameter in self.params:
            hint = hints[parameter.name]
            types = get_args(hint) or (hint,)
            parameter.process_value = partial(_convert, types, parameter.process_value)

    def get_help_option(self, ctx: Any) -> Any:
        return _default_to_false(super().get_help_option(ctx))


def _default_to_false(flag: Any) -> Any:
    """Spare Typer the conversion of the default None."""
    flag.default = False
    return flag


def _convert(
    types: tuple[type, ...], convert_by_typer: Callable[[Any, Any], Any], context: Any, value: Any
) -> Any:
    if type(value) in types:  # text, a flag or a default
        return value
    if types == (str,) and isinstance(value, list | tuple) and value:  # several words
        return list(value)
    if isinstance(value, str):
        if int in types and _PLAIN_INTEGER.fullmatch(value):
            return int(value)
        if float in types and _PLAIN_FLOAT.fullmatch(value):
            return float(value)
        if Path in types and (os.access(value, os.R_OK) or not os.access(value, os.F_OK)):
            return Path(value)
    return convert_by_typer(context, value)
