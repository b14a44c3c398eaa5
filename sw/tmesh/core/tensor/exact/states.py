"""`States`: arrays that show a core's bits, and mean their value in float64.

The *root* of all views of one memory holds the value, and a view finds its part by its offset. The
hooks below only *carry* values, so an operation without one drops them.
"""

import functools
import itertools
import operator
from collections.abc import Callable
from typing import Any, Self

import numpy as np
import numpy.typing as npt

from tmesh.core.tensor.exact import values
from tmesh.core.tensor.exact.values import Array, DeferredValue, PackedValue, StoredValue
from tmesh.support import checks

#: Besides views, indexing and assignment, these carry the value. Each runs twice, on the bits and
#: on the values, and none branches on a number. docs/core.md has the same list.
CARRYING = (
    *("copy", "astype", "reshape", "ravel", "flatten", "copyto", "where", "diag", "take"),
    *("stack", "vstack", "concatenate", "append", "insert", "delete", "repeat", "tile", "roll"),
    *("add", "subtract", "multiply", "divide", "negative", "conjugate"),
    *("matmul", "dot", "tensordot", "einsum", "kron", "sum", "mean", "average", "trace"),
)
_CARRIERS = frozenset(getattr(np, name) for name in CARRYING if hasattr(np, name))

#: These return `States` to assign to. A second run would pair one garbage with another.
_ALLOCATORS = np.empty_like, np.zeros_like

_FLOATS = np.dtype(np.complex128), np.dtype(np.float64)


class States(checks.PlainArray):
    """An array that shows a core's bits, and means their value in float64, `exact`.

    A checked core returns its matrices as `States`, and compares each result with float64 on the
    values of its operands. So a loop of calls is checked as a whole.

    ``States(x)`` copies the matrices `x`, with their value if they have one. Start from that to
    assign results into an array, since a plain array keeps only their bits.
    """

    _stored: StoredValue | None = None  # a view keeps its part of the root's here
    _pending: DeferredValue | PackedValue | None = None  # a root's, until it is stored
    _root: "States | None" = None  # of a view that a function has made from the plain array

    def __new__(cls, x: npt.ArrayLike) -> Self:
        shown = np.array(checks.complexes_or_nan("x", x))
        if not has_value(x):
            return wrap(shown)
        return wrap(shown, np.array(checks.complexes_or_nan("x", find_exact(x))))

    @property
    def exact(self) -> Array:
        """A plain copy of the value in float64. ``x - x.exact`` is the core's error so far."""
        return np.array(find_exact(self))

    def __getitem__(self, key: Any) -> Any:
        if (type(key) is int and self.ndim > 1) or type(key) is slice:
            view: Any = super().__getitem__(key)
            if (stored := self._stored) and stored.seen.shape == self.shape:
                view._stored = StoredValue(stored.seen[key], stored.exact[key])
            return view
        shown = np.asarray(self)
        part = shown[key]
        if type(part) is np.ndarray and np.may_share_memory(part, shown):
            return _wrap_view(part, self)
        if not has_value(self):
            return wrap(part)
        seen, exact = _find_value(self)
        return wrap(part, (exact if values.is_unchanged(part, seen[key]) else self.exact)[key])

    def __setitem__(self, key: Any, new: Any) -> None:
        shown = np.asarray(self)
        has_values = self._stored or has_value(self) or (has_value(new) and _can_hold_value(self))
        if not (has_values and shown.flags.writeable):
            shown[key] = new
            return
        seen, exact = _find_value(self)
        exact[key] = find_exact(new)
        shown[key] = new
        seen[key] = shown[key]

    def __mul__(self, other: Any) -> Any:
        # Python prefers `np.matrix`'s product only to that of a base class.
        return NotImplemented if isinstance(other, np.matrix) else super().__mul__(other)

    def __array_ufunc__(self, ufunc: np.ufunc, method: str, *operands: Any, **options: Any) -> Any:
        is_listed = ufunc in _CARRIERS if method == "__call__" else ufunc.reduce == _SUM
        carries = is_listed and method in ("__call__", "reduce")
        return _apply(getattr(ufunc, method), operands, options, carries=carries)

    def __array_function__(self, function: Any, types: Any, operands: Any, options: Any) -> Any:
        if not all(issubclass(kind, np.ndarray | np.generic) for kind in types):
            return NotImplemented

        def run(*operands: Any, **options: Any) -> Any:  # with no second dispatch, which could loop
            return np.empty(0).__array_function__(function, (), operands, options)

        if function is np.copyto and operands:
            options = {**options, "out": operands[0]}
            _apply(lambda *x, out, **named: run(out, *x, **named), operands[1:], options, True)
            return None
        result = _apply(run, operands, options, carries=function in _CARRIERS)
        return wrap(result) if function in _ALLOCATORS and options.get("subok", True) else result

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return wrap, (np.array(self), self.exact if has_value(self) else None)

    def __repr__(self) -> str:
        return repr(np.asarray(self))

    def __str__(self) -> str:
        return str(np.asarray(self))


