"""The host's client for SPECTRA, the command that finds the eigenvalues of many 4×4 matrices.

The matrices must be checked, rounded and packed before they are sent. In NumPy, that would take
longer than the board needs for the eigenvalues, so one compiled loop does all three.
"""

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices.requests import Batch, Send, cut_evenly
from tmesh.core.golden import fixed
from tmesh.core.golden.spectra import Records
from tmesh.core.isa import spectra
from tmesh.core.isa.commands import Command
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.tuned.records import pack_record, pack_records, unpack_records
from tmesh.support.compiled import compiled

_TRIANGLE = np.array(spectra.TRIANGLE)


class SpectraClient:
    """A client for the engine's command SPECTRA: eigenvalues and entropy of 4×4 matrices."""

    def __init__(self, send: Send, config: CoreConfig) -> None:
        self._send, self._config = send, config
        self._matrix_size = spectra.count_integers(len(_TRIANGLE), config)
        self._result_size = spectra.count_integers(spectra.RESULT_NUMBERS, config)

    def pack_matrices(self, x: ComplexArray) -> tuple[Records, bool]:
        """Symmetrise, round and pack Hermitian matrices (m, 4, 4) for the command SPECTRA.

        Returns one packed row for each matrix, and a flag. The flag is True if a quick test proved
        that all matrices are Hermitian and have a norm below 2. The test can fail for valid
        matrices too. After False, use the rows only if an exact check accepts the matrices.
        """
        parts = np.ascontiguousarray(x, dtype=np.complex128).view(np.float64).reshape(-1, 32)
        records = np.zeros((len(x), self._matrix_size), dtype=np.uint32)
        return records, _pack_hermitian(parts, self._config.f, records)

    def solve_records(self, records: Records) -> IntArray:
        """Send the packed matrices `records` to the engine, and return its results (m, 6).

        A result has four ascending eigenvalues, the entropy and the saturation flag.
        """
        count = len(records)
        if not count:
            return np.empty((0, spectra.RESULT_NUMBERS), dtype=np.int64)
        cuts = cut_evenly(count, spectra.BATCH)
        [(_, results)] = self._send(
            [Batch(Command.SPECTRA, records, cuts, cuts, self._result_size)]
        )
        return unpack_records(results, spectra.RESULT_NUMBERS, self._config)

    def run_command(self, x: IntArray) -> fixed.Reply:
        """Compute the eigenvalues and entropy of Hermitian 4×4 matrices, with the command SPECTRA.

        `x` (m, 4, 4, 2) holds m ≥ 1 matrices, as real and imaginary parts in fixed point. The reply
        has the eigenvalues (`values`), `entropy` and the flag `saturated` for each matrix. Its
        other fields are zero.
        """
        numbers = self.solve_records(pack_records([x[:, *_TRIANGLE.T]], self._config))
        return fixed.Reply(
            y=np.zeros(x.shape, dtype=np.int64),
            weight=np.zeros(len(x), dtype=np.int64),
            values=numbers[:, :4],
            entropy=numbers[:, 4],
            saturated=numbers[:, 5] != 0,
            vanished=np.zeros(len(x), dtype=np.bool_),
        )


@compiled
def _pack_hermitian(parts: FloatArray, f: int, records: Records) -> bool:
    """Symmetrise 4×4 matrices, round them to Q(2, f), and pack their upper triangles in `records`.

    `parts` (m, 32) holds the real and imaginary parts. Returns True if all matrices are so clearly
    Hermitian and of norm below 2 that they need no further check.
    """
    one, width, is_plain = 2.0**f, f + 2, True
    numbers = np.empty(16, dtype=np.int64)
    for n in range(len(parts)):
        # Squared norms of the matrix, and of its distance from its adjoint. NaN spreads to them.
        matrix, norm, skew, count = parts[n], 0.0, 0.0, 0
        for row in range(4):
            diagonal = matrix[10 * row]
            norm, skew = norm + diagonal**2, skew + (2 * matrix[10 * row + 1]) ** 2
            numbers[count], count = np.rint(diagonal * one), count + 1
            for column in range(row + 1, 4):
                for part in range(2):
                    upper = matrix[8 * row + 2 * column + part]
                    lower = matrix[8 * column + 2 * row + part] * (1 - 2 * part)
                    mean = (upper + lower) * 0.5
                    norm, skew = norm + 2 * mean**2, skew + (upper - lower) ** 2
                    numbers[count], count = np.rint(mean * one), count + 1
        is_plain &= (norm < (2 - 4 / one) ** 2) & (skew < (0.25 / one) ** 2)
        pack_record(numbers, width, records[n])
    return is_plain
