"""Tables of records, which kernels read by the names of their fields.

Python allocates each table. Numba names a type of records only by a counter, so kernels that
different processes have cached could confuse their allocators.
"""

from typing import Any

import numpy as np

from tmesh_robots.relax.commands import Table


def define_record(**fields: Any) -> np.dtype[np.void]:
    """Return the type of an aligned record. Each field is a type, or a type and a shape."""
    return np.dtype(list(fields.items()), align=True)


def join_tables(*tables: Table) -> Table:
    """Return a new table with the records of contiguous `tables` of one type.

    NumPy would copy them field by field, which takes five to fifteen times as long.
    """
    return np.frombuffer(bytearray().join(tables), tables[0].dtype)
