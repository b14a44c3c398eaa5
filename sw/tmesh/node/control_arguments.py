"""The arguments of the control socket's commands: which are refused, and which have no effect."""

import difflib
import itertools
import json
from collections import Counter
from collections.abc import Callable
from typing import Any

from tmesh.node.ledger.server import LEDGER_ARGUMENTS
from tmesh.node.storage.beliefs import parse_numbers
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

_EVIDENCE_OPTIONS = ("kind", "tolerance_degrees", "frames", "one_sided")

#: The required and the optional arguments of each command. Of several in a line, the first runs.
ARGUMENTS: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {
    "track": (("resource", "hertz"), ("max_age", "evidence", "time", *_EVIDENCE_OPTIONS)),
    "status": ((), ()),
    "believe": (("resource", "evidence"), ("max_age", "numbers", *_EVIDENCE_OPTIONS)),
    "forget": (("resource",), ()),
    "decide": (("resource", "evidence"), ("number", *_EVIDENCE_OPTIONS)),
    "answer": (("resource", "evidence"), ("number", *_EVIDENCE_OPTIONS)),
    "final": (("resource",), ("number",)),
    "provisional": (("resource",), ("number",)),
    "amend": (("swarm",), ("warn_first",)),
    "watch": ((), ()),
    "questions": ((), ()),
    "certify_frames": (
        ("evidence",),
        ("number", "resource", "timeout", "tolerance_degrees", "one_sided"),
    ),
    "glue": ((), ("number", "resource", "tolerance_degrees", "resilience")),
}

#: This command checks its own arguments. Beside another one, its key is a client's extra data,
#: unless it holds a call.
_LEDGER = "ledger"

_LEDGER_CALLS = set(LEDGER_ARGUMENTS)

#: Beside `ledger`, these keys are misplaced. Beside another command, they are extra data.
_LEDGER_KEYS = _LEDGER_CALLS.union(*itertools.chain(*LEDGER_ARGUMENTS.values()))

#: The options of evidence that only some kinds have.
_KINDS_BY_OPTION = {
    "tolerance_degrees": ("direction", "attitude", "frames"),
    "one_sided": ("frames",),
}

#: The keys that a client could take for an argument. All others are its extra data.
_ALL_ARGUMENTS = {key for keys in ARGUMENTS.values() for key in keys[0] + keys[1]}
_ALL_ARGUMENTS |= {"release", "num", "slot"}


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
    _check_keys("track", fields, ("evidence",), ("time", *_EVIDENCE_OPTIONS))
    return fields


def check_arguments(command: object) -> None:
    """Raise `InvalidInput` for an unknown command, or a missing or misspelt argument.

    A misspelt `number` would decide slot 0 for good. Other keys pass, as clients' extra data.
    """
    if not isinstance(command, dict) or not command.keys() & {*ARGUMENTS, _LEDGER}:
        known = ", ".join([*ARGUMENTS, _LEDGER])
        raise InvalidInput(f"control: this command is unknown; use {known}")
    for name in command.keys() & ARGUMENTS.keys():
        _check_keys(name, command[name], *ARGUMENTS[name])


def _check_keys(
    name: str, fields: object, required: tuple[str, ...], optional: tuple[str, ...]
) -> None:
    given = fields if isinstance(fields, dict) else {}
    known = *required, *optional, "number"  # in `believe`, it is no misspelt `numbers`
    unknown_keys = {key.casefold(): key for key in given if key not in known}
    for key in required + optional:
        if key in required and key not in given:
            raise InvalidInput(f"{name}: `{key}` is missing")
        if key in given or not unknown_keys:
            continue
        if near := difflib.get_close_matches(key, unknown_keys, cutoff=0.68):
            typed = unknown_keys[near[0]]
            raise InvalidInput(f"{name}: {typed!r} is no argument; did you mean `{key}`?")


def _choose_command(command: dict[str, Any]) -> str:
    """Name the one command that a checked line runs."""
    return next(name for name in (*ARGUMENTS, _LEDGER) if name in command)


def read_belief_numbers(fields: dict[str, Any]) -> range | None:
    """Return the numbers that the command `believe` covers, or None for its default."""
    if _has_single_number(fields):
        number = checks.integer("number", fields["number"], 0)
        return range(number, number + 1)
    return parse_numbers(fields.get("numbers"))


def _has_single_number(fields: dict[str, Any]) -> bool:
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
        return isinstance(value, dict) and not _LEDGER_CALLS.isdisjoint(value)
    return key in ARGUMENTS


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
    required, optional = ARGUMENTS[name]
    if key not in required + optional:
        return False
    if name == "track" and "evidence" not in fields:
        return key not in ("time", *_EVIDENCE_OPTIONS)
    if key in _KINDS_BY_OPTION and "kind" in optional:
        return fields.get("kind") in _KINDS_BY_OPTION[key]
    return True


def add_warnings(reply: dict[str, Any], warnings: list[str]) -> dict[str, Any]:
    """Return `reply` with further `warnings`. Without any, it stays as it is."""
    return reply | {"warnings": [*reply.get("warnings", ()), *warnings]} if warnings else reply
