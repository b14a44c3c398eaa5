"""A cocotb bench of a whole board: LiteEth and an engine on two clocks, behind the RGMII pins.

The environment variable ``TMESH_BOARD`` names the configuration.
"""

import os
from typing import Any

import cocotb
from cocotb.clock import Clock
from cocotb.task import bridge

import tmesh
from tmesh.core.config import CONFIGS
from tmesh.core.devices import attach_core
from tmesh.core.devices.link import DatagramConnection
from tmesh_sim.benches.ethernet_host import EthernetHost
from tmesh_sim.small_swarms import choose_evidence, fuse_beside_model


@cocotb.test(timeout_time=20, timeout_unit="ms")
async def a_fusion_amid_other_traffic_has_the_bits_of_the_model(dut: Any) -> None:
    host, config = EthernetHost(dut), CONFIGS[os.environ["TMESH_BOARD"]]
    evidence = choose_evidence(config)
    Clock(dut.engine_clock, 2 * round(0.5e12 / config.clock_hz), "ps").start()
    await host.plug_in(config)
    host.crowd = 4

    def fuse_on_the_board() -> tmesh.Fused:
        draw = host.rng.randrange
        link = DatagramConnection("pins", lambda: host, config, 2e-3, 5e-4, lambda: host.now, draw)
        with attach_core(link) as core:
            return fuse_beside_model(evidence, core)

    fused = await bridge(fuse_on_the_board)()
    dut._log.info(f"{fused.operations}; {len(host.overheard)} answers to other stations")
    assert not any(fused.host_operations.values())
    assert host.overheard