class _Real(np.float64):
    """A number with a value, so that ``x / np.trace(x).real`` divides each by its own trace."""

    #: A library that calls the type makes a number that means itself.
    exact = functools.cached_property(np.float64)


class _Complex(np.complex128):
    """Likewise."""

    exact = functools.cached_property(np.complex128)


_NUMBERS: dict[type, Any] = {np.float64: _Real, np.complex128: _Complex}
_HOLDERS = frozenset([States, _Real, _Complex])
_LISTS = frozenset([list, tuple])
_SUM = np.add.reduce


def wrap(shown: Any, exact: Any = None) -> Any:
    """Give a new array or number of floats a new value. Return anything else as it is."""
    if type(shown) is np.ndarray and shown.dtype in _FLOATS:
        if not shown.flags.forc:
            shown = shown.copy("K")
        root = shown.view(States)
        if exact is not None:
            root._stored = values.build_value(shown, exact)
        return root
    if exact is not None and type(shown) in _NUMBERS:
        shown = _NUMBERS[type(shown)](shown)
        shown.exact = exact
    return shown


def defer_value(shown: Array, value: DeferredValue) -> States:
    """Give a new array that fills its memory a `value` that waits for its first use."""
    root = shown.view(States)
    root._pending = value
    return root


def has_value(x: Any) -> bool:
    """Tell whether `x`, or an entry of its nested lists, may mean other numbers than it shows."""
    if type(x) is States:
        root = _find_root(x)
        return bool(root._pending or root._stored) and x.dtype in _FLOATS
    if not isinstance(x, list | tuple):
        return type(x) in _HOLDERS
    kinds = set(map(type, x))  # a look at each entry would take longer than NumPy's conversion
    if kinds and kinds <= _LISTS:
        return has_value(list(itertools.chain.from_iterable(x)))
    may_hold = any(kind in _HOLDERS or issubclass(kind, list | tuple) for kind in kinds)
    return may_hold and any(map(has_value, x))


def find_exact(x: Any) -> Any:
    """Return what `x` means, or `x` itself unless it `has_value`. Nobody may write to that."""
    if type(x) is States:  # a loop's operands are usually unchanged, and need no search
        packed, stored = x._pending, x._stored
        if stored:
            if stored.seen.shape == x.shape and values.is_unchanged(x, stored.seen):
                return stored.exact
        elif type(packed) is tuple and packed[1].shape == x.shape and packed[0] == x.tobytes():
            return packed[1]
    if not has_value(x):
        return x
    if isinstance(x, list | tuple):
        return (list if isinstance(x, list) else tuple)(map(find_exact, x))
    if type(x) is not States:
        return x.exact
    shown, value = np.asarray(x), _find_value(x)
    if values.is_unchanged(shown, value.seen):
        return value.exact
    if x.ndim > 1 and x.shape[-1] == x.shape[-2]:
        return values.choose_exact(shown, value)
    root = _find_root(x)  # a view of entries belongs to the root's matrices
    seen, _ = value = _find_value(root)
    chosen = StoredValue(seen, values.choose_exact(np.asarray(root), value))
    return values.locate_view(shown, root, chosen).exact


def _find_root(x: States) -> States:
    while type(base := x.base) is States:
        x = base
    return x if x._root is None else x._root


def _can_hold_value(x: States) -> bool:
    """A user's own ``view(States)`` may have gaps in its memory, and then holds none."""
    root = np.asarray(_find_root(x))
    return x.dtype in _FLOATS and np.may_share_memory(root.ravel("K"), root)


