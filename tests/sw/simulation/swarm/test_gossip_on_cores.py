"""`tmesh run gossip` depends on the gateware of each block, and survives synthesis and a board."""

from collections.abc import Iterator

import pytest

import tmesh
from tests.sw.simulation.swarm.faulty_cores import open_switched_core, switch_faults
from tests.waiting import PATIENCE
from tmesh.cli import main
from tmesh.core.config import CONFIGS
from tmesh.core.devices.verilator import VerilatorDevice
from tmesh.simulation.swarm import Scenario, SectionResult
from tmesh_hw.eigen.entropy import Entropy
from tmesh_hw.eigen.solver import HermitianJacobi
from tmesh_hw.matrix import EntrywiseKronecker, EntrywiseMac, EntrywisePartialTrace
from tmesh_sim.board import SimulatedBoard

GOSSIP = Scenario.find("gossip")

#: One output bit of each block is stuck at 1. It has the weight 2⁻⁸ in a real part, and in the
#: eigensolver it lies in the last eigenvector. The entropy is only compared with a limit, so its
#: bit has the weight 1.
FAULTS = {
    "kronecker": (EntrywiseKronecker, "o", lambda out: out | 1 << 9),
    "mac": (EntrywiseMac, "o", lambda out: out | 1 << 25),
    "partial trace": (EntrywisePartialTrace, "o.payload", lambda out: out | 1 << 25),
    "jacobi": (HermitianJacobi, "o.payload", lambda out: out | 1 << 4 * 26 + 3 * 36 + 8),
    "entropy": (Entropy, "o.payload", lambda out: out | 1 << 16),
}


@pytest.fixture(scope="module")
def expected() -> SectionResult:
    result = tmesh.run(GOSSIP.varied(device="model"))
    assert result.answers[0].right
    return result


@pytest.fixture(scope="module")
def core() -> Iterator[VerilatorDevice]:
    with open_switched_core(GOSSIP.config, list(FAULTS.values())) as device:
        yield device


@pytest.mark.slow
def test_a_fault_in_the_gateware_of_any_block_changes_the_certified_value(
    core: VerilatorDevice, expected: SectionResult
) -> None:
    """One test has all faults, so that parallel workers build the simulator only once."""
    right = expected.certificates[0].verdict
    for number, block in enumerate(FAULTS):
        switch_faults(core, 1 << number)
        result = tmesh.run(GOSSIP, core)
        assert result.certificates[0].verdict.digest != right.digest, block
    switch_faults(core, 0)
    assert tmesh.run(GOSSIP, core).certificates[0].verdict == right


@pytest.mark.long
def test_the_netlist_gives_the_certificate_of_the_model(expected: SectionResult) -> None:
    """The whole engine runs as Yosys's cells of the ECP5."""
    result = tmesh.run(GOSSIP.varied(device="netlist"))
    assert result.certificates[0].encoded == expected.certificates[0].encoded
    assert (result.device, result.cycles > 0) == ("netlist", True)
    assert all(result.operations.values())
    assert not any(result.host_operations.values())


@pytest.mark.slow
def test_a_serial_board_passes_its_check_and_gives_the_certificate_of_the_model(
    expected: SectionResult,
) -> None:
    with SimulatedBoard(GOSSIP.config) as board:
        with tmesh.open_device(board.device, timeout=PATIENCE) as device:
            assert device.config == CONFIGS["ulx3s-tensor"]
            result = tmesh.run(GOSSIP, device)
        assert main(["check", "board", board.device]) == 0
    assert result.certificates[0].encoded == expected.certificates[0].encoded
    assert not any(result.host_operations.values())
