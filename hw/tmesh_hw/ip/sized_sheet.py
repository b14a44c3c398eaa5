"""The figures in the data sheet of an eigensolver of a chosen size."""

import dataclasses
from typing import Any

from tmesh.core.tensor.golden.parallel_jacobi import STEPS
from tmesh.core.tensor.golden.sized_jacobi import JacobiForm
from tmesh_hw.export.packets import WORD
from tmesh_hw.export.tops import AxiStreamTop
from tmesh_hw.export.word_packets import WordPackets, count_backlog, count_lag
from tmesh_hw.ip import parallel_jacobi
from tmesh_hw.ip.pace import Pace
from tmesh_hw.ip.sized_jacobi import count_cycles
from tmesh_hw.ip.word_solver import WordSolver
from tmesh_hw.tensor.sized_lane import schedule_form
from tmesh_hw.tensor.sorted_reader import count_numbers

_ERRORS = (
    "of an eigenvalue",
    "residual ‖Xv − λv‖₂ of an eigenvector",
    "largest entry of V†V − I",
)

_VECTORS = (
    "The matrix V of `vectors` follows, row by row, each real part before its imaginary part. "
    "Column k is the unit eigenvector of `values[k]`. {phase} "
    "The real part of its component i is word {n} + 2 ({n} i + k) of the result."
)

_BACKLOG = " The latency includes up to {clocks} clocks in which the last beat waits behind others."

#: The longest transfer of an AXI DMA with its default length register.
_DMA_BYTES = (1 << 14) - 1


def count_port_cycles(
    form: JacobiForm, lanes: int, beat: int = WORD, steps: int | None = None
) -> Pace:
    """Return the interval and the longest latency of an exported solver, at its AXI ports.

    They are those of `tensor-jacobi`, or with `steps` those of `parallel-jacobi`.
    """
    if steps is None:
        pace = count_cycles(form, lanes)
    else:
        # Four narrow beats wait while the solver is busy. The full queue takes the fifth one late.
        has_gap = beat == WORD and form.n**2 > 4
        pace = parallel_jacobi.count_cycles(form, steps, gaps=int(has_gap))
    lag = count_lag(form.n**2, count_numbers(form), beat) + count_backlog(form.n**2, beat)
    return Pace(pace.interval, pace.latency + lag + WordPackets.LATENCY + AxiStreamTop.LATENCY)


def _describe_sized(block: WordSolver) -> dict[str, str]:
    return {
        "method": f"It takes {block.form.steps} steps, whatever the matrix is. It needs no "
        "multiplier, but block RAMs for its microcode and its numbers.",
        "phase": "Its component 0 is real.",
        "range": "Every eigenvalue must also lie between −2 and 2. If a number inside reaches ±3, "
        "the result is zero and `saturated`.",
        "pace": f"The number of its lanes is {block.lanes}. Each lane starts a matrix every "
        f"{schedule_form(block.form).interval:,} clocks. In a busy block, a matrix first waits up "
        "to that long, and behind earlier matrices.\n"
        f"The block holds {block.capacity - 1} matrices before it stalls its sender.",
    }


def _describe_parallel(block: parallel_jacobi.ParallelJacobiBlock) -> dict[str, str]:
    fewest, most = STEPS[block.form.n]
    needs = "48 multipliers of 18 bits, which exceed an ECP5 25F, and a ROM of 4,096 × 52 bits"
    if block.schedule.shapes.fine_bits:
        factor = block.schedule.shapes.number.width - block.schedule.shapes.dropped_bits
        needs = (
            f"48 multipliers of {factor} × 18 bits, and a ROM of 4,096 × 53 bits. Each product "
            "takes one DSP48, or two multipliers of an ECP5, so only an 85F has enough"
        )
    return {
        "method": f"It takes {fewest} to {most} steps, and stops once the matrix has converged. It "
        f"needs {needs}.",
        "phase": "Unlike in `tensor-jacobi`, its component 0 may be complex.",
        "range": "If a number inside reaches ±2, the result is zero and `saturated`. That can "
        "happen if an eigenvalue lies within its error of ±2.",
        "pace": f"**The table has the longest times**, for {most} steps. Each step less saves "
        f"{block.schedule.period} clocks, and a typical matrix takes about half of the steps.\n"
        "The block stalls its sender while it solves a matrix, or while its memory holds "
        f"{block.capacity} results.",
    }


def list_sheet_values(block: WordSolver, beat: int) -> dict[str, Any]:
    """Return the values that `sheets/WordSolver.md` names, for beats of `beat` bits."""
    form = block.form
    limits = block.limits
    backlog = count_backlog(form.n**2, beat)
    if isinstance(block, parallel_jacobi.ParallelJacobiBlock):
        texts = _describe_parallel(block)
        steps = max(STEPS[form.n])
    else:
        texts = _describe_sized(block)
        steps = None
    layout = _VECTORS.format(n=form.n, **texts) if form.vectors else "It has no eigenvectors."
    rows = zip(_ERRORS, block.typical_errors, limits, strict=True)
    errors = [f"| {name} | {typical:g} | {limit:,g} |" for name, typical, limit in rows]
    values: dict[str, Any] = {
        "n": form.n,
        "f": form.f,
        "words": form.n**2,
        "one": 1 << form.f,
        "fraction": form.result_fraction,
        "result_one": 1 << form.result_fraction,
        "vectors_layout": layout,
        "bounds": limits,
        "typical": block.typical_errors,
        "backlog": _BACKLOG.format(clocks=backlog) if backlog else "",
        "errors": "\n".join(errors if form.vectors else errors[:1]),
        "own_form": "with eigenvectors" if form.vectors else "without",
        "other_vectors": str(not form.vectors).lower(),
        **texts,
    }
    for name, words in ("command", form.n**2), ("reply", count_numbers(form)):
        values[f"{name}_bytes"] = -(-words * WORD // beat) * beat // 8
    values["dma_matrices"] = _DMA_BYTES // max(values["command_bytes"], values["reply_bytes"])
    for name, vectors in ("with", True), ("without", False):
        pace = count_port_cycles(
            dataclasses.replace(form, vectors=vectors), block.lanes, beat, steps
        )
        values |= {
            f"interval_{name}": f"{pace.interval:,g}",
            f"latency_{name}": f"{pace.latency:,}",
        }
    return values
