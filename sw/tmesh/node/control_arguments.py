"""The arguments of the control socket's commands: reads them, and warns of the unused ones."""

import difflib
import json
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any, cast, get_args

from tmesh.node.commands import BelieveCommand, CertifyFramesCommand, Command, UpdateCommand
from tmesh.node.connection import name_command
from tmesh.node.ledger.commands import LedgerCall
from tmesh.node.storage.beliefs import parse_numbers
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: The record of each command, and of each call of the ledger, by its name.
COMMANDS = {name_command(record): record for record in get_args(Command.__value__)}
LEDGER_CALLS = {name_command(record): record for record in get_args(LedgerCall.__value__)}

_EVIDENCE_OPTIONS = ("kind", "frames", "tolerance_degrees", "one_sided")

#: This command holds one call. Beside another command, its key is a client's extra data, unless it
#: holds a call.
_LEDGER = "ledger"

#: Beside `ledger`, these keys are misplaced. Beside another command, they are extra data.
_LEDGER_KEYS = set(LEDGER_CALLS).union(*(record._fields for record in LEDGER_CALLS.values()))

#: The options of evidence that only some kinds have.
_KINDS_BY_OPTION = {
    "tolerance_degrees": ("direction", "attitude", "frames"),
    "one_sided": ("frames",),
}

#: The keys that a client could take for an argument. All others are its extra data.
_ALL_ARGUMENTS = {key for record in COMMANDS.values() for key in record._fields}
_ALL_ARGUMENTS |= {*_EVIDENCE_OPTIONS, "release", "num", "slot"}


def parse_line(
    line: bytes, read_pairs: Callable[[list[tuple[str, Any]]], Any] | None = None
) -> Any:
    """Parse a line of JSON, or raise `InvalidInput`. `read_pairs` replaces `dict` for objects."""
    try:
        return json.loads(line, object_pairs_hook=read_pairs)
    except (ValueError, RecursionError) as error:
        raise InvalidInput(f"control: the line is not JSON: {error}") from None


def parse_update(line: bytes) -> dict[str, Any]:
    """Parse a further line of the command `track`, which holds evidence."""
    fields = parse_line(line)
    _check_keys("track", fields, UpdateCommand)
    return fields


def check_arguments(command: object) -> None:
    """Raise `InvalidInput` for an unknown command, or a missing or misspelt argument.

    A misspelt `number` would decide slot 0 for good. Other keys pass, as clients' extra data.
    """
    if not isinstance(command, dict) or not command.keys() & {*COMMANDS, _LEDGER}:
        known = ", ".join([*COMMANDS, _LEDGER])
        raise InvalidInput(f"control: this command is unknown; use {known}")
    for name in command.keys() & COMMANDS.keys():
        _check_keys(name, command[name], COMMANDS[name])


def read_command(command: dict[str, Any]) -> Command | None:
    """Return the record of the command that a checked line runs, or None for `ledger`."""
    if (name := _choose_command(command)) == _LEDGER:
        return None
    record, fields = COMMANDS[name], command[name] if isinstance(command[name], dict) else {}
    given = {key: fields[key] for key in record._fields if key in fields}
    if not all(isinstance(given.get(key, ""), str) for key in ("resource", "swarm")):
        raise InvalidInput("control: `resource` and `swarm` must be text")
    return cast(Command, record(**given | ({"evidence": fields} if "evidence" in given else {})))


def read_ledger_call(call: object) -> LedgerCall:
    """Return the record of a call. An ignored argument could cost money, so none passes."""
    if not isinstance(call, dict) or len(call) != 1 or not call.keys() <= LEDGER_CALLS.keys():
        raise InvalidInput(f"ledger: give exactly one call of {', '.join(LEDGER_CALLS)}")
    ((name, arguments),) = call.items()
    if not isinstance(arguments, dict):
        raise InvalidInput(f"{name}: its arguments must be an object")
    record = LEDGER_CALLS[name]
    if unknown := [key for key in arguments if key not in record._fields]:
        known = ", ".join(record._fields)
        raise InvalidInput(f"{name}: {unknown[0][:40]!r} is no argument; it takes {known}")
    _check_keys(name, arguments, record)
    return cast(LedgerCall, record(**arguments))


