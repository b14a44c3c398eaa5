"""The integer model of the eigensolver of version 2, against LAPACK."""

import numpy as np
import pytest

from tmesh.core.tensor.golden import bounds, jacobi
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.convergence import climb, sampled, searches
from tmesh_sim.operands import integers, spectra


@pytest.mark.parametrize("f", [16, 14, 9, 4])
@pytest.mark.parametrize("n", [2, 4])
def test_every_spectrum_stays_within_the_typical_errors(n, f):
    limits = bounds.TYPICAL_SIZED_JACOBI[n]
    largest, _ = sampled(n, f, 100, seed=f)
    for kind, errors in largest.items():
        assert all(np.array(errors) < limits), (kind, errors)


@pytest.mark.slow
def test_a_short_search_stays_within_the_typical_errors():
    pool = np.concatenate(list(spectra(np.random.default_rng(1), 100, 4, 16).values()))
    limits = bounds.TYPICAL_SIZED_JACOBI[4]
    for (name, score, steps), limit in zip(searches(4), limits, strict=True):
        _, largest = climb(pool, 16, steps, 4, 1, score, survivors=20)
        assert largest[steps] < limit, name


def test_any_operand_is_either_solved_or_flagged():
    x = integers(np.random.default_rng(2), (2000, 4, 4, 2), 18)
    upper = np.triu(x[..., 0] + 1j * np.triu(x[..., 1], 1)) / 2**16
    exact = np.linalg.eigvalsh(upper, "U")
    spectrum = jacobi.eigh(x, 16, vectors=True)
    flagged, norms = spectrum.saturated, np.abs(exact).max(axis=1)
    assert 100 < flagged.sum() < 1900
    assert flagged[norms > 3.001].all()
    assert not flagged[norms < 2.999].any()
    assert np.abs(spectrum.values / 2**22 - exact)[~flagged].max() < 3 / 2**16
    assert not spectrum.values[flagged].any()
    assert not spectrum.vectors[flagged].any()


@pytest.mark.parametrize("lead", [(), (0,), (2, 3)])
def test_a_batch_has_any_shape(lead):
    x = np.zeros((*lead, 4, 4, 2), dtype=np.int64)
    x[..., 0] = np.diag([4, 1, 3, 2]) << 12
    spectrum = jacobi.eigh(x, 16, vectors=True)
    assert spectrum.vectors.shape == x.shape
    wanted = np.broadcast_to(np.arange(1, 5) << 12, (*lead, 4))
    np.testing.assert_array_equal(jacobi.to_format(spectrum.values, 16)[0], wanted)


@pytest.mark.parametrize(
    ("n", "given", "reason"),
    [
        (8, {}, "n 2 or 4, not"),
        (4, {"steps": 0}, "steps must be"),
    ],
)
def test_bad_arguments_are_named(n, given, reason):
    with pytest.raises(InvalidInput, match=reason):
        jacobi.eigh(np.zeros((n, n, 2), dtype=np.int64), 16, vectors=False, **given)
