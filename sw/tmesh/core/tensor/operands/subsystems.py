"""The subsystems that an operand of QuTiP or Qiskit declares in its `dims`."""

from collections.abc import Iterator, Sequence
from typing import Any

from tmesh.support.errors import InvalidInput


def require_qubits(name: str, value: object, qubits: Sequence[int]) -> None:
    """Refuse ascending `qubits` that, as indices of subsystems, mean another part of `value`.

    The core splits every matrix into qubits, whereas the operand's own library counts subsystems.
    A single subsystem declares no structure, and an index beyond the last can only mean a qubit.
    """
    for sizes in _list_dims(value):
        if len(sizes) == 1 or max(qubits, default=0) >= len(sizes):
            continue
        owners = [index for index, size in enumerate(sizes) for _ in range(size.bit_length() - 1)]
        if [qubit for qubit, owner in enumerate(owners) if owner in qubits] != list(qubits):
            raise InvalidInput(
                f"{name} has subsystems of the sizes {sizes}, so its qubits {list(qubits)} are not "
                "those subsystems: declare its dims as qubits, or pass a plain array"
            )


def refuse_superoperator(name: str, gate: object) -> None:
    """Refuse a channel of QuTiP, whose matrix on one qubit would pass for a gate on two."""
    if getattr(gate, "issuper", False):
        raise InvalidInput(f"{name} is a superoperator, but the core applies only gates")


def _list_dims(value: Any) -> Iterator[list[int]]:
    """Yield the sizes of the subsystems of each matrix in `value`, from the left factor on."""
    if isinstance(value, list | tuple):
        for entry in value:
            if not isinstance(entry, int | float | complex):
                yield from _list_dims(entry)
    elif hasattr(value, "full") and hasattr(value, "dims"):  # QuTiP
        yield from map(_flatten_sizes, value.dims)
    else:  # Qiskit's states and operators, which start with the right factor
        for method in "dims", "input_dims", "output_dims":
            if callable(getattr(value, method, None)):
                yield _flatten_sizes(getattr(value, method)())[::-1]


def _flatten_sizes(dims: Any) -> list[int]:
    if isinstance(dims, list | tuple):
        return [size for entry in dims for size in _flatten_sizes(entry)]
    return [int(dims)]
