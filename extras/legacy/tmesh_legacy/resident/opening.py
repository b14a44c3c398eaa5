"""Chooses the store of resident states that fits a device."""

from tmesh.core.devices.engine import EngineDevice
from tmesh.core.devices.model import GoldenDevice
from tmesh.core.devices.reference import ReferenceDevice
from tmesh.core.devices.resident import ResidentStates
from tmesh.support.errors import NotSupported
from tmesh_legacy.resident.engine_store import EngineStore
from tmesh_legacy.resident.model_store import ModelStore
from tmesh_legacy.resident.reference_store import ReferenceStore
from tmesh_legacy.resident.store import StateStore


def open_store(device: ResidentStates) -> StateStore:
    """Return an empty store for `device`."""
    if isinstance(device, EngineDevice):
        return EngineStore(device)
    if isinstance(device, GoldenDevice):
        return ModelStore(device)
    if isinstance(device, ReferenceDevice):
        return ReferenceStore(device)
    raise NotSupported(f"a {type(device).__name__} has no resident states")
