"""Limits of the models: refused parameters, and bounds as the pages derive them."""

import numpy as np
import pytest

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.tensor.golden import bounds, operations, reference
from tmesh.core.tensor.golden.cordic import CordicFormat


@pytest.mark.parametrize("f", [3, 17])
def test_a_cordic_has_from_4_to_16_fraction_bits(f: int) -> None:
    assert [CordicFormat(good).f for good in (4, 16)] == [4, 16]
    with pytest.raises(ValueError, match=r"^f must be"):
        CordicFormat(f)


@pytest.mark.parametrize("name", ["u", "x"])
def test_an_error_names_the_operand(name: str) -> None:
    operands = {one: np.zeros((4, 4, 2), dtype=np.int64) for one in ("u", "x")}
    operands[name][0, 0, 0] = 1 << 15
    with pytest.raises(ValueError, match=rf"^{name} holds 32768"):
        operations.execute(Opcode.CONJUGATE, operands["u"], operands["x"], 14)


def test_states_of_two_qubits_are_purified_too() -> None:
    spectrum = np.array([0.4, 0.3, 0.2, 0.1])
    found = reference.purify(np.diag(spectrum).astype(np.complex128), 4)
    np.testing.assert_allclose(np.diag(found).real, spectrum**4 / np.sum(spectrum**4))


def test_bounds_are_those_of_the_derivation() -> None:
    """docs/numerics.md; the error of a small weight magnifies the others."""
    assert bounds.evolve(1.0, 16) == pytest.approx(4.8 + 0.875, rel=1e-3)
    assert bounds.evolve(2.0**-6, 14) == pytest.approx(64 * 4.8 / (1 - 64 * 6.2 / 2**14) + 0.875)
    assert bounds.evolve(2.0**-8, 8) == bounds.evolve(1.0, 2) == np.inf
    # A squaring doubles the length of the error before, and adds 0.875 to each component.
    purified = [bounds.purify(kappa) for kappa in (1, 2, 4, 8)]
    assert purified == pytest.approx([0, 0.875, 0.875 * (1 + 2 * 3**0.5), 0.875 * (1 + 6 * 3**0.5)])
    assert bounds.entropy(2) > bounds.entropy(3) > bounds.entropy(16) > 1e-4