def _find_value(x: States) -> StoredValue:
    """Return the part of the root's value that describes `x`. Create or compute that if need be."""
    if (stored := x._stored) and stored.seen.shape == x.shape:
        return stored
    root = _find_root(x)
    pending, stored = root._pending, root._stored
    if not stored:
        shown = np.asarray(root)
        if isinstance(pending, tuple):
            seen = np.ndarray(pending[1].shape, shown.dtype, bytearray(pending[0]))
            stored = StoredValue(seen, pending[1])
        else:
            stored = (pending and pending()) or StoredValue(shown.copy("K"), shown.copy("K"))
        stored = vars(root).setdefault("_stored", stored)  # another thread may have been first
        root._pending = None
    if x is root and stored.seen.shape == x.shape:
        return stored
    return values.locate_view(x, root, stored)


def _wrap_view(view: Array, source: States) -> States:
    part = view.view(States)
    part._root = _find_root(source)
    return part


def _show(x: Any) -> Any:
    """Return `x`, or nested lists of such, as plain arrays and numbers."""
    kind = type(x)
    if kind is States:
        return np.asarray(x)
    if kind in _LISTS:
        return kind(map(_show, x))
    return x.dtype.type(x) if kind in _HOLDERS else x


def _apply(function: Any, operands: Any, options: dict[str, Any], carries: bool) -> Any:
    """Run `function` on the bits, and on the values too if it `carries` them."""
    shown, shown_options = _show(operands), {name: _show(x) for name, x in options.items()}
    has_values = carries and any(map(has_value, [*operands, *options.values()]))

    def run_on_values(**others: Any) -> Any:
        named = {name: _show(find_exact(x)) for name, x in options.items()} | others
        with np.errstate(all="ignore"):  # the run on the bits has given its warnings
            return function(*_show([*map(find_exact, operands)]), **named)

    out = options.get("out")
    target = out[0] if type(out) is tuple and len(out) == 1 else out
    exact = None
    if type(target) is States and has_values:  # the values come first, since it may be an operand
        run_on_values(out=(exact := target.exact))
    result = function(*shown, **shown_options)
    if type(target) is States:
        if exact is not None or (has_value(target) and "where" not in options):
            target[...] = wrap(np.array(target), exact)
        return target
    if target is not None:
        return result

    sources = [*zip((*operands, *options.values()), (*shown, *shown_options.values()), strict=True)]
    if type(result) in _LISTS:
        return type(result)(_restore(part, sources) for part in result)
    if (restored := _restore(result, sources)) is not result or not carries:
        return restored
    if any(result is x for x in shown):  # a positional `out` must keep the bits
        return result
    return wrap(result, run_on_values() if has_values else None)


def _restore(result: Any, sources: list[tuple[Any, Any]]) -> Any:
    """Return a `result` that is a view of `States` as such. `sources` has each with its bits."""
    if type(result) is np.ndarray:
        for x, plain in sources:
            if type(x) is States and (result is plain or np.may_share_memory(result, plain)):
                return x if result is plain else _wrap_view(result, x)
    return result


def _define_method(function: Callable[..., Any], *, carries: bool = True) -> Callable[..., Any]:
    @functools.wraps(function)
    def run(*operands: Any, **options: Any) -> Any:
        return _apply(function, operands, options, carries)

    return run


def _define_methods() -> None:
    """Hook the methods that NumPy runs without a ufunc, and the arithmetic of numbers."""
    plain = (
        "argmax",
        "argmin",
        "argpartition",
        "argsort",
        "choose",
        "compress",
        "round",
        "std",
        "var",
    )
    for name in "__copy__", "__deepcopy__", *CARRYING, *plain:
        if method := getattr(np.ndarray, name, None):
            setattr(States, name, _define_method(method, carries=name not in plain))

    for number in _NUMBERS.values():
        number.__array_ufunc__ = States.__array_ufunc__
        number.__array_function__ = States.__array_function__
        number.__reduce_ex__ = lambda x, _: (wrap, (_show(x), x.exact))
        number.__copy__ = number.__deepcopy__ = number.copy = lambda x, *_: x
        number.__neg__ = _define_method(operator.neg)
        number.conj = number.conjugate = _define_method(np.conjugate)
        number.real, number.imag = (property(_define_method(part)) for part in (np.real, np.imag))
        for name in "add", "sub", "mul", "truediv":
            method = _define_method(getattr(operator, name))
            setattr(number, f"__{name}__", method)
            setattr(number, f"__r{name}__", lambda x, other, method=method: method(other, x))


_define_methods()
