"""Validation of message fields, with the same checks for sending and for receiving.

Constructors call these functions, and decoders call the constructors. So nothing can be signed or
sent that another agent would refuse.
"""

import operator
from collections.abc import Callable
from functools import lru_cache, wraps
from typing import Any, NoReturn

import cbor2

from tmesh.support.errors import InvalidInput, UnknownVersion

#: Numbers in messages are below this.
NUMBERS = 1 << 32

#: CBOR's major types of byte strings and texts.
_STRINGS = (2, 3)


def number(name: str, value: Any, least: int = 0, below: int = NUMBERS) -> int:
    """Return `value` as an int with `least` ≤ value < `below`, or raise `InvalidInput`.

    NumPy's integers are accepted, and booleans are not. `name` labels the field in the error.
    """
    if type(value) is int and least <= value < below:  # nearly always
        return value
    try:
        integer = None if isinstance(value, bool) else operator.index(value)
    except TypeError:
        integer = None
    if integer is None or not least <= integer < below:
        last = "2³² − 1" if below == NUMBERS else shown(below - 1)
        raise InvalidInput(f"{name}: {shown(value)} is no number from {least} to {last}")
    return integer


def octets(name: str, value: Any, size: int | None = None, most: int | None = None) -> bytes:
    """Check that `value` is a byte string of a permitted length, and return it.

    If given, `size` is the exact length and `most` the largest. Raises `InvalidInput` otherwise;
    `name` labels the field in the error.
    """
    if not isinstance(value, bytes) or size not in (None, len(value)):
        raise InvalidInput(f"{name}: not {'' if size is None else f'{size} '}bytes")
    if most is not None and len(value) > most:
        raise InvalidInput(f"{name}: {len(value)} bytes are more than {most}")
    return bytes(value)


def array(name: str, value: Any, count: int | None = None) -> list[Any]:
    """Check that the message field `value` is a list or a tuple, and return it as a list.

    If `count` is given, it must have that many items. Raises `InvalidInput` otherwise; `name`
    labels the field in the error.
    """
    if not isinstance(value, list | tuple) or count not in (None, len(value)):
        raise InvalidInput(f"{name}: no array{'' if count is None else f' of {count}'}")
    return list(value)


def loaded(data: Any, most: int, fields: int | None = None, **limits: Any) -> Any:
    """Decode untrusted CBOR of at most `most` bytes. Raises `InvalidInput` for bad data.

    `fields` bounds the number of its values at all depths, arrays included. Long strings decode
    quickly, but a megabyte of empty arrays takes a thousand times as long. `limits` are further
    arguments of `cbor2.loads`.
    """
    data = octets("message", data, most=most)
    if fields is not None and len(data) > fields:
        _check_fields(data, fields)
    try:
        return cbor2.loads(data, semantic_decoders=_REFUSED, **limits)
    except (cbor2.CBORDecodeError, ValueError, TypeError, RecursionError) as error:
        reason = (str(error) or type(error).__name__).splitlines()[0].partition(" (")[0][:80]
        raise InvalidInput(f"no CBOR: {reason}") from None


def _check_fields(data: bytes, most: int) -> None:
    """Raise `InvalidInput` if CBOR has more than `most` values, by reading only their heads."""
    position, end = 0, len(data)
    for _ in range(most):
        major, length = divmod(data[position], 32)
        position += 1
        if 24 <= length < 28:  # the number follows in 1, 2, 4 or 8 bytes
            start, position = position, position + (1 << length - 24)
            length = int.from_bytes(data[start:position])
        elif length >= 28:
            raise InvalidInput("no CBOR: a value has no definite length")
        if major in _STRINGS:
            position += length
        if position >= end:
            return
    raise InvalidInput(f"message: it has more than {most} fields")


def check_version(fields: Any, *known: str) -> None:
    """Raise `UnknownVersion` if a decoded message has a known format but an unknown version.

    The first field of a message is a tag that names both, such as "tmesh event 1". `known` lists
    the supported tags. Call this before counting the fields, since another version may have more.
    """
    tag = fields[0] if isinstance(fields, list) and fields else None
    if isinstance(tag, str) and tag not in known:
        name, _, version = tag.rpartition(" ")
        is_known_name = any(name == each.rpartition(" ")[0] for each in known)
        if is_known_name and version.isdecimal() and len(version) < 10:
            raise UnknownVersion.of(name.removeprefix("tmesh "), version)


def _refuse(*_: object) -> NoReturn:
    raise InvalidInput("a CBOR tag")


# No message uses CBOR tags, and their parsers can be slow: a fraction of 128 KiB takes seconds.
# Tags 2 and 3 (big integers) are cheap, and tags from 2¹⁶ on have no parser.
_REFUSED = {tag: _refuse for tag in range(1 << 16) if tag not in (2, 3)}


def decoded_once[Decoded](
    count: int, size: int
) -> Callable[[Callable[[bytes], Decoded]], Callable[[bytes], Decoded]]:
    """Return a decorator that caches a decoder, so that equal bytes share one decoded object.

    The cache keeps the last `count` inputs. Inputs longer than `size` bytes are not cached, so that
    an attacker cannot fill the memory with them.
    """

    def wrap(decode: Callable[[bytes], Decoded]) -> Callable[[bytes], Decoded]:
        cached = lru_cache(maxsize=count)(decode)

        @wraps(decode)
        def decoded(data: bytes) -> Decoded:
            return cached(data) if len(data) <= size else decode(data)

        return decoded

    return wrap


def shown(value: Any) -> str:
    """Format an untrusted value briefly for an error message, even a huge integer."""
    if isinstance(value, int) and value.bit_length() > 64:
        return "a huge number"
    if value is None or isinstance(value, int | float | str | bytes):
        return repr(value)[:40]
    return type(value).__name__
