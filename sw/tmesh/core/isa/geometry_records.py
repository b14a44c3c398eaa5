"""The data format of SPECTRA, the command that finds eigenvalues of many Hermitian 4×4 matrices.

Each matrix and each result is a *record*. A record starts at a word boundary, and holds signed
numbers of f + 2 bits without gaps, from the lowest bit up. The rest of its last word is padding.
The engine ignores a matrix's padding, and sets a result's padding to zero.

The commands of the geometry unit pack their records in the same way.
"""

from tmesh.core.config import CoreConfig
from tmesh.core.isa.packets import INTEGER

#: The most records of a packet. The engine keeps them, or their results, until it has checked all.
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
    """Count the packet words that a matrix or result with `numbers` entries takes in SPECTRA.

    SPECTRA is the engine's batch eigenvalue command. It packs each entry into f + 2 bits.
    """
    return -(-numbers * (config.f + 2) // config.link)


def count_integers(numbers: int, config: CoreConfig) -> int:
    """Count the 32-bit integers that a matrix or result with `numbers` entries takes in SPECTRA.

    SPECTRA is the engine's batch eigenvalue command. The count includes padding to whole words.
    """
    return count_words(numbers, config) * config.link // INTEGER
