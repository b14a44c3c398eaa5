"""A cocotb bench of a whole board: LiteEth and the engine for maps, behind the RGMII pins."""

from typing import Any

import cocotb
import numpy as np
from cocotb.clock import Clock
from cocotb.task import bridge
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.core.devices.link import DatagramDevice
from tmesh_sim.benches.ethernet_host import Host
from tmesh_sim.benches.ethernet_top import CONFIG


def sight_each_other(robots: int) -> list[tmesh.Sightings]:
    """Return the noisy sightings of `robots` at random poses, each of which sees all others."""
    rng = np.random.default_rng(0)
    places, turns = rng.uniform(-10, 10, (robots, 3)), Rotation.random(robots, rng)
    evidence = []
    for me in range(robots):
        seen = turns[me].inv().apply(places - places[me]) + rng.normal(0, 0.01, (robots, 3))
        evidence.append(tmesh.Sightings({n: seen[n] for n in range(robots) if n != me}))
    return evidence


@cocotb.test(timeout_time=20, timeout_unit="ms")
async def a_map_amid_other_traffic_has_the_bits_of_the_model(dut: Any) -> None:
    host, evidence = Host(dut), sight_each_other(5)
    Clock(dut.engine_clock, 2 * round(0.5e12 / CONFIG.clock_hz), "ps").start()
    await host.plug_in()
    host.crowd = 4

    def fuse_on_the_board() -> tmesh.Fused:
        draw = host.rng.randrange
        with DatagramDevice(
            "pins", lambda: host, CONFIG, 2e-3, 5e-4, lambda: host.now, draw
        ) as dev:
            return tmesh.fuse(evidence, device=dev)

    fused, expected = await bridge(fuse_on_the_board)(), tmesh.fuse(evidence, device="model")
    dut._log.info(f"{fused.operations}; {len(host.overheard)} answers to other stations")
    assert len(fused.value.poses) == len(evidence)
    assert fused.verdict == expected.verdict
    assert fused.operations == expected.operations
    assert not any(fused.host_operations.values())
    assert host.overheard
