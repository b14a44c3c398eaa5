"""The ports and the words that both eigensolvers of a chosen size share."""

import abc
from typing import ClassVar

import numpy as np
from amaranth import Module, signed
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.jacobi import Spectrum
from tmesh.core.tensor.golden.sized_jacobi import JacobiForm
from tmesh.support.errors import InvalidInput
from tmesh_hw.blocks import Queue
from tmesh_hw.export.packets import label_entries
from tmesh_hw.layouts import NamedArray, struct
from tmesh_hw.numbers import matrix
from tmesh_hw.tensor.operator_register import check_numbers
from tmesh_hw.tensor.sized_lane import list_upper_triangle
from tmesh_hw.tensor.sorted_reader import SortedReader


class WordSolver(wiring.Component, abc.ABC):
    """An eigensolver that takes its matrices, and gives its results, one number at a time.

    Members
    -------
    i: stream of the numbers of each `operand`
    o: stream of ``{number, last: 1}``: the numbers of each `result`. The last one has its flags.

    Timing
    ------
    A matrix takes at most `interval` cycles at the full rate. In an idle block, the first number of
    its result follows its last number after at most `latency` cycles. The block has room for
    `capacity` matrices.

    Numerics
    --------
    The bits are those of `solve_matrices`. A result without a flag keeps the `limits`, in LSB: of
    an eigenvalue's error, of ‖Xv − λv‖₂, and of the entries of V†V − I. Nearly all results also
    stay below the `typical_errors`. `dynamic_range` is the ratio, in dB, of the largest eigenvalue
    to the least one whose eigenvector is still of use.
    """

    #: The name that `tmesh verilog` takes.
    family: ClassVar[str]

    lanes = 1
    interval: float
    latency: int
    capacity: int
    limits: tuple[float, float, float]
    typical_errors: tuple[float, float, float]
    dynamic_range: int

    def __init__(self, form: JacobiForm, reader: SortedReader) -> None:
        self.form = form
        self._reader = reader
        number = reader.o.payload.number.shape()
        self.operand = struct(x=label_entries(form.f + 2, list_upper_triangle(form.n)))
        self.result = struct(
            values=NamedArray(number, form.n),
            **({"vectors": matrix(form.n, number.width)} if form.vectors else {}),
            saturated=1,
            unconverged=1,
        )
        super().__init__(
            {
                "i": In(stream.Signature(signed(form.f + 2))),
                "o": Out(stream.Signature(reader.o.payload.shape())),
            }
        )

    @abc.abstractmethod
    def solve_matrices(self, x: IntArray) -> Spectrum:
        """Run the golden model on the matrices `x` (m, n, n, 2)."""

    def unpack_operands(self, operands: IntArray) -> IntArray:
        """Return the upper triangles (m, n, n, 2) whose numbers are the rows of `operands`."""
        n = self.form.n
        x = np.zeros((len(operands), n, n, 2), np.int64)
        x[:, *np.transpose(list_upper_triangle(n))] = operands
        return x

    def model(self, operands: IntArray) -> IntArray:
        """Return a row with the numbers on `o` for each row of `operands` (m, n²)."""
        operands = check_numbers("operands", operands, self.form.f + 2, (self.form.n**2,))
        if operands.ndim != 2:
            raise InvalidInput(f"operands must have one row for each matrix, not {operands.shape}")
        spectrum = self.solve_matrices(self.unpack_operands(operands))
        columns = [spectrum.values]
        if spectrum.vectors is not None:
            columns.append(spectrum.vectors.reshape(-1, 2 * self.form.n**2))
        return np.column_stack([*columns, spectrum.saturated + 2 * spectrum.unconverged])

    def _add_reader(self, m: Module) -> SortedReader:
        """Add the reader of the results, and a queue from it to `o`."""
        m.submodules.reader = reader = self._reader
        m.submodules.results = results = Queue(self.o.payload.shape(), depth=32, in_luts=True)
        wiring.connect(m, results.o, wiring.flipped(self.o))
        m.d.sync += reader.room.eq(results.level < results.depth - 2 * reader.latency)
        m.d.comb += [results.i.payload.eq(reader.o.payload), results.i.valid.eq(reader.o.valid)]
        return reader
