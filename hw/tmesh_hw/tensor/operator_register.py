"""The register in which a block keeps its operator U, which arrives row by row."""

from typing import Any

import numpy.typing as npt
from amaranth import Cat, Module, Signal

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import algebra
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_hw.layouts import NamedArray, struct
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.tensor.formats import Format
from tmesh_hw.vendor import vendor_of


def store_operator(m: Module, platform: Any, port: Any, initial: IntArray, cycles: int) -> Any:
    """Return a register that shows each U and its flag, from `cycles` after its last row.

    `port` has pulses of `Format.operator_row`. A reset stores `initial` (4, 4, 2).
    """
    vendor = vendor_of(platform).name_stages("u")
    layout = port.payload.shape()
    if cycles == 1:
        arrived = port.payload
    elif vendor.pays_per_register:
        # Each stage loads only if a row arrives, so synthesis can gate its clock.
        arrived = port.payload
        for time, pulse in enumerate(delay_pulse(m, port.valid, cycles - 2)):
            arrived = vendor.name_stages("u", time).delay_line(m, arrived, 1, moves=pulse)
        arrived = layout(arrived)
    else:
        arrived = layout(vendor.long_delay(m, port.payload, cycles - 1))
    earlier_rows = Signal(3 * arrived.row.shape().size, reset_less=True)
    entries = [[{"re": re, "im": im} for re, im in row] for row in initial.tolist()]
    stored = Signal(struct(u=NamedArray(arrived.row.shape(), 4), saturated=1), init={"u": entries})
    rows = Cat(earlier_rows, arrived.row)
    with m.If(delay_pulse(m, port.valid, cycles - 1)[-1]):
        m.d.sync += earlier_rows.eq(rows[-len(earlier_rows) :])
        with m.If(arrived.last):
            m.d.sync += stored.eq(Cat(rows, arrived.saturated))
    return stored


def check_operator(u: npt.ArrayLike | None, fmt: Format) -> IntArray:
    """Return a copy of `u` (4, 4, 2), or the identity. Raises `InvalidInput` for a misfit."""
    if u is None:
        return algebra.identity(4, fmt.f)
    array = check_numbers("u", u, fmt.width, (4, 4, 2))
    if array.ndim != 3:
        raise InvalidInput(f"u must be one operator (4, 4, 2), not {array.shape}")
    return array.copy()


def check_numbers(name: str, value: object, width: int, shape: tuple[int, ...]) -> IntArray:
    """Return `value` as an int64 array of signed `width`-bit numbers, with last axes of `shape`."""
    form = f" (..., {', '.join(map(str, shape))}) in units of 2^-f"
    array = checks.integers(name, value, form)
    if array.shape[-len(shape) :] != shape:
        raise InvalidInput(f"{name} must be integers{form}, not {array.dtype} {array.shape}")
    limit = 1 << width - 1
    misfits = array[(array < -limit) | (array >= limit)]
    if len(misfits):
        raise InvalidInput(
            f"{name} must have numbers from {-limit} to {limit - 1}, not {misfits[0]}"
        )
    return array
