"""Commands that load at their first use, so that a call imports only its own."""

from collections import UserDict
from collections.abc import Callable, Mapping
from typing import Any

import typer
from typer.core import TyperCommand


class LazyCommands(UserDict[str, Any]):
    """Commands by name. One that is not `loaded` yet comes from its loader at its first use."""

    def __init__(
        self, loaders: Mapping[str, Callable[[], Any]], loaded: Mapping[str, Any] = {}
    ) -> None:
        super().__init__({**dict.fromkeys(loaders), **loaded})
        self._loaders = loaders

    def __getitem__(self, name: str) -> Any:
        if self.data[name] is None:
            self.data[name] = self._loaders[name]()
        return self.data[name]


def build_command(
    function: Callable[..., Any], summary: str, cls: type[TyperCommand] | None = None
) -> Any:
    """Turn a function into a command, which its group's help lists with a `summary`."""
    single = typer.Typer(add_completion=False, rich_markup_mode=None)
    single.command(cls=cls, short_help=summary)(function)
    return typer.main.get_command(single)
