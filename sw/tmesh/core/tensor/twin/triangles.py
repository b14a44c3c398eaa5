"""Kernels that screen and round Hermitian matrices or states, into triangles or into packets."""

import functools
from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.emitting import INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.tracing import BatchRow, Real, RowKernel, emit_rows
from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor.commands import FRACTION, PACKED, QUAD_BYTES
from tmesh.core.tensor.operands.matrices import Rule, check_hermitian, check_state
from tmesh.core.tensor.twin import quads, screening

_READERS: dict[Rule, Callable[..., Any]] = {
    check_hermitian: screening.read_hermitian,
    check_state: screening.read_state,
}


def read_triangle(rule: Rule, n: int, row: BatchRow, one: Real) -> tuple[list[Real], Real]:
    """Screen an n×n matrix for its `rule`. Return its packed steps, and whether it is doubtful."""
    x, doubt = _READERS[rule](row, n, one)
    return [x[i][j][part] for i, j, part in PACKED[n]], doubt


@functools.cache
def build_rounder(rule: Rule, n: int) -> RowKernel:
    """Return the kernel that rounds n×n matrices to packed triangles."""

    def round_row(one: Real, x: BatchRow, rounded: BatchRow, marks: BatchRow) -> Real:
        numbers, doubt = read_triangle(rule, n, x, one)
        rounded.write(numbers)
        return screening.mark_row(marks, doubt)

    round_row.__name__ += f"_{rule.__name__}_{n}"  # the cache knows a kernel by its name
    return RowKernel(round_row)


def pack_matrices(rule: Rule, x: ComplexArray, bodies: npt.NDArray[Any], records: int) -> bool:
    """Round `x` (m, n, n) to Q(2,16), and encode so many `records` into each row of `bodies`.

    Returns False, and leaves the rows unfinished, if a matrix needs the exact check of its `rule`.
    """
    table = np.ascontiguousarray(x).reshape(len(x), -1).view(np.float64)
    target = len(bodies), bodies.strides[0], bodies[0].view(np.uint8)
    return not _build_packer(rule, x.shape[-1])(2.0**FRACTION, len(x), table, records, *target)


@functools.cache
def _build_packer(rule: Rule, n: int) -> EmittedKernel:
    def pack_row(one: Real, x: BatchRow, body: Symbol, first: Symbol) -> Real:
        loops, code = x.loops, x.loops.code
        x.prefetch(2 * n * n)
        numbers, doubt = read_triangle(rule, n, x, one)
        integers = [Symbol(code, loops.emit_integers(loops.fetch(each))) for each in numbers]
        joined = [quads.join_quad(integers[k : k + 4]) for k in range(0, n * n, 4)]
        for lane in range(loops.lanes):
            row = code.minimum(loops.row + lane, loops.stop - 1) - first
            for k, parts in enumerate(joined):
                own = (code.builder.extract_element(part.value, INT64(lane)) for part in parts)
                target = body.skip((row * len(joined) + k) * QUAD_BYTES)
                quads.store_quad(target, *(Symbol(code, value) for value in own))
        return doubt

    def pack(code: Routine, *symbols: Symbol) -> None:
        one, count, table, records, packets, stride, data = symbols
        span = code.allocate(INT64, 2)
        once = [Symbol(code, INT64(bound)) for bound in (0, 1, 1)]
        with code.loop(0, packets) as packet:
            span[0] = first = packet * records
            span[1] = code.minimum(first + records, count)
            operands = one, table, data.skip(packet * stride), first
            emit_rows(code, pack_row, (*once, span, *operands), halts=True)

    pack.__name__ += f"_{rule.__name__}_{n}"
    return EmittedKernel(pack)
