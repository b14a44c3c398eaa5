"""The subsystems that an operand of QuTiP or Qiskit declares in its `dims`."""

from collections.abc import Iterator
from typing import Any

from tmesh.support.errors import InvalidInput


def require_qubits(name: str, value: object) -> None:
    """Refuse matrices of several subsystems, unless all of them are qubits.

    An index would otherwise name another subsystem than in the operand's own library. A matrix with
    a single subsystem declares no structure, and so counts as qubits.
    """
    for sizes in _list_dims(value):
        if len(sizes) > 1 and any(size != 2 for size in sizes):
            raise InvalidInput(
                f"{name} has subsystems of the sizes {sizes}, but the core numbers only qubits: "
                "declare its dims as qubits, or pass a plain array"
            )


def _list_dims(value: Any) -> Iterator[list[Any]]:
    if isinstance(value, list | tuple):
        for entry in value:
            if not isinstance(entry, int | float | complex):
                yield from _list_dims(entry)
    elif hasattr(value, "full") and hasattr(value, "dims"):  # QuTiP
        yield from value.dims
    else:  # Qiskit's states and operators
        for method in "dims", "input_dims", "output_dims":
            if callable(getattr(value, method, None)):
                yield list(getattr(value, method)())
