"""Checks of arguments: type, shape, range and finiteness, before anything is converted.

Every public call that takes numbers or arrays uses these, so all accept and refuse the same values.
NumPy's scalars are accepted wherever Python's are. A value that conversion would change is refused:
strings, dates and other non-numbers, booleans as numbers, floats as indices, complex numbers as
reals, and ragged lists. So are subclasses of `numpy.ndarray` other than `numpy.memmap` and
`PlainArray`. Conversion would drop their extra meaning, such as a mask, a physical unit, or `*` as
the matrix product. QuTiP's ``Qobj`` counts as its matrix.

Each check raises `InvalidInput`, and uses `name` for the argument in its message.
"""

import math
import operator
import re
from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.support.errors import InvalidInput

#: Kinds of `numpy.dtype` that each kind of argument may have.
_KINDS = {"integers": "iu", "real numbers": "iuf", "complex numbers": "iufc"}

#: Array classes that carry nothing but their entries.
_PLAIN = (np.ndarray, np.memmap)

#: Python's number types. The dtype of the converted array suffices to check them.
_NUMBERS = {int, float, complex}

#: Containers that NumPy reads entry by entry, and strings, which the array's dtype reveals.
_SEQUENCES = (list, tuple, range, str, bytes)

#: The most axes of an array of NumPy.
MOST_AXES = 64


class PlainArray(np.ndarray[Any, Any]):
    """The base of array classes that every check may read as the numbers that they show."""


def integer(name: str, value: object, least: int | None = None, most: int | None = None) -> int:
    """Return `value` as an int from `least` to `most`. Booleans and floats are refused."""
    try:
        if isinstance(value, bool):
            raise TypeError
        number = operator.index(value)  # type: ignore[arg-type]
    except TypeError:
        raise InvalidInput(f"{name} must be an integer, not {_format_value(value)}") from None
    if (least is not None and number < least) or (most is not None and number > most):
        limits = f"from {least} to {most}"
        if least is None or most is None:
            limits = f"at least {least}" if most is None else f"at most {most}"
        raise InvalidInput(f"{name} must be {limits}, not {_format_value(number)}")
    return number


def power_of_two(name: str, value: object) -> int:
    """Return `value` as an int that is a power of two: 1, 2, 4 and so on."""
    number = integer(name, value, least=1)
    if number & (number - 1):
        raise InvalidInput(f"{name} must be a power of two, not {_format_value(number)}")
    return number


def seed(name: str, value: object) -> int:
    """Return `value` as a random seed. Anything but an integer from 0 to 2⁶⁴ − 1 is refused."""
    return integer(name, value, least=0, most=(1 << 64) - 1)


def positive(name: str, value: object) -> float:
    """Return `value` as a finite float greater than 0."""
    number = real(name, value)
    if not number > 0:
        raise InvalidInput(f"{name} must be positive, not {number:g}")
    return number


def real(name: str, value: object, least: float | None = None) -> float:
    """Return `value` as a finite float. A value below `least` is refused."""
    if type(value) is float and math.isfinite(value) and (least is None or value >= least):
        return value  # the usual case needs no array
    array = reals(name, value)
    if array.ndim:
        raise InvalidInput(f"{name} must be one number, not of shape {array.shape}")
    if least is not None and not array >= least:
        raise InvalidInput(f"{name} must be at least {least:g}, not {array:g}")
    return float(array)


def flag(name: str, value: object) -> bool:
    """Return `value` as a bool. Numbers and strings are refused."""
    if not isinstance(value, bool | np.bool_):
        raise InvalidInput(f"{name} must be True or False, not {_format_value(value)}")
    return bool(value)


def choice[Option: (int, str)](name: str, value: object, options: Sequence[Option]) -> Option:
    """Return the entry of `options` (all ints or all strings) that equals `value`."""
    if type(value) is int and value in options:
        return options[options.index(value)]
    given: object = value
    if not isinstance(value, str | bool):
        try:
            given = operator.index(value)  # type: ignore[arg-type]
        except TypeError:
            given = None
    for option in options:
        if isinstance(given, type(option)) and not isinstance(given, bool) and given == option:
            return option
    *others, last = map(repr, options)
    allowed = f"{', '.join(others)} or {last}" if others else last
    raise InvalidInput(f"{name} must be {allowed}, not {_format_value(value)}")