def _list_arguments(record: Any) -> list[str]:
    options = _EVIDENCE_OPTIONS[2:] if record is CertifyFramesCommand else _EVIDENCE_OPTIONS
    return [*record._fields, *(options if "evidence" in record._fields else ())]


def _check_keys(name: str, fields: object, record: Any) -> None:
    given, known = fields if isinstance(fields, dict) else {}, _list_arguments(record)
    unknown_keys = {key.casefold(): key for key in given if key not in known}
    for key in (key for key in known if key not in given):
        if key in record._fields and key not in record._field_defaults:
            raise InvalidInput(f"{name}: `{key}` is missing")
        if near := difflib.get_close_matches(key, unknown_keys, cutoff=0.68):
            typed = unknown_keys[near[0]]
            raise InvalidInput(f"{name}: {typed!r} is no argument; did you mean `{key}`?")


def _choose_command(command: dict[str, Any]) -> str:
    """Name the one command that a checked line runs."""
    return next(name for name in (*COMMANDS, _LEDGER) if name in command)


def read_belief_numbers(command: BelieveCommand) -> range | None:
    """Return the numbers that a belief covers, or None for its default."""
    if _has_single_number(command.evidence):
        number = checks.integer("number", command.number, 0)
        return range(number, number + 1)
    return parse_numbers(command.numbers)


def _has_single_number(fields: Mapping[str, Any]) -> bool:
    """Tell whether `believe` honours `number`. A belief of another kind covers all numbers."""
    is_only_limit = fields.get("number") is not None and fields.get("numbers") is None
    return is_only_limit and fields.get("kind") == "transaction"


def warn_of_unused(command: dict[str, Any], line: bytes = b"{}") -> list[str]:
    """Return a warning for each ignored argument or further command of a checked `command`.

    Only its `line` shows the keys that were given twice.
    """
    name = _choose_command(command)
    warnings = [
        f"`{other}` did not run, since a line carries one command"
        for other in command
        if other != name and _is_command(other, command[other])
    ]
    warnings += [
        f"`{key}` has no effect outside the braces of `{name}`"
        for key in command
        if key in _ALL_ARGUMENTS or (name == _LEDGER and key.lower() in _LEDGER_KEYS)
    ]
    fields = command[name]
    if name == _LEDGER:
        repeated = _find_repeated_keys(line)
        if repeated and isinstance(fields, dict) and "pay_many" in fields:  # it may be a payee
            raise InvalidInput(f"pay_many: {min(repeated)[:80]!r} is given more than once")
        repeated &= {_LEDGER, *_LEDGER_KEYS}
        warnings += [
            f"`{key}` is given more than once, and only its last value counts"
            for key in sorted(repeated)
        ]
    elif isinstance(fields, dict):
        warnings += [
            f"`{key}` has no effect on this `{name}`"
            for key, value in fields.items()
            if key in _ALL_ARGUMENTS and value is not None and not _is_used(name, key, fields)
        ]
    return warnings


def _is_command(key: str, value: object) -> bool:
    if key == _LEDGER:
        return isinstance(value, dict) and not LEDGER_CALLS.keys().isdisjoint(value)
    return key in COMMANDS


def _find_repeated_keys(line: bytes) -> set[str]:
    repeated = set[str]()

    def note_repeats(pairs: list[tuple[str, Any]]) -> None:
        counts = Counter(key for key, _ in pairs)
        repeated.update(key for key, count in counts.items() if count > 1)

    parse_line(line, note_repeats)
    return repeated


def _is_used(name: str, key: str, fields: dict[str, Any]) -> bool:
    if (name, key) == ("believe", "number"):
        return _has_single_number(fields)
    if (name, key) == ("certify_frames", "kind"):
        return bool(fields[key] == "frames")
    if key not in (known := _list_arguments(COMMANDS[name])):
        return False
    if name == "track" and "evidence" not in fields:
        return key not in ("time", *_EVIDENCE_OPTIONS)
    if key in _KINDS_BY_OPTION and "kind" in known:
        return fields.get("kind") in _KINDS_BY_OPTION[key]
    return True


def add_warnings(reply: dict[str, Any], warnings: list[str]) -> dict[str, Any]:
    """Return `reply` with further `warnings`. Without any, it stays as it is."""
    return reply | {"warnings": [*reply.get("warnings", ()), *warnings]} if warnings else reply
