"""LiteEth, the link and the engine, driven at the RGMII pins by cocotb benches."""

import pytest

import tmesh
from tmesh.core.config import CONFIGS
from tmesh_sim.benches import ethernet_top, runner
from tmesh_sim.small_swarms import choose_evidence, fuse_beside_model

pytestmark = pytest.mark.slow

BOARDS = "ecpix5-tensor", "ecpix5-map", "ecpix5-trail"


@pytest.mark.long
def test_a_host_reaches_the_link_through_the_rgmii_pins(tmp_path):
    runner.run_ethernet(tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("board", BOARDS)
def test_the_whole_board_fuses_amid_other_traffic(board, tmp_path):
    text, variables = ethernet_top.ethernet_verilog(CONFIGS[board]), {"TMESH_BOARD": board}
    bench = "ethernet_fusion_bench"
    runner.simulate(text, bench, tmp_path, variables, ethernet_top.PORTS, runner.quick())


@pytest.mark.parametrize("board", [*BOARDS, "ulx3s-25f-trail"])
def test_the_evidence_of_the_long_tests_gives_a_value(board):
    with tmesh.open_core("model", board) as device:
        assert fuse_beside_model(choose_evidence(device.config), device).value
