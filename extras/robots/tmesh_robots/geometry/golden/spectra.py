"""The integer model of SPECTRA, the command that finds the eigenvalues of many 4×4 matrices."""

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.isa import geometry_records as spectra
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import INTEGER
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import operations

Records = npt.NDArray[np.uint32]


def pack_records(numbers: IntArray, config: CoreConfig) -> Records:
    """Pack each row of `numbers` (m, k) into 32-bit integers, as the command SPECTRA sends them.

    Each number takes ``config.f + 2`` bits. A row's numbers follow each other without gaps, from
    the lowest bit, so one may span two integers. Zeros pad each row to a multiple of `config.link`
    bits, the word size of the engine's packets.
    """
    width, count = config.f + 2, numbers.shape[1]
    bits = np.zeros((len(numbers), INTEGER * spectra.count_integers(count, config)), np.uint8)
    bits[:, : count * width] = (numbers[..., None] >> np.arange(width) & 1).reshape(len(bits), -1)
    return np.packbits(bits, axis=1, bitorder="little").view(np.uint32)


def unpack_records(records: Records, count: int, config: CoreConfig) -> IntArray:
    """Unpack `count` signed numbers from each row of `records`, reversing `pack_records`.

    Each number takes ``config.f + 2`` bits. The result has the shape (len(records), count).
    """
    width = config.f + 2
    bits = np.unpackbits(records.view(np.uint8), axis=1, bitorder="little")
    weights = np.append(1 << np.arange(width - 1), -1 << (width - 1))
    return np.asarray(bits[:, : count * width].reshape(-1, count, width) @ weights)


def solve_triangles(triangles: IntArray, config: CoreConfig) -> IntArray:
    """Compute eigenvalues and entropy of m Hermitian 4×4 matrices, given as upper triangles.

    `triangles` (m, 16) lists each triangle row by row. A diagonal entry takes one number. Any other
    entry takes two: its real part, then its imaginary part.

    Each row of the result (m, 6) has four ascending eigenvalues, the entropy and the saturation
    flag.
    """
    x = np.zeros((len(triangles), 4, 4, 2), dtype=np.int64)
    x[:, *np.transpose(spectra.TRIANGLE)] = triangles
    reply = operations.execute(Opcode.EIGENVALUES_4, x, x, config.f)
    return np.column_stack([reply.values, reply.entropy, reply.saturated])
