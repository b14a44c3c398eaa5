"""The keys and members of `Scenario` that only earlier releases use.

`tmesh_legacy.first_release` implements them, and is loaded at their first use.
"""

from pathlib import Path
from typing import Any

from tmesh.support import older
from tmesh.support.errors import InvalidInput


class _OldMember:
    """A descriptor for a deprecated attribute or method."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, scenario: object, owner: type) -> Any:
        return older.find_member(self._name).__get__(scenario, owner)


class _OldKey(_OldMember):
    """A descriptor that reads a deprecated key back from today's keys."""


class ReleasedMembers:
    """A base class of `Scenario` with its released members."""

    adversary = _OldKey()
    amplify = _OldKey()
    beta = _OldKey()
    coin = _OldKey()
    dephase = _OldKey()
    direction = _OldKey()
    epsilon = _OldKey()
    finality = _OldKey()
    folder = _OldKey()
    k = _OldKey()
    kappa = _OldKey()
    late = _OldKey()
    ledger = _OldKey()
    mixing = _OldKey()
    mode = _OldKey()
    patience = _OldKey()
    pause = _OldKey()
    rounds = _OldKey()
    spread = _OldKey()
    states = _OldKey()
    threshold = _OldKey()
    timeout = _OldKey()
    trim = _OldKey()
    votes = _OldKey()

    checked = _OldMember()
    initial_edges = _OldMember()
    initial_evidence = _OldMember()
    initial_states = _OldMember()
    round_seconds = _OldMember()

    def swarm_rules(self: Any, f: int) -> "older.SwarmRules":
        """Return the rules of *rounds*, for opinions with `f` fraction bits."""
        return older.SimulatedRounds(self).build_rules(f)


#: `faulty` is an old key too, but still a property of `Scenario`.
OLD_KEYS = {
    "faulty",
    *(key for key, each in vars(ReleasedMembers).items() if type(each) is _OldKey),
}


def translate_old_keys(values: dict[str, Any], folder: Path = Path()) -> dict[str, Any]:
    """Replace a scenario's deprecated keys with today's. Their paths are relative to `folder`."""
    if OLD_KEYS.isdisjoint(values):
        return values
    if isinstance(values.get("ledger"), dict):  # the old key of that name is a flag
        raise InvalidInput("ledger: the table of a ledger's settings is [payments]")
    return older.translate_keys(values, folder)
