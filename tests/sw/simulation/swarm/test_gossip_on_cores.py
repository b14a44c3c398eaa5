"""`tmesh run gossip` depends on the gateware of each block, and survives synthesis and a board."""

from collections.abc import Iterator

import pytest

import tmesh
from tests.sw.modelled_board import ModelledBoard
from tests.sw.simulation.swarm.faulty_cores import open_switched_core, switch_faults
from tests.waiting import PATIENCE
from tmesh.cli import main
from tmesh.core.config import CONFIGS
from tmesh.simulation.swarm import Scenario, SectionResult
from tmesh_hw.tensor.narrow.jacobi import NarrowJacobi
from tmesh_hw.tensor.narrow.kronecker import NarrowKronecker
from tmesh_hw.tensor.narrow.mac import NarrowMac
from tmesh_hw.tensor.narrow.normalise import NarrowNormalise
from tmesh_hw.tensor.narrow.partial_trace import NarrowPartialTrace
from tmesh_hw.tensor.narrow.spectrum_writer import NarrowSpectrumWriter
from tmesh_hw.tensor.shared.purify import TensorPurify
from tmesh_hw.tensor.shared.weigh import TensorWeigh
from tmesh_sim.board import SimulatedBoard

GOSSIP = Scenario.find("gossip")

#: One output bit of each block is stuck at 1, with the weight 2⁻⁸. The entropy is
#: only compared with a limit, so its bit has the weight 1.
FAULTS = {
    "kronecker": (NarrowKronecker, "o.number", lambda out: out | 1 << 9),
    "mac": (NarrowMac, "o.number", lambda out: out | 1 << 25),
    "partial trace": (NarrowPartialTrace, "o.number", lambda out: out | 1 << 25),
    "normalise": (NarrowNormalise, "o.number", lambda out: out | 1 << 8),
    "jacobi": (NarrowJacobi, "o.payload", lambda out: out | 1 << 14),
    "entropy": (NarrowSpectrumWriter, "notes.payload", lambda out: out | 1 << 18 + 16),
}

#: The same for the blocks that only the closed loop uses. A residual's bit has the weight of 7°.
LOOP_FAULTS = {
    "purify": (TensorPurify, "o.payload", lambda out: out | 1 << 8),
    "weigh": (TensorWeigh, "o.payload", lambda out: out | 1 << 21),
}


def assert_host_computes_nothing(result: SectionResult) -> None:
    assert not any(result.host_operations.values())


@pytest.fixture(scope="module")
def expected() -> SectionResult:
    result = tmesh.run(GOSSIP.varied(device="model"))
    assert result.answers[0].right
    return result


@pytest.fixture(scope="module")
def core() -> Iterator[tmesh.TensorEngine]:
    with open_switched_core(GOSSIP.config, [*FAULTS.values(), *LOOP_FAULTS.values()]) as device:
        yield device


@pytest.mark.long
def test_a_fault_in_the_gateware_of_any_block_changes_the_certified_value(
    core: tmesh.TensorEngine, expected: SectionResult
) -> None:
    """One test has all faults, so that parallel workers build the simulator only once."""
    right = expected.certificates[0].verdict
    for number, block in enumerate([*FAULTS, *LOOP_FAULTS]):
        switch_faults(core, 1 << number)
        result = tmesh.run(GOSSIP, core)
        assert result.certificates[0].verdict.digest != right.digest, block
    switch_faults(core, 0)
    result = tmesh.run(GOSSIP, core)
    assert result.certificates[0].verdict == right
    assert_host_computes_nothing(result)


@pytest.mark.long
@pytest.mark.parametrize("device", ["netlist", "netlist:sg13g2"])
def test_the_netlist_gives_the_certificate_of_the_model(
    expected: SectionResult, device: str, request: pytest.FixtureRequest
) -> None:
    """The whole engine runs as Yosys's cells of the ECP5, or of the ASIC with its clock gates."""
    if device == "netlist:sg13g2":
        request.getfixturevalue("pdk")
    result = tmesh.run(GOSSIP.varied(device=device))
    assert result.certificates[0].encoded == expected.certificates[0].encoded
    assert (result.device, result.cycles > 0) == ("netlist", True)
    assert all(result.operations.values())
    assert_host_computes_nothing(result)


@pytest.mark.slow
def test_a_serial_board_passes_its_check_and_gives_the_certificate_of_the_model(
    expected: SectionResult,
) -> None:
    with SimulatedBoard(GOSSIP.config) as board:
        with tmesh.open_core(board.device, timeout=PATIENCE) as device:
            assert device.config == CONFIGS["ulx3s-25f-tensor"]
            result = tmesh.run(GOSSIP, device)
        assert main(["check", "board", board.device]) == 0
    assert result.certificates[0].encoded == expected.certificates[0].encoded
    assert_host_computes_nothing(result)


@pytest.mark.parametrize("config", ["ecpix5-trail", "ecpix5-tensor"])
def test_any_design_gives_the_same_certificate(config: str, expected: SectionResult) -> None:
    result = tmesh.run(GOSSIP, tmesh.open_core("model", config))
    assert result.certificates[0].encoded == expected.certificates[0].encoded


@pytest.mark.parametrize("config", ["ecpix5-tensor", "ecpix5-map"])
def test_the_gossip_runs_beside_any_board(config: str, expected: SectionResult) -> None:
    with ModelledBoard(CONFIGS[config]) as board:
        result = tmesh.run(GOSSIP.varied(device=board.device))
    assert result.certificates[0].encoded == expected.certificates[0].encoded
    assert (result.host_operations == result.operations) == (config == "ecpix5-map")