def matching(name: str, pattern: str, options: Iterable[str]) -> list[str]:
    """Return the options that the regular expression `pattern` matches; at least one must."""
    candidates = list(options)
    try:
        matches = [option for option in candidates if re.search(pattern, option)]
    except re.error as error:
        raise InvalidInput(f"{name}: {pattern!r} is no pattern: {error}") from None
    if not matches:
        raise InvalidInput(f"{name}: {pattern!r} is in none of {'; '.join(candidates)}")
    return matches


def items(name: str, value: object) -> list[Any]:
    """Return the entries of `value` as a list. It must be a list, a tuple or an array."""
    if isinstance(value, list | tuple) or (isinstance(value, np.ndarray) and value.ndim):
        return list(value)
    raise InvalidInput(f"{name} must be a list, a tuple or an array, not {_format_value(value)}")


def integers(name: str, value: object, form: str = "") -> npt.NDArray[np.int64]:
    """Return `value` as an int64 array of any shape; `form` describes the shape in errors.

    Floats are refused, as NumPy refuses them as indices. An empty list is accepted.
    """
    if type(value) is np.ndarray and value.dtype == np.int64:
        return value  # the general checks take longer than a short kernel
    array = _to_array(name, value, "integers", form)
    if array.dtype == np.uint64 and np.any(array > np.iinfo(np.int64).max):
        raise InvalidInput(f"{name} holds {np.max(array)}, which takes more than 64 bits")
    return array.astype(np.int64, copy=False)


def reals(name: str, value: object, reason: str = "") -> npt.NDArray[np.float64]:
    """Return `value` as a finite float64 array of any shape.

    NaN and infinity are refused, and the text `reason` is appended to that error message.
    """
    if type(value) is list and set(map(type, value)) == {float} and math.isfinite(sum(value)):
        return np.array(value)  # the general checks are slow for a few numbers
    return _cast_finite(name, _to_array(name, value, "real numbers"), np.dtype(np.float64), reason)


def complexes(name: str, value: object) -> npt.NDArray[np.complex128]:
    """Return `value` as a finite complex128 array of any shape."""
    return _cast_finite(name, _to_array(name, value, "complex numbers"), np.dtype(np.complex128))


def complexes_or_nan(name: str, value: object) -> npt.NDArray[np.complex128]:
    """Return `value` as a complex128 array of any shape, allowing NaN and infinity."""
    if isinstance(value, PlainArray):
        value = np.asarray(value)
    if type(value) is np.ndarray and value.dtype == np.complex128:
        return value
    if type(value) is np.ndarray and value.dtype == np.float64:
        return value.astype(np.complex128)  # the general checks take longer than a short kernel
    with np.errstate(over="ignore"):
        return _to_array(name, value, "complex numbers").astype(np.complex128, copy=False)


def matrices(name: str, value: object, *sizes: int) -> npt.NDArray[np.complex128]:
    """Return `value` as finite complex128 matrices (..., n, n), where n is one of `sizes`."""
    return square(name, complexes(name, value), sizes)


def square(
    name: str, array: npt.NDArray[np.complex128], sizes: Sequence[int], remedy: str = ""
) -> npt.NDArray[np.complex128]:
    """Return `array` if it is (..., n, n) with n one of `sizes`. An error ends with `remedy`."""
    if array.ndim < 2 or array.shape[-1] not in sizes or array.shape[-2] != array.shape[-1]:
        n = str(sizes[0])
        shape = f"(..., {n}, {n})"
        if len(sizes) > 1:
            shape = f"(..., n, n) with n {' or '.join(map(str, sizes))}"
        if len(sizes) > 2 and list(sizes) == list(range(sizes[0], sizes[-1] + 1)):
            shape = f"(..., n, n) with n from {sizes[0]} to {sizes[-1]}"
        advice = f": {remedy}" if remedy else ""
        raise InvalidInput(f"{name} must have shape {shape}, not {array.shape}{advice}")
    return array


def vectors(name: str, value: object, size: int) -> npt.NDArray[np.float64]:
    """Return `value` as finite float64 vectors (..., size)."""
    array = reals(name, value)
    if array.ndim < 1 or array.shape[-1] != size:
        raise InvalidInput(f"{name} must have shape (..., {size}), not {array.shape}")
    return array


def rows(name: str, value: object, width: int) -> npt.NDArray[np.int64]:
    """Return `value` as an int64 array (m, width). An empty list gives zero rows."""
    form = f" (m, {width})"
    array = integers(name, value, form)
    if array.shape == (0,) and isinstance(value, list | tuple):
        return array.reshape(0, width)
    if array.ndim != 2 or array.shape[1] != width:
        raise InvalidInput(f"{name} must be integers{form}, not {array.dtype} {array.shape}")
    return array


