"""The table through which an engine reaches `tmesh_hw.legacy`. A name loads at its first use."""

# mypy: implicit-reexport
# ruff: noqa: F401

from typing import TYPE_CHECKING

from tmesh.support.lazy import load_on_demand

if TYPE_CHECKING:
    from tmesh_hw.legacy.matrix.kronecker import Kronecker
    from tmesh_hw.legacy.matrix.operator_mac import OperatorMac
    from tmesh_hw.legacy.matrix.partial_trace import PartialTrace
    from tmesh_hw.legacy.microcode import MicrocodedEngine
    from tmesh_hw.legacy.resident import distance
    from tmesh_hw.legacy.resident.engine_wiring import StateWiring
    from tmesh_hw.legacy.ring.lane import RingLane, build_lanes
    from tmesh_hw.legacy.ring.schedule import Schedule
    from tmesh_hw.legacy.rounds import Auditor
    from tmesh_hw.legacy.rounds.engine_wiring import RoundWiring
    from tmesh_hw.legacy.sweeps import SweepUnit
    from tmesh_hw.legacy.sweeps.engine_wiring import SweepWiring
else:
    _SOURCES = {
        "tmesh_hw.legacy.matrix.kronecker": "Kronecker",
        "tmesh_hw.legacy.matrix.operator_mac": "OperatorMac",
        "tmesh_hw.legacy.matrix.partial_trace": "PartialTrace",
        "tmesh_hw.legacy.microcode": "MicrocodedEngine",
        "tmesh_hw.legacy.resident": "distance",
        "tmesh_hw.legacy.resident.engine_wiring": "StateWiring",
        "tmesh_hw.legacy.ring.lane": "RingLane build_lanes",
        "tmesh_hw.legacy.ring.schedule": "Schedule",
        "tmesh_hw.legacy.rounds": "Auditor",
        "tmesh_hw.legacy.rounds.engine_wiring": "RoundWiring",
        "tmesh_hw.legacy.sweeps": "SweepUnit",
        "tmesh_hw.legacy.sweeps.engine_wiring": "SweepWiring",
    }
    __getattr__ = load_on_demand(__name__, _SOURCES)
