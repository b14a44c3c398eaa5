"""The vectorised model against the model of packets, which executes one command after another."""

from typing import Any

import numpy as np
import numpy.typing as npt
import pytest

import tmesh
from tmesh.core.config import CoreConfig
from tmesh.core.devices import DeviceInfo
from tmesh.core.devices.client import EngineClient, Words
from tmesh.core.devices.engine import EngineDevice
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.devices.interface import device_info
from tmesh.core.tensor.golden.reference import SYMMETRIC, partial_swap


class PacketDevice(EngineDevice):
    """The client of a core, with `EngineModel` in the place of the core."""

    name = "packets"

    def __init__(self, config: CoreConfig) -> None:
        super().__init__(config)
        self._model = EngineModel(self.config)
        self._client = EngineClient(self.config, 1, self._exchange)

    @property
    def info(self) -> DeviceInfo:
        return device_info(self.name, self.config, None, "")

    def _exchange(self, words: Words, last: npt.NDArray[np.bool_], answers: int) -> Words:
        packets = np.split(words, np.nonzero(last)[0][:-1] + 1)
        replies = np.concatenate([self._model.execute(packet) for packet in packets])
        assert len(replies) == answers
        return replies


def calls(device: tmesh.Device, agents: int) -> list[Any]:
    """The results of calls that use every command, and the states after each."""
    rng, found = np.random.default_rng(5), list[Any]()
    r = rng.normal(size=(agents, 3))
    device.load(r / np.linalg.norm(r, axis=1, keepdims=True))
    pairs = rng.permuted(np.tile(np.arange(agents), (30, 1)), axis=1)[:, :2]
    for write in ("first", "both"):
        device.gossip(pairs, partial_swap(0.7), write)  # type: ignore[arg-type]
        found.append(device.read())
        device.gossip(pairs[:9], np.diag([1, 0.5, 0.5, 1]), write)  # type: ignore[arg-type]
        found.append(device.read())
    found.append(device.swap_test(pairs))
    neighbours = rng.integers(-1, agents, (len(pairs), 5))
    for kappa in (1, 4):
        found += [*device.update(pairs[:, 0], neighbours, kappa, dephase=kappa > 1), device.read()]
    seen = device.observe(np.arange(agents))
    found += [seen.eigenvalues, seen.entropy, seen.purity, seen.diagonal]
    own, heard = rng.integers(-99, 99, 9) / 128, rng.integers(-99, 99, (9, 4)) / 128
    new = device.advance(own, heard, 4)
    found += [new, device.audit(own, heard, new, 4), device.audit(own, heard, new[::-1], 4)]
    if device.config.lanes:
        a, b = tmesh.density(r[:2] / 9)
        found += [device.kron(a, b), *device.evolve(SYMMETRIC, a, b), *device.eigh(a)]
    return found


@pytest.mark.parametrize("lanes", [1, 3])
def test_vectors_and_packets_give_the_same_bits(lanes: int) -> None:
    link = 64 if lanes == 1 else 128
    config = CoreConfig(
        lanes=lanes % 3, gossip_lanes=lanes, agents=12, link=link, cordics=lanes % 3
    )
    with tmesh.open_device("model", config) as model:
        packets = PacketDevice(config)
        expected, found = calls(model, 12), calls(packets, 12)
        for n, (one, other) in enumerate(zip(expected, found, strict=True)):
            np.testing.assert_array_equal(one, other, err_msg=f"result {n}")
        assert packets.saturations == model.saturations
