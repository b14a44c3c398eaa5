"""The golden eigensolver pairs all indices, and solves matrices up to the edge of its range."""

import numpy as np
import pytest

from tmesh.core.tensor.golden import jacobi


def test_every_pair_meets_once_in_a_sweep() -> None:
    for n in (2, 4, 8):
        places, items, met = jacobi.order(n), list(range(n)), []
        for _ in range(n - 1):
            met += [frozenset(items[k : k + 2]) for k in range(0, n, 2)]
            items = [items[place] for place in places]
        assert len(set(met)) == n * (n - 1) // 2
        assert items == list(range(n))


@pytest.mark.parametrize("f", [16, 14])
def test_the_edge_of_the_range_is_inside(f: int) -> None:
    """Norms of 2 less one LSB, where errors reach beyond 2, are solved; larger ones are flagged."""
    edge = np.zeros((3, 4, 4, 2), dtype=np.int64)
    edge[0, ..., 0] = (1 << (f - 1)) * (1 - 2 * np.eye(4))  # eigenvalues 1 and -1
    edge[1, ..., 0] = np.eye(4) * ((2 << f) - 1)
    edge[2, ..., 0] = (1 << (f - 1)) - 1
    solved = jacobi.eigh(edge, f, vectors=False)
    assert not solved.saturated.any()
    exact = np.linalg.eigvalsh(edge[..., 0] * 2.0**-f)
    assert np.abs(solved.values * 2.0 ** -(f + 6) - exact).max() < 2.5 * 2.0**-f
    far = np.zeros((1, 4, 4, 2), dtype=np.int64)
    far[..., 0] = 1 << f  # norm 4
    assert jacobi.eigh(far, f, vectors=False).saturated.all()
