"""The float64 device, against which the fixed-point devices are measured."""

from tmesh.core.devices.interface import Device, DeviceInfo


class ReferenceDevice(Device):
    """A device that computes in float64 with NumPy, and rounds nothing to the core's format."""

    name = "reference"

    @property
    def info(self) -> DeviceInfo:
        return DeviceInfo(self.name, self.config, "float64", 0, self.config.capacity, None, "")
