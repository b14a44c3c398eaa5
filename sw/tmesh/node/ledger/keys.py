"""The names by which users mean an owner or an issuer."""

import operator
import re

from tmesh.consensus.wire.curve import flaw
from tmesh.consensus.wire.encoding import octets
from tmesh.node.member_names import MemberNames
from tmesh.support.errors import InvalidInput

#: A member's agent number, its `HOST:PORT` or its card's name; or any public key, as 32 bytes or as
#: 64 hexadecimal digits.
type KeyName = int | str | bytes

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


def find_payee(name: KeyName, members: MemberNames) -> bytes:
    """Return a payee's key, unless it looks mistyped, or anybody could sign for it."""
    key = find_key("to", name, members)
    for agent, known in enumerate(members.keys):
        if key != known and sum(map(operator.eq, key, known)) > _KEY_BYTES // 2:
            raise InvalidInput(f"to: it is almost the key of agent {agent}; check it for a typo")
    if reason := flaw(key):
        raise InvalidInput(f"to: the key {key.hex()} {reason}; check it for a typo")
    return key
