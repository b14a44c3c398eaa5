"""The devices that compute in software, and give the same bits as the core."""

import functools

from tmesh.core.devices.commands import Drivers
from tmesh.core.devices.interface import Device, DeviceInfo, device_info
from tmesh.core.geometry.host import GoldenGeometry, TunedGeometry
from tmesh.core.relax.commands import HYPOTHESES
from tmesh.core.relax.golden.relax import relax
from tmesh.core.relax.host import RelaxHost, run_tuned
from tmesh.core.tensor.host import GoldenTensor, TunedTensor
from tmesh.core.tensor.matrices import FixedMatrices, OnePassMatrices


class GoldenDevice(Device):
    """A device that runs the units' golden models, block by block."""

    name = "model"

    @property
    def info(self) -> DeviceInfo:
        return device_info(self.name, self.config, None, "")

    def _open_drivers(self) -> Drivers:
        return Drivers(GoldenTensor(self.config), GoldenGeometry(self.config.f), RelaxHost(relax))


class ModelDevice(GoldenDevice):
    """The device ``model``: it gives the golden models' bits, by the units' tuned kernels."""

    _fixed_matrices: type[FixedMatrices] = OnePassMatrices

    def _open_drivers(self) -> Drivers:
        return Drivers(TunedTensor(self.config), TunedGeometry(self.config.f), RelaxHost())


class ThreadedDevice(ModelDevice):
    """A `model` that spreads even a small RELAX over threads, to check their kernel."""

    def _open_drivers(self) -> Drivers:
        threaded = RelaxHost(functools.partial(run_tuned, threads=HYPOTHESES))
        return super()._open_drivers()._replace(relax=threaded)
