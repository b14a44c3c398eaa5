"""The commands that examine T-MESH itself. Each is loaded from `tmesh_lab` when it is called."""

import itertools
import pkgutil
from collections import UserDict
from typing import Any

import typer
from typer.core import TyperGroup

#: The commands of each group. `tmesh_lab.commands` has a module and a function of each name.
GROUPS = {
    "measure": (
        *("trail", "map", "fusion", "streams", "radio", "teams", "speedup"),
        *("accuracy", "convergence", "area", "boards", "asic"),
    ),
    "check": ("board", "sim", "exports", "link", "oracles"),
}

#: Further commands, in `tmesh_lab.legacy.commands`. Help omits them, as no page has their tables.
HIDDEN = {
    "measure": (
        *("arena", "swarms", "exclusions", "ties", "scale", "reality", "growth", "bench"),
        *("kernels", "start", "groups", "traces", "tracks", "overload", "hops", "outage"),
        *("live", "votes", "timing"),
    ),
    "check": ("claims", "vectors"),
}


class LabGroup(TyperGroup):
    """The group `measure` or `check`."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self._listed = list(GROUPS[options["name"]])
        self.commands = _Commands(dict.fromkeys([*self._listed, *HIDDEN[options["name"]]]))

    def list_commands(self, ctx: Any) -> list[str]:
        return self._listed


class RootGroup(TyperGroup):
    """The command `tmesh`, under which the lab's commands also work, unlisted."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self._listed = list(self.commands)
        unlisted = dict.fromkeys(itertools.chain(*GROUPS.values(), *HIDDEN.values()))
        self.commands = _Commands({**unlisted, **self.commands})  # `tmesh board` is not the lab's

    def list_commands(self, ctx: Any) -> list[str]:
        return self._listed

    def get_help_option(self, ctx: Any) -> Any:
        """Leave the only option unlisted, so that all commands fit a terminal of 24 lines."""
        option: Any = super().get_help_option(ctx)
        option.hidden = True
        return option


class _Commands(UserDict[str, Any]):
    """Commands by name. None stands for one of the lab that is not loaded yet."""

    def __getitem__(self, name: str) -> Any:
        if self.data[name] is None:
            is_legacy = any(name in names for names in HIDDEN.values())
            package = "tmesh_lab.legacy" if is_legacy else "tmesh_lab"
            function = pkgutil.resolve_name(f"{package}.commands.{name}:{name}")
            single = typer.Typer(add_completion=False, rich_markup_mode=None)
            single.command(short_help=(function.__doc__ or "").partition("\n\n")[0])(function)
            self.data[name] = typer.main.get_command(single)
        return self.data[name]
