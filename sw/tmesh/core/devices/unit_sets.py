"""The interface through which a package adds the units of an engine without a tensor unit."""

import abc
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

from tmesh.core.config import CoreConfig
from tmesh.support.errors import NotSupported
from tmesh.support.extensions import Registry

if TYPE_CHECKING:
    from tmesh.core.devices.client import PacketClient
    from tmesh.core.devices.engine import TensorEngine
    from tmesh.core.devices.golden_engine import Words
    from tmesh.core.devices.self_test import Check
    from tmesh.core.isa.commands import Command
    from tmesh.core.isa.packets import Status
    from tmesh.core.numeric import IntArray
    from tmesh.core.tensor.calls.unit import ComputeUnit
    from tmesh_hw.engine.interface import UnitWiring


class UnitModel(Protocol):
    """The integer model of a set of units, with their memories."""

    def execute(
        self, command: "Command", count: int, body: "Words"
    ) -> "tuple[Status, IntArray, bool]":
        """Run a command on `count` records. Return its status, words, and whether it saturated."""


class UnitSet(abc.ABC):
    """The gateware, the model, the driver and the checks of the units of some configurations.

    A method imports what it needs, so that a host without Amaranth can use a board.
    """

    #: The files and folders that the gateware reads, each as ``package/path``.
    sources: ClassVar[tuple[str, ...]]

    @abc.abstractmethod
    def serves(self, config: CoreConfig) -> bool:
        """Tell whether an engine of `config` has these units."""

    @abc.abstractmethod
    def wire_units(self, config: CoreConfig, fast_clock: Any) -> "list[UnitWiring]":
        """Return the gateware. `fast_clock` is that of `tmesh_hw.engine.Engine`."""

    @abc.abstractmethod
    def find_interval(self, config: CoreConfig) -> float:
        """Return the cycles of one step of gossip."""

    @abc.abstractmethod
    def open_model(self, config: CoreConfig) -> UnitModel:
        """Return the model that answers the commands whose bodies are records."""

    @abc.abstractmethod
    def open_driver(self, client: "PacketClient") -> "ComputeUnit":
        """Return the unit that sends the calls of `TensorEngine` to such a chip."""

    @abc.abstractmethod
    def find_calls(self, core: "TensorEngine") -> Any:
        """Return the object with the units' own calls on `core`. Their names begin with `run_`."""

    @abc.abstractmethod
    def list_checks(self, config: CoreConfig) -> "list[Check]":
        """List the checks of the units' commands, for nodes and `tmesh check board`."""

    @abc.abstractmethod
    def draw_swarm(self, config: CoreConfig) -> Sequence[Any]:
        """Return the evidence of a swarm so small that a simulation of the pins can fuse it."""

    @abc.abstractmethod
    def compile_kernels(self) -> None:
        """Run each kernel of the driver once, so that a read-only cache can hold them all."""


UNITS = Registry[UnitSet]("tmesh.units")


def find_unit_set(config: CoreConfig) -> UnitSet:
    """Return the units of a configuration without a tensor unit, or raise `NotSupported`."""
    for units in UNITS.values():
        if units.serves(config):
            return units
    raise NotSupported("no installed package has the units of this configuration")
