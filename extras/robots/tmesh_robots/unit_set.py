"""The units for poses, as the engine, its model and the host find them."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices import TensorEngine, attach_core
from tmesh.core.devices.client import PacketClient
from tmesh.core.devices.self_test import Check, list_checks
from tmesh.core.devices.unit_sets import UnitSet
from tmesh_robots.geometry.matrix_driver import MatrixDriver
from tmesh_robots.self_test import list_pose_checks
from tmesh_robots.unit_model import PoseModel
from tmesh_robots.units import PoseUnits, find_units

if TYPE_CHECKING:
    from tmesh_hw.engine.interface import UnitWiring


class PoseUnitSet(UnitSet):
    """MATRIX, SPECTRA, the geometry unit and RELAX."""

    sources = tuple(
        f"tmesh_robots/{path}"
        for path in ("hw", "unit_set.py", "geometry/golden", "relax/commands.py", "relax/golden")
    )

    def serves(self, config: CoreConfig) -> bool:
        return not config.tensor_interval

    def wire_units(self, config: CoreConfig, fast_clock: Any) -> "list[UnitWiring]":
        from tmesh_robots.hw.poses.wirings import list_pose_units

        return list_pose_units(config, fast_clock)

    def find_interval(self, config: CoreConfig) -> float:
        from tmesh_robots.hw.geometry.folded_datapath import FoldedDatapath
        from tmesh_robots.hw.geometry.link_datapath import LinkDatapath

        if config.relax_lanes and not config.links:
            return 1 / config.relax_lanes
        return (FoldedDatapath if config.folded else LinkDatapath).interval

    def open_model(self, config: CoreConfig) -> PoseModel:
        return PoseModel(config)

    def open_driver(self, client: PacketClient) -> MatrixDriver:
        return MatrixDriver(client)

    def find_calls(self, core: TensorEngine) -> PoseUnits:
        return find_units(core)

    def list_checks(self, config: CoreConfig) -> list[Check]:
        return list_pose_checks(config)

    def draw_swarm(self, config: CoreConfig) -> Sequence[Any]:
        from tmesh_robots.sim.small_swarms import record_trails, sight_each_other

        return record_trails(3, instants=6) if config.relax_lanes else sight_each_other(5)

    def compile_kernels(self) -> None:
        from tmesh.core.devices.precompile import ModelledConnection

        for name in "ecpix5-map", "ecpix5-trail":
            board = attach_core(ModelledConnection(name))
            for check in list_checks(board.config):
                check.run(board)
            find_units(board).align_points(np.eye(3), np.eye(3))


POSE_UNITS = PoseUnitSet()
