"""Blocks on the FPGAs of several makers."""

import pytest

from tmesh_hw.catalogue import block
from tmesh_lab.fpga.families import FAMILIES, cells


@pytest.mark.long_cases(family=["Xilinx 7", "Intel Cyclone V"])
@pytest.mark.slow
@pytest.mark.parametrize("family", FAMILIES)
def test_a_solver_maps_to_each_family_without_multipliers(family: str) -> None:
    """The solver's queues ask for distributed memory, which iCE40 lacks."""
    found = cells(block("eigensolver f=12 n=2 cordics=1 iterative=true"), FAMILIES[family])
    assert found["lut"] > 0
    assert found["ff"] > 0
    assert found["dsp"] == 0
