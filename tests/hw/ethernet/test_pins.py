"""LiteEth and the link, driven at the RGMII pins by `tmesh_sim.benches.ethernet_bench`."""

import pytest

from tmesh_sim.benches import runner

pytestmark = pytest.mark.slow


def test_a_host_reaches_the_link_through_the_rgmii_pins(tmp_path):
    runner.run_ethernet(tmp_path)
