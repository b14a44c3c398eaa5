"""A swarm's certificates are the same on every device, and depend on every block of the core."""

import dataclasses
from collections.abc import Callable
from types import ModuleType
from typing import Any

import numpy as np
import pytest

import tmesh
from tmesh.core.devices.model import GoldenDevice, ModelDevice
from tmesh.core.tensor.golden import entropy, fixed, jacobi
from tmesh.simulation.swarm import Scenario, SectionResult
from tmesh_legacy.sweeps.client import SweepClient
from tmesh_legacy.sweeps.unit_model import SweepUnitModel
from tmesh_sim.board import SimulatedBoard
from tmesh_sim.ethernet_board import SimulatedEthernetBoard

SWARM = Scenario(
    agents=4,
    topology={"kind": "complete"},
    question={"kind": "frames", "then": {"kind": "direction", "then": {"kind": "attitude"}}},
    byzantine={"evidence": 1},
    seconds=1,
    rules={"arithmetic": 2},
)


class SweepUnitDevice(ModelDevice):
    """Sends the sweeps to the model of the sweep unit, and has no other way for them."""

    def __init__(self) -> None:
        super().__init__("ecpix5")
        self._unit = SweepUnitModel(self.config)
        self._client = SweepClient(self._send, self.config.f, self.config.agents, self.config.links)

    def run_sweeps(self, *arguments: Any) -> Any:
        return self._client.run_sweeps(*arguments)

    def _send(self, requests: Any) -> Any:
        return [(self._answer(*request[:3]), None) for request in requests]

    def _answer(self, command: Any, arguments: Any, body: Any) -> Any:
        replies = np.zeros(len(arguments), dtype=command.spec.reply)
        for n, argument in enumerate(arguments):
            integers = None if body is None else body[n : n + 1].view(np.int32)
            self._unit.execute(command, argument, integers, replies[n : n + 1])
        return replies


def list_certificates(result: SectionResult) -> list[bytes]:
    return [certificate.encoded for certificate in result.certificates]


@pytest.fixture(scope="module")
def expected() -> SectionResult:
    result = tmesh.run(SWARM, ModelDevice("ecpix5"))
    assert [answer.right for answer in result.answers] == [True] * 3
    for device in (GoldenDevice("ecpix5"), SweepUnitDevice()):
        assert list_certificates(tmesh.run(SWARM, device)) == list_certificates(result)
    return result


@pytest.mark.parametrize(("config", "arithmetic"), [("default", 1), ("ecpix5", 2)])
def test_verilator_gives_the_certificates_of_the_model(config: str, arithmetic: int) -> None:
    swarm = SWARM.varied(config=config, rules={"arithmetic": arithmetic})
    result, expected = (tmesh.run(swarm.varied(device=name)) for name in ("verilator", "model"))
    assert list_certificates(result) == list_certificates(expected)
    assert result.cycles > result.operations["mac"] > 0


@pytest.mark.long
def test_the_simulated_board_gives_the_certificates_of_the_model() -> None:
    swarm = SWARM.varied(config="board", rules={"arithmetic": 1})
    expected = tmesh.run(swarm.varied(device="model"))
    with SimulatedBoard() as board:
        result = tmesh.run(swarm.varied(device=f"serial:{board.path}"))
    assert list_certificates(result) == list_certificates(expected)


@pytest.mark.long
def test_the_ethernet_board_gives_the_certificates_of_the_model(expected: SectionResult) -> None:
    with SimulatedEthernetBoard() as board, tmesh.open_device(board.device) as device:
        assert list_certificates(tmesh.run(SWARM, device)) == list_certificates(expected)


@pytest.mark.long
def test_the_shipped_drones_get_the_same_certificates_on_both_devices() -> None:
    scenario = Scenario.shipped("frames").varied(config="ecpix5")
    core, model = (tmesh.run(scenario.varied(device=name)) for name in ("verilator", "model"))
    assert [answer.right for answer in core.answers] == [True, True]
    assert list_certificates(core) == list_certificates(model)


def damage_eigenvectors(spectrum: jacobi.Spectrum) -> jacobi.Spectrum:
    vectors = None if spectrum.vectors is None else spectrum.vectors | 1 << 10
    return dataclasses.replace(spectrum, vectors=vectors)


#: For each block, its model and a bit of its output that is stuck at 1. The bit weighs 2⁻⁶ at most.
FAULTS = {
    "kronecker": (fixed, "kron", lambda out: (out[0] | 1 << 6, out[1])),
    "mac": (fixed, "operator_mac", lambda out: (out[0] | 1 << 22, out[1])),
    "partial trace": (fixed, "partial_trace", lambda out: out | 1 << 22),
    "jacobi": (jacobi, "eigh", damage_eigenvectors),
    "entropy": (entropy, "entropy", lambda out: out | 1 << 10),
}


@pytest.mark.parametrize(("module", "name", "damage"), FAULTS.values(), ids=FAULTS)
def test_a_fault_in_any_block_changes_the_frames(
    module: ModuleType, name: str, damage: Callable[[Any], Any], expected: SectionResult
) -> None:
    block = getattr(module, name)

    class FaultyModel(GoldenDevice):
        def run_command(self, *operands: Any) -> fixed.Reply:
            # The fault is active only inside the device, as the host uses these functions too.
            with pytest.MonkeyPatch.context() as patch:
                patch.setattr(module, name, lambda *args, **keys: damage(block(*args, **keys)))
                return super().run_command(*operands)

    result = tmesh.run(SWARM, FaultyModel("ecpix5"))
    assert result.certificates[0].verdict != expected.certificates[0].verdict


@pytest.mark.parametrize("fault", ["kronecker", "mac", "partial trace"])
def test_a_fault_in_the_sweep_unit_alone_changes_the_frames(
    fault: str, expected: SectionResult, monkeypatch: pytest.MonkeyPatch
) -> None:
    module, name, damage = FAULTS[fault]
    block, evolve = getattr(module, name), fixed.evolve

    def evolve_with_fault(*operands: Any) -> fixed.Normalised:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(module, name, lambda *args, **keys: damage(block(*args, **keys)))
            return evolve(*operands)

    # With this device, only the unit's steps call `evolve`.
    monkeypatch.setattr(fixed, "evolve", evolve_with_fault)
    result = tmesh.run(SWARM, SweepUnitDevice())
    assert result.certificates[0].verdict != expected.certificates[0].verdict
