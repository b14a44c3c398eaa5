"""LiteEth, the link and the engine, driven at the RGMII pins by cocotb benches."""

import pytest

from tmesh.core.config import CONFIGS
from tmesh_sim.benches import ethernet_top, runner

pytestmark = pytest.mark.slow


@pytest.mark.long
def test_a_host_reaches_the_link_through_the_rgmii_pins(tmp_path):
    runner.run_ethernet(tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("board", ["ecpix5-map", "ecpix5-trail"])
def test_the_whole_board_fuses_amid_other_traffic(board, tmp_path):
    text, variables = ethernet_top.ethernet_verilog(CONFIGS[board]), {"TMESH_BOARD": board}
    bench = "ethernet_fusion_bench"
    runner.simulate(text, bench, tmp_path, variables, ethernet_top.PORTS, runner.quick())
