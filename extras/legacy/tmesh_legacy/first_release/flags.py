"""Command-line flags and scripts of the first release. They work, but `--help` hides them."""

import pkgutil
import sys
import warnings
from typing import Annotated, Any, NoReturn

import typer

from tmesh.support.deprecation import Deprecated, warn_deprecated
from tmesh.support.old_paths import SCRIPTS


def _declare_flag(flag: str, advice: str) -> Any:
    def warn_if_given(value: Any) -> Any:
        if value not in (None, []):
            warn_deprecated(flag, advice)
        return value

    return typer.Option(flag, hidden=True, callback=warn_if_given)


OldK = Annotated[int | None, _declare_flag("--k", "use --rule k=N")]
OldKappas = Annotated[list[int] | None, _declare_flag("--kappa", "use --rule kappa=N")]
OldRounds = Annotated[int | None, _declare_flag("--rounds", "use `seconds` in a scenario")]
OldTimeout = Annotated[int | None, _declare_flag("--timeout", "use --rule epoch_beats=N")]
OldCoin = Annotated[
    str | None, _declare_flag("--coin", "it has no effect; a leader signs the coin")
]
OldFinality = Annotated[
    bool | None,
    _declare_flag("--finality/--no-finality", "it has no effect; every run ends in certificates"),
]


def apply_old_flags(scenario: Any, kappas: list[int] | None, **keys: int | None) -> list[Any]:
    """Return copies of a scenario with the first release's deprecated command-line flags applied.

    `kappas` lists the values of the repeatable flag --kappa. There is one copy for each value, or a
    single copy if there are none. `keys` maps scenario keys to the other flags' values, with None
    for a flag that was not given.
    """
    given = {key: value for key, value in keys.items() if value is not None}
    variants = [{**given, "kappa": kappa} for kappa in kappas or ()] or [given]
    with warnings.catch_warnings(action="ignore", category=Deprecated):  # the flags have warned
        return [scenario.varied(**variant) for variant in variants]


def run_script(module: str) -> NoReturn:
    """Run the `tmesh` command that replaces the deprecated `python -m module`, and exit.

    Prints a warning, and passes on the command-line arguments, with old flags renamed.
    """
    command, renamed = SCRIPTS[module]
    advice = f"python -m {module} is deprecated: use tmesh {command}"
    print(f"tmesh: warning: {advice}", file=sys.stderr)
    words = (argument.partition("=") for argument in sys.argv[1:])
    arguments = [renamed.get(flag, flag) + sign + value for flag, sign, value in words]
    # The commands import this module, so it finds them by name.
    sys.exit(pkgutil.resolve_name("tmesh.cli:main")([*command.split(), *arguments]))