def column(name: str, value: object) -> npt.NDArray[np.int64]:
    """Return `value` as a one-dimensional int64 array."""
    array = integers(name, value, " (m,)")
    if array.ndim != 1:
        raise InvalidInput(f"{name} must be integers (m,), not {array.dtype} {array.shape}")
    return array


def numbered(
    name: str, array: npt.NDArray[np.int64], end: int, things: str, least: int = 0
) -> npt.NDArray[np.int64]:
    """Return `array` if all entries are indices from `least` to `end` − 1.

    `things` names the indexed objects in the error. A `least` of −1 allows −1 for "none".
    """
    outside = np.asarray((array < least) | (array >= end))
    if outside.any():
        index = array[outside].flat[0]
        if end == 0:
            raise InvalidInput(f"{name} holds {index}, but there are no {things}")
        absent = ", −1 for none" if least < 0 else ""
        raise InvalidInput(f"{name}: {things} are numbered 0 to {end - 1}{absent}, not {index}")
    return array


def different(
    name: str, pairs: npt.NDArray[np.int64], thing: str = "agent"
) -> npt.NDArray[np.int64]:
    """Return `pairs` (m, 2) of indices, if no `thing` is paired with itself."""
    alone = pairs[:, 0] == pairs[:, 1]
    if alone.any():
        row = int(np.argmax(alone))
        raise InvalidInput(f"{name}: row {row} pairs {thing} {pairs[row, 0]} with itself")
    return pairs


def hermitian(
    name: str, array: npt.NDArray[np.complex128], tolerance: float
) -> npt.NDArray[np.complex128]:
    """Return the matrices `array` (..., n, n) if Hermitian, within `tolerance` in each entry."""
    with np.errstate(over="ignore"):
        differences = np.abs(array - np.conj(np.swapaxes(array, -1, -2)))
    deviation = float(np.max(differences, initial=0.0))
    if not deviation <= tolerance:
        raise InvalidInput(
            f"{name} is not Hermitian: it differs from its adjoint by {deviation:.6g}"
        )
    return array


