"""Inner names of 0.7.0 whose code has changed its form, as short adapters over today's."""

from collections.abc import Iterable
from typing import Any

import numpy as np

from tmesh.core.compiler.helpers import copy_aligned
from tmesh.core.devices.commands import Drivers
from tmesh.core.devices.model import GoldenDevice
from tmesh.core.isa.requests import Send
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor import packing
from tmesh.core.tensor.channel import Packet, TensorChannel
from tmesh.fusion.density.recording import StageRecorder
from tmesh.fusion.density.stages import Stages
from tmesh_robots.relax.commands import HYPOTHESES

#: Sizes that no kernel reads any more.
FEW_QUBITS, FEW_QUADS, INTEGERS = 16, 512, 32

#: The sign of the radios' common offset in each hypothesis.
OFFSET_SIGNS = np.append(0, np.resize([1, 1, -1, -1], HYPOTHESES - 1))


def adapt_core(device: Any) -> Drivers:
    """Return the drivers of a subclass of `CoreDevice`, which had to implement `_execute`."""
    drivers = GoldenDevice(device.config)._open_drivers()
    vars(drivers.tensor)["execute"] = device._execute
    return drivers


def exchange_packets(send: Send, link: int, packets: Iterable[Packet]) -> IntArray:
    """Send `packets` in words of `link` bits, and return the quads (m, 4) of all their results."""
    return TensorChannel(send, link).exchange(packets)


def pack_states(states: IntArray) -> FloatArray:
    """Convert Hermitian `states` (..., 2, 2, 2) to a kernel's rows (..., 4)."""
    return copy_aligned(packing.compress(states).astype(np.float64))


def unpack_states(rows: FloatArray) -> IntArray:
    """Reverse `pack_states`."""
    states = packing.expand(rows.astype(np.int64).reshape(-1, 4), 2)
    return states.reshape(*rows.shape[:-1], 2, 2, 2)


def list_features(context: Any) -> list[str]:
    """List the features of the processor that Numba compiles for, such as ``+avx``."""
    return str(context.codegen().magic_tuple()[2]).split(",")


def record_stages(
    mesh: Any, triangles: Any, moments: Any, contest: Any, collapse: Any, testimony: Any, core: Any
) -> Stages:
    """Collect what the protocol's stages passed to each other."""
    recorder = StageRecorder(mesh, core)
    recorder.moments = moments
    return recorder.collect_stages(triangles, contest, collapse, testimony.tolerance)
