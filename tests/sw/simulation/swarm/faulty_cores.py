"""Builds a Verilated core in which one output of a block is damaged."""

from collections.abc import Callable
from operator import attrgetter
from typing import Any

import pytest
from amaranth import Module, Signal, Value

from tmesh.core.config import core_config
from tmesh.core.devices.verilator import VerilatorDevice
from tmesh_hw.digest import build_digest
from tmesh_hw.engine import component
from tmesh_hw.export import simulation_verilog


def open_faulty_core(
    config_name: str, block: Any, port: str, damage: Callable[[Value], Value]
) -> VerilatorDevice:
    """Open a core in which `damage` alters the `port` of each instance of the component `block`."""
    elaborate, config = block.elaborate, core_config(config_name)

    def elaborate_with_fault(self: Any, platform: Any) -> Module:
        path, _, name = port.rpartition(".")
        owner = attrgetter(path)(self) if path else self
        outer = getattr(owner, name)
        inner = Signal.like(outer)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(owner, name, inner)
            m = elaborate(self, platform)
        m.d.comb += outer.eq(damage(Value.cast(inner)))
        return m

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(block, "elaborate", elaborate_with_fault)
        verilog = simulation_verilog(component(config, build_digest(config)))
    return VerilatorDevice(config, verilog=verilog)