def finite(name: str, result: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """Return a computed `result` if it is finite; else report the argument `name` as too large."""
    if not np.all(np.isfinite(result)):
        raise InvalidInput(f"{name} is too large: the result is beyond float64")
    return result


def _to_array(name: str, value: object, kind: str, form: str = "") -> npt.NDArray[Any]:
    """Convert `value` to an array of the dtype that NumPy infers, and refuse an unsuitable dtype.

    `kind` names the numbers allowed: "integers", "real numbers" or "complex numbers". `form`
    describes the expected shape in error messages.
    """
    try:
        has_qobj = any(map(_is_qobj, _check_leaves(name, value, kind, form)))
        array = np.asarray(_unwrap_qobj(value) if has_qobj else value)
    except InvalidInput:
        raise
    except (TypeError, ValueError, RuntimeError, OverflowError) as error:
        reason = str(error).splitlines()[0]
        raise InvalidInput(f"{name} must be {kind}{form}, but is no array: {reason}") from None
    if array.size == 0 and isinstance(value, list | tuple) and kind == "integers":
        return array.astype(np.int64)
    if array.dtype.kind not in _KINDS[kind]:
        raise _build_dtype_error(name, array, kind, form)
    return array


def _is_qobj(one: type) -> bool:
    """Return whether a type is QuTiP's ``Qobj``, which NumPy cannot read."""
    return hasattr(one, "full") and any(base.__name__ == "Qobj" for base in one.__mro__)


def _unwrap_qobj(value: Any) -> Any:
    """Replace each ``Qobj`` in nested lists by its array."""
    if isinstance(value, list | tuple):
        return list(map(_unwrap_qobj, value))
    return value.full() if _is_qobj(type(value)) else value


def _check_leaves(name: str, value: object, kind: str, form: str) -> set[type]:
    """Raise `InvalidInput` if NumPy would silently misread `value` or an entry of its nested lists.

    For example, NumPy reads `[True, 2]` as `[1, 2]`. Lists over `MOST_AXES` deep are refused too.
    `kind` names the numbers allowed, such as "integers". `form` describes the shape in errors.

    Returns the types that occur, except Python's numbers.
    """
    level, found = [value], set[type]()
    for _ in range(MOST_AXES + 1):
        # Level by level and type by type: a look at every entry would take longer than NumPy does.
        types = set(map(type, level))
        for entry_type in types - _NUMBERS:
            _check_type(name, level, entry_type, kind, form)
            found.add(entry_type)
        if not any(issubclass(entry_type, list | tuple) for entry_type in types):
            return found
        lists = [entry for entry in level if isinstance(entry, list | tuple)]
        # Visit each list once: a list that contains itself twice would double at every level.
        level = list(chain.from_iterable({id(entry): entry for entry in lists}.values()))
    raise InvalidInput(f"{name} must be {kind}{form}, but its lists are over {MOST_AXES} deep")


def _check_type(name: str, level: list[Any], one: type, kind: str, form: str) -> None:
    """Raise `InvalidInput` if entries of a given type are not safe to convert to a NumPy array.

    `level` holds all entries at one depth of a nested list, and `one` is the type to check among
    them. Booleans, masked arrays and bytearrays are refused, for example. `kind` names the numbers
    allowed, such as "integers". `form` describes the shape in errors.
    """
    if issubclass(one, np.ndarray):
        for entry in level:
            if type(entry) is not one:
                continue
            if one not in _PLAIN and not issubclass(one, PlainArray):
                what = f"{one.__name__} {entry.dtype} {entry.shape}"
                remedy = ": pass np.asarray of it" if issubclass(one, np.matrix) else ""
                raise InvalidInput(f"{name} must be a plain array, not {what}{remedy}")
            if entry.dtype.kind not in _KINDS[kind]:
                raise _build_dtype_error(name, entry, kind, form)
    elif issubclass(one, bool) or (
        issubclass(one, np.generic) and np.dtype(one).kind not in _KINDS[kind]
    ):
        refused = next(entry for entry in level if type(entry) is one)
        raise _build_dtype_error(name, np.asarray(refused), kind, form)
    elif not issubclass(one, _SEQUENCES) and hasattr(one, "__len__") and not _is_array(one):
        # NumPy reads the numbers of other containers, too, and bytes as numbers.
        remedy = ": pass its .toarray()" if hasattr(one, "toarray") else ""
        raise InvalidInput(
            f"{name} must be {kind}{form} in a list, a tuple or an array, "
            f"not {one.__name__}{remedy}"
        )


def _is_array(one: type) -> bool:
    """Return whether a type implements one of NumPy's array protocols."""
    return hasattr(one, "__array__") or hasattr(one, "__array_interface__")


def _build_dtype_error(name: str, array: npt.NDArray[Any], kind: str, form: str) -> InvalidInput:
    """Build the error for an array of the wrong dtype, showing an offending entry."""
    if array.dtype.kind in "SU":  # NumPy's name for text, such as <U1, tells a user nothing
        return InvalidInput(f"{name} must be {kind}{form}, not text")
    entries, changed = array.reshape(-1), np.zeros(array.size, dtype=np.bool_)
    if entries.size and _is_qobj(type(entries[0])):
        return InvalidInput(f"{name} must be {kind}{form}, not an array of Qobj: pass a list")
    if array.dtype.kind == "c":
        changed = np.asarray(entries.imag != 0)
    elif array.dtype.kind == "f":
        changed = np.asarray(entries != np.floor(entries))
    shown = f" with {_format_value(entries[np.argmax(changed)])}" if entries.size else ""
    return InvalidInput(f"{name} must be {kind}{form}, not {array.dtype} {array.shape}{shown}")


def _cast_finite(
    name: str, array: npt.NDArray[Any], dtype: np.dtype[Any], reason: str = ""
) -> npt.NDArray[Any]:
    """Cast an array to `dtype`, and refuse entries that are not finite after the cast."""
    with np.errstate(over="ignore"):
        converted = array.astype(dtype, copy=False)
    bad = ~np.isfinite(converted)
    if np.any(bad):
        raise InvalidInput(f"{name} holds {array[bad].flat[0]}{reason}")
    return converted


def _format_value(value: object) -> str:
    """Format `value` for an error message, on one line of at most 60 characters."""
    if isinstance(value, int) and value.bit_length() > 128:
        return f"one of {value.bit_length()} bits"
    text = str(value) if isinstance(value, np.generic) else repr(value)
    text = " ".join(text.split())
    return text if len(text) <= 60 else f"{text[:57]}..."
