"""LiteEth, the link and the engine, driven at the RGMII pins by cocotb benches."""

import pytest

from tmesh_sim.benches import ethernet_top, runner

pytestmark = pytest.mark.slow


def test_a_host_reaches_the_link_through_the_rgmii_pins(tmp_path):
    runner.run_ethernet(tmp_path)


@pytest.mark.long
def test_the_whole_board_fuses_a_map_amid_other_traffic(tmp_path):
    text = ethernet_top.ethernet_verilog(with_engine=True)
    runner.simulate(text, "ethernet_map_bench", tmp_path, {}, ethernet_top.PORTS, runner.quick())
