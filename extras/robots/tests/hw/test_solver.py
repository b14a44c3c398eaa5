"""The cycles and parameters of the eigensolver of the engines for poses."""

import pytest

from tmesh_hw.eigen.operations import OperationList
from tmesh_robots.hw.eigen.solver import HermitianJacobi


def test_one_unit_is_kept_busy_and_values_do_not_pay_for_vectors():
    solver = HermitianJacobi(f=16, n=4, cordics=1, vectors=True)
    for vectors, work, cycles in ((False, 58, 58), (True, 194, 197)):
        operations = OperationList(4, vectors).operations
        assert sum(operation.unit == "cordic" for operation in operations) == work
        assert solver.interval(vectors=vectors) == cycles


def test_bad_parameters_are_named() -> None:
    with pytest.raises(ValueError, match=r"n must be one of \(2, 4\), not 8"):
        HermitianJacobi(f=16, n=8, cordics=1)
    with pytest.raises(ValueError, match=r"cordics must be one of \(1, 2, 4, 8\), not 5"):
        HermitianJacobi(f=16, n=4, cordics=5)
    with pytest.raises(ValueError, match="an iterative solver has one cordic, not 4"):
        HermitianJacobi(f=16, n=4, cordics=4, iterative=True)
    with pytest.raises(ValueError, match="f must be from 4 to 16, not 17"):
        HermitianJacobi(f=17, n=4, cordics=1)
