"""The pairs and hyperedges of a transaction. They depend only on the number of qubits."""

import functools
import hashlib
from collections.abc import Iterator

import numpy as np

from tmesh.core.numeric import IntArray

#: A chunk has at most this many pairs, or those of one qubit. That bounds the memory.
_CHUNK_PAIRS = 1 << 14


def list_all_pairs(transactions: int, witnesses: int) -> Iterator[IntArray]:
    """Yield all pairs i < j within each transaction, in chunks (pairs, 2).

    Witness i of transaction t has the index t · `witnesses` + i.
    """
    qubits = transactions * witnesses
    step = max(1, _CHUNK_PAIRS // witnesses)
    for start in range(0, qubits, step):
        places = np.arange(start, min(start + step, qubits)) % witnesses
        firsts, partners = np.nonzero(places[:, None] < np.arange(witnesses))
        if len(firsts):
            yield start + np.array([firsts, firsts + partners - places[firsts]]).T


@functools.lru_cache(maxsize=8)
def draw_groups(qubits: int, size: int, rounds: int) -> IntArray:
    """Shuffle the qubits in each round, and cut them into groups (m, `size`); a remainder rests.

    The shuffle sorts by keys from SHAKE128, since NumPy's generators may change between versions.
    Callers share the result, and must not change it.
    """
    seed = f"tmesh transaction {qubits} {size}".encode()
    keys = np.frombuffer(hashlib.shake_128(seed).digest(4 * qubits * rounds), ">u4")
    orders = np.argsort(keys.reshape(rounds, qubits), kind="stable")
    return orders[:, : qubits - qubits % size].reshape(-1, size)
