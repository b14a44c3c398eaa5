"""The body and the results of SPECTRA: many Hermitian 4×4 matrices in one packet.

Each matrix and each result is a *record*. A record starts at a word, and holds signed numbers of
f + 2 bits without gaps, lowest first. The engine ignores the spare bits of a matrix, and clears
those of a result.
"""

from tmesh.config import CoreConfig
from tmesh.isa.packets import INTEGER

#: The most matrices of a packet. The engine keeps their results until it has checked the length.
BATCH = 1024

#: The numbers of a matrix: row, column and part (1 is imaginary) of the upper triangle, by rows.
TRIANGLE = tuple(
    (row, column, part)
    for row in range(4)
    for column in range(row, 4)
    for part in range(1 if row == column else 2)
)

#: The numbers of a result: four ascending eigenvalues, the entropy, and 1 if the result saturated.
RESULT_NUMBERS = 6


def count_words(numbers: int, config: CoreConfig) -> int:
    """Count the packet words for one matrix or result; `numbers` is the count of its entries."""
    return -(-numbers * (config.f + 2) // config.link)


def count_integers(numbers: int, config: CoreConfig) -> int:
    """Count the 32-bit integers, padding included, of a SPECTRA matrix or result of `numbers`."""
    return count_words(numbers, config) * config.link // INTEGER
