"""Signal layouts, cycle counts and small circuits that the blocks of the sweep unit share.

The sweep unit is the part of the core that runs gossip along a stored list of mesh links.
"""

from collections.abc import Sequence

from amaranth import Value, signed
from amaranth.lib import data

from tmesh.core.isa.packets import AXES
from tmesh_hw.numbers import Complex
from tmesh_hw.numbers.pipeline import Pipeline

#: Cycles of a step: one for each column of its 4×4 matrices.
STEP_CYCLES = 4

#: Cycles of a link, whose steps share one unitary.
LINK_CYCLES = AXES * STEP_CYCLES

#: The numbers of a qubit, in the order of the packets: ρ₀₀ − ½ and both parts of ρ₀₁.
QUBIT = ("z", "re", "im")

#: A value that enters a sum with the sign +1 or −1.
Term = tuple[int, Value]


def qubit_layout(f: int) -> data.StructLayout:
    """Return the layout of a 2×2 density matrix ρ as three numbers: ρ₀₀ − ½, Re ρ₀₁, Im ρ₀₁."""
    return data.StructLayout(dict.fromkeys(QUBIT, signed(f + 1)))


def column_layout(f: int) -> data.StructLayout:
    """Return the layout of a matrix column: four complex Q(2, f) entries and an overflow flag."""
    return data.StructLayout({"entries": data.ArrayLayout(Complex(f + 2), 4), "overflow": 1})


def add_terms(pipeline: Pipeline, terms: Sequence[Term]) -> Value:
    """Return the sum of `terms`, which are (sign, value) pairs, from a pipelined adder tree.

    The number of terms must be a power of two, and each level of the tree takes one stage. At least
    one sign must be +1, because the tree never negates its result.
    """
    while len(terms) > 1:
        pairs = zip(terms[::2], terms[1::2], strict=True)
        terms = [_add_pair(pipeline, *pair) for pair in pairs]
    ((sign, total),) = terms
    assert sign > 0
    return total


def _add_pair(pipeline: Pipeline, left: Term, right: Term) -> Term:
    # A sign that both terms share moves up the tree, so no adder has to negate.
    (left_sign, a), (right_sign, b) = left, right
    if left_sign == right_sign:
        return left_sign, pipeline.register(a + b)
    return 1, pipeline.register(a - b if left_sign > 0 else b - a)
