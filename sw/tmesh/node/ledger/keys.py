"""The names by which users mean an owner or an issuer."""

import operator
import re
from collections.abc import Iterable, Mapping
from typing import Any

from tmesh.consensus.wire.encoding import octets
from tmesh.node.member_names import MemberNames
from tmesh.support.errors import InvalidInput

#: A member's agent number, its `HOST:PORT` or its card's name; or any public key, as 32 bytes or as
#: 64 hexadecimal digits.
type KeyName = int | str | bytes

#: The amount for each payee, as a mapping or as pairs.
type Payees = Mapping[Any, int] | Iterable[tuple[KeyName, int]]

# `tmesh.consensus.wire.keys` has the same length, but would load both libraries of signatures.
_KEY_BYTES = 32

HEX_KEY = re.compile(f"[0-9a-fA-F]{{{2 * _KEY_BYTES}}}")
_LONG_HEX = re.compile(f"[0-9a-fA-F]{{{_KEY_BYTES + 1},}}")


def find_key(argument: str, name: KeyName, members: MemberNames) -> bytes:
    """Return the public key that `name` means. Raises `InvalidInput` about the `argument`."""
    if isinstance(name, str) and HEX_KEY.fullmatch(name):
        name = bytes.fromhex(name)
    if isinstance(name, bytes):
        return octets(argument, name, _KEY_BYTES)
    if isinstance(name, str) and _LONG_HEX.fullmatch(name):
        raise InvalidInput(f"{argument}: a key has {2 * _KEY_BYTES} digits, not {len(name)}")
    if not isinstance(name, str):
        from tmesh.support import checks  # it loads NumPy, and commands give only text

        name = str(checks.integer(argument, name, 0))
    return members.find_key(name, argument)


def find_payee(name: KeyName, members: MemberNames, argument: str = "to") -> bytes:
    """Return a payee's key, unless it looks mistyped, or anybody could sign for it."""
    if (key := find_key(argument, name, members)) in members.keys:
        return key
    from tmesh.consensus.wire.curve import is_safe  # commands leave this check to the node

    advice = "check it for a typo"
    for agent, known in enumerate(members.keys):
        if sum(map(operator.eq, key, known)) > _KEY_BYTES // 2:
            raise InvalidInput(f"{argument}: it is almost the key of agent {agent}; {advice}")
    if not is_safe(key):
        raise InvalidInput(f"{argument}: {key.hex()} is no safe Ed25519 key; {advice}")
    return key


def list_pairs(payees: Payees) -> list[tuple[KeyName, int]]:
    """Return each payee's name and amount. Raises `InvalidInput` if `payees` has another shape."""
    if isinstance(payees, Mapping):
        return list(payees.items())
    if isinstance(payees, Iterable) and not isinstance(payees, str | bytes):
        pairs = list(payees)
        if all(isinstance(pair, tuple | list) and len(pair) == 2 for pair in pairs):
            return pairs
    raise InvalidInput("payees must map each payee to its amount, or list such pairs")
