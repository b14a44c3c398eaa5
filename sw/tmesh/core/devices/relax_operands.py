"""Checks of the operands of RELAX. The compiled kernel and the gateware rely on them."""

import functools
import math

import numpy as np
import numpy.typing as npt

from tmesh.core.isa import relax
from tmesh.core.isa.relax import COORDINATES, HEADING, HYPOTHESES, Field, Framework, Table
from tmesh.core.numeric import BoolArray, IntArray, Q
from tmesh.core.tuned.helpers import to_plain
from tmesh.support import checks
from tmesh.support.compiled import compiled
from tmesh.support.errors import InvalidInput

#: A framework, coordinates, who is silenced, a schedule, the links with random errors, and a seed.
Operands = tuple[Framework, IntArray, BoolArray, Table, BoolArray, int]

_FIELDS = {
    relax.BODY: relax.BODY_FIELDS,
    relax.LINK: relax.LINK_FIELDS,
    relax.ROW: relax.ROW_FIELDS,
    relax.SWEEP: relax.SWEEP_FIELDS,
}


def check_operands(
    framework: Framework, coordinates: IntArray, silenced: BoolArray, schedule: Table
) -> tuple[Framework, IntArray, BoolArray, Table]:
    """Return the arguments of `tmesh.Device.run_relax` as contiguous arrays, if they are valid."""
    if not isinstance(framework, Framework):
        raise InvalidInput(f"framework must be a Framework, not {type(framework).__name__}")
    bodies = _check_table("bodies", framework.bodies, relax.BODY)
    links = _check_table("links", framework.links, relax.LINK)
    rows = _check_table("rows", framework.rows, relax.ROW)
    schedule = _check_table("schedule", schedule, relax.SWEEP)
    for name in ("ends", "radios"):
        if links[name].max() >= len(bodies) or (links[name][:, 0] == links[name][:, 1]).any():
            raise InvalidInput(f"links: {name} must be two different ones of {len(bodies)} bodies")
    if links["rows"].sum() != len(rows):
        raise InvalidInput(f"links must have {len(rows)} rows in all, not {links['rows'].sum()}")

    coordinates = Q(relax.PLACE_BITS, 0).fitting("coordinates", coordinates)
    shape = (len(bodies), COORDINATES, HYPOTHESES)
    if coordinates.shape != shape:
        raise InvalidInput(f"coordinates must have shape {shape}, not {coordinates.shape}")
    if (coordinates[:, HEADING] >> relax.HEADING_BITS).any():
        raise InvalidInput(f"coordinates: a heading must be from 0 to below 2^{relax.HEADING_BITS}")
    silenced = np.asarray(silenced)
    if silenced.dtype != np.bool_ or silenced.shape != shape[::2]:
        raise InvalidInput(f"silenced must be booleans of shape {shape[::2]}")
    return Framework(bodies, links, rows), to_plain(coordinates), to_plain(silenced), schedule


def check_bodies(bodies: IntArray | None, count: int) -> IntArray:
    """Return the numbers of the `bodies` to read, among `count`. None stands for all."""
    if bodies is None:
        return np.arange(count)
    bodies = checks.integers("bodies", bodies)
    if bodies.ndim != 1 or not len(bodies) or bodies.min() < 0 or bodies.max() >= count:
        raise InvalidInput(f"bodies must list one or more numbers from 0 to {count - 1}")
    return bodies


def check_exempt(exempt: BoolArray | None, count: int) -> BoolArray:
    """Return which of `count` links get no random errors. None exempts no link."""
    exempt = np.zeros(count, np.bool_) if exempt is None else np.asarray(exempt)
    if exempt.dtype != np.bool_ or exempt.shape != (count,):
        raise InvalidInput(f"exempt must be booleans of shape {(count,)}")
    return exempt


def _check_table(name: str, table: Table, dtype: np.dtype[np.void]) -> Table:
    if not (isinstance(table, np.ndarray) and table.dtype == dtype and table.ndim == 1):
        raise InvalidInput(f"{name} must be a table with the columns {', '.join(_FIELDS[dtype])}")
    if not len(table):
        raise InvalidInput(f"{name} must not be empty")
    table = to_plain(table)
    columns, bounds = _list_bounds(dtype)
    numbers = table.view(np.int32)
    if (place := _find_outlier(numbers.reshape(len(table), -1), bounds)) >= 0:
        column, field = columns[place % len(columns)]
        raise InvalidInput(
            f"{name}: {column} must be from {field.least} to {field.most}, not {numbers[place]}"
        )
    return table


@functools.cache
def _list_bounds(dtype: np.dtype[np.void]) -> tuple[list[tuple[str, Field]], npt.NDArray[np.int32]]:
    """Return the named field of each integer of a table's entry, and its least and most."""
    fields = _FIELDS[dtype].items()
    columns = [(name, field) for name, field in fields for _ in range(math.prod(field.shape))]
    return columns, np.array([(field.least, field.most) for _, field in columns], np.int32)


@compiled
def _find_outlier(numbers: npt.NDArray[np.int32], bounds: npt.NDArray[np.int32]) -> int:
    """Return the flat index of the first of `numbers` beyond its column's `bounds`, or −1."""
    for row in range(len(numbers)):
        for column in range(len(bounds)):
            if not bounds[column, 0] <= numbers[row, column] <= bounds[column, 1]:
                return row * len(bounds) + column
    return -1
