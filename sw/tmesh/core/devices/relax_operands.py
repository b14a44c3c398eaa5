"""Checks of the operands of RELAX. The compiled kernel and the gateware rely on them."""

import numpy as np

from tmesh.core.isa import relax
from tmesh.core.isa.relax import COORDINATES, HEADING, HYPOTHESES, Field, Framework, Table
from tmesh.core.numeric import BoolArray, IntArray, Q
from tmesh.core.tuned.helpers import to_plain
from tmesh.support.errors import InvalidInput


def check_operands(
    framework: Framework, coordinates: IntArray, silenced: BoolArray, schedule: Table
) -> tuple[Framework, IntArray, BoolArray, Table]:
    """Return the arguments of `tmesh.Device.run_relax` as contiguous arrays, if they are valid."""
    if not isinstance(framework, Framework):
        raise InvalidInput(f"framework must be a Framework, not {type(framework).__name__}")
    bodies = _check_table("bodies", framework.bodies, relax.BODY, relax.BODY_FIELDS)
    links = _check_table("links", framework.links, relax.LINK, relax.LINK_FIELDS)
    rows = _check_table("rows", framework.rows, relax.ROW, relax.ROW_FIELDS)
    schedule = _check_table("schedule", schedule, relax.SWEEP, relax.SWEEP_FIELDS)
    for name in ("ends", "radios"):
        if links[name].max() >= len(bodies) or np.any(links[name][:, 0] == links[name][:, 1]):
            raise InvalidInput(f"links: {name} must be two different ones of {len(bodies)} bodies")
    if links["rows"].sum() != len(rows):
        raise InvalidInput(f"links must have {len(rows)} rows in all, not {links['rows'].sum()}")

    coordinates = Q(relax.PLACE_BITS, 0).fitting("coordinates", coordinates)
    shape = (len(bodies), COORDINATES, HYPOTHESES)
    if coordinates.shape != shape:
        raise InvalidInput(f"coordinates must have shape {shape}, not {coordinates.shape}")
    if np.any(coordinates[:, HEADING] >> relax.HEADING_BITS):
        raise InvalidInput(f"coordinates: a heading must be from 0 to below 2^{relax.HEADING_BITS}")
    silenced = np.asarray(silenced)
    if silenced.dtype != np.bool_ or silenced.shape != shape[::2]:
        raise InvalidInput(f"silenced must be booleans of shape {shape[::2]}")
    return Framework(bodies, links, rows), to_plain(coordinates), to_plain(silenced), schedule


def _check_table(
    name: str, table: Table, dtype: np.dtype[np.void], fields: dict[str, Field]
) -> Table:
    if not (isinstance(table, np.ndarray) and table.dtype == dtype and table.ndim == 1):
        raise InvalidInput(f"{name} must be a table with the columns {', '.join(fields)}")
    if not len(table):
        raise InvalidInput(f"{name} must not be empty")
    for column, field in fields.items():
        for extreme in (table[column].min(), table[column].max()):
            if not field.least <= extreme <= field.most:
                raise InvalidInput(
                    f"{name}: {column} must be from {field.least} to {field.most}, not {extreme}"
                )
    return to_plain(table)
