"""The table through which an engine reaches `tmesh_legacy.hw`. A name loads at its first use."""

# mypy: implicit-reexport
# ruff: noqa: F401

from typing import TYPE_CHECKING

from tmesh.support.lazy import load_on_demand

if TYPE_CHECKING:
    from tmesh_legacy.hw.matrix.kronecker import Kronecker
    from tmesh_legacy.hw.matrix.operator_mac import OperatorMac
    from tmesh_legacy.hw.matrix.partial_trace import PartialTrace
    from tmesh_legacy.hw.microcode import MicrocodedEngine
    from tmesh_legacy.hw.resident import distance
    from tmesh_legacy.hw.resident.engine_wiring import StateWiring
    from tmesh_legacy.hw.ring.lane import RingLane, build_lanes
    from tmesh_legacy.hw.ring.schedule import Schedule
    from tmesh_legacy.hw.rounds import Auditor
    from tmesh_legacy.hw.rounds.engine_wiring import RoundWiring
    from tmesh_legacy.hw.sweeps import SweepUnit
    from tmesh_legacy.hw.sweeps.engine_wiring import SweepWiring
else:
    _SOURCES = {
        "tmesh_legacy.hw.matrix.kronecker": "Kronecker",
        "tmesh_legacy.hw.matrix.operator_mac": "OperatorMac",
        "tmesh_legacy.hw.matrix.partial_trace": "PartialTrace",
        "tmesh_legacy.hw.microcode": "MicrocodedEngine",
        "tmesh_legacy.hw.resident": "distance",
        "tmesh_legacy.hw.resident.engine_wiring": "StateWiring",
        "tmesh_legacy.hw.ring.lane": "RingLane build_lanes",
        "tmesh_legacy.hw.ring.schedule": "Schedule",
        "tmesh_legacy.hw.rounds": "Auditor",
        "tmesh_legacy.hw.rounds.engine_wiring": "RoundWiring",
        "tmesh_legacy.hw.sweeps": "SweepUnit",
        "tmesh_legacy.hw.sweeps.engine_wiring": "SweepWiring",
    }
    __getattr__ = load_on_demand(__name__, _SOURCES)
