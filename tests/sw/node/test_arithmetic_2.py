"""A swarm on version 2 of the arithmetic: scenarios, a Verilated board, and a node."""

import dataclasses

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tmesh.core.config import CONFIGS, CoreConfig
from tmesh.core.devices.client import EngineClient
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.node.home import SETTINGS
from tmesh.simulation.swarm import Scenario
from tmesh.support.errors import EngineError
from tmesh_sim.board import SimulatedBoard

from .swarms import make_swarm, running, simulated

POSE = tmesh.Attitude(Rotation.from_quat([90, 27, -40, 70]))

SWARM = Scenario(
    agents=4,
    topology={"kind": "complete"},
    question={"kind": "frames", "then": {"kind": "direction", "then": {"kind": "attitude"}}},
    byzantine={"evidence": 1},
    rules={"arithmetic": 2},
    device="model",
    seconds=1,
)


def list_certificates(result):
    return [certificate.encoded for certificate in result.certificates]


@pytest.fixture(scope="module")
def expected():
    return tmesh.run(SWARM)


def test_the_rules_of_a_scenario_choose_the_version(expected):
    assert [answer.right for answer in expected.answers] == [True] * 3
    assert expected.genesis.sections.arithmetic == 2
    given = tmesh.run(SWARM, tmesh.open_device("model", CoreConfig(arithmetic=2)))
    assert list_certificates(given) == list_certificates(expected)


def test_fuse_has_the_version_of_its_configuration():
    version_2 = tmesh.open_device("model", CoreConfig(arithmetic=2))
    named, given, default = (
        tmesh.fuse([POSE], **options).value.as_quat().tolist()
        for options in ({"config": "ecpix5"}, {"device": version_2}, {})
    )
    assert named == given != default
    with pytest.raises(tmesh.InvalidInput, match="an open device has its own configuration"):
        tmesh.fuse([POSE], device=version_2, config="ecpix5")


def test_a_scenario_refuses_a_device_of_another_version_and_unknown_versions():
    with pytest.raises(tmesh.NotSupported, match="it has arithmetic 1, the scenario's rules 2"):
        tmesh.run(SWARM, tmesh.open_device("model"))
    with pytest.raises(tmesh.NotSupported, match="lacks arithmetic 99"):
        tmesh.run(SWARM.varied(rules={"arithmetic": 99}))


@pytest.mark.parametrize(("of_engine", "of_host"), [(1, 2), (2, 1)])
def test_identify_names_the_version(of_engine, of_host):
    engine = EngineModel(CONFIGS["board"].with_arithmetic(of_engine), 7)

    def exchange(words, last, answers):
        packets = np.split(words, np.flatnonzero(last)[:-1] + 1)
        return np.concatenate([engine.execute(packet) for packet in packets])

    client = EngineClient(CONFIGS["board"].with_arithmetic(of_host), 1, exchange)
    with pytest.raises(EngineError, match=f"has arithmetic = {of_engine}, not {of_host}"):
        client.identify()
    assert client.identify(any_arithmetic=True) == 7
    assert client.config.arithmetic == of_engine


@pytest.mark.parametrize(("of_board", "of_genesis"), [(1, 2), (2, 1), (2, 2)])
@simulated
async def test_a_node_fuses_in_the_arithmetic_of_its_genesis_whatever_its_board_has(
    tmp_path, monkeypatch, caplog, of_board, of_genesis
):
    (folder,) = make_swarm(tmp_path, 1, arithmetic=of_genesis)
    text = (folder / SETTINGS).read_text().replace('device = "model"', 'device = "serial:board"')
    (folder / SETTINGS).write_text(text)
    models = {n: tmesh.open_device("model", tmesh.CoreConfig(arithmetic=n)) for n in (1, 2)}
    monkeypatch.setattr("tmesh.node.accelerator.open_device", lambda *_, timeout: models[of_board])
    async with running([folder]) as (node,):
        result = await node.decide("pose", POSE)
    values = {n: tmesh.fuse([POSE], device=models[n]).value.as_quat().tolist() for n in models}
    assert result.value.as_quat().tolist() == values[of_genesis] != values[3 - of_genesis]
    warning = f"has arithmetic {of_board}, the genesis {of_genesis}: `model` fuses"
    assert (warning in caplog.text) == (of_board != of_genesis)


@pytest.mark.long
@simulated
async def test_a_verilated_board_of_version_2_serves_a_scenario_and_a_node(
    expected, tmp_path, caplog
):
    config = dataclasses.replace(CONFIGS["board"], iterative=False, arithmetic=2)
    (folder,) = make_swarm(tmp_path, 1, arithmetic=2)
    with SimulatedBoard(config) as board:
        name = f"serial:{board.path}"
        result = tmesh.run(SWARM.varied(device=name, config="board"))
        text = (folder / SETTINGS).read_text().replace('device = "model"', f'device = "{name}"')
        (folder / SETTINGS).write_text(f'config = "board"\n{text}')
        async with running([folder]) as (node,):
            certificate = await node.decide("pose", POSE)
    assert list_certificates(result) == list_certificates(expected)
    fused = tmesh.fuse([POSE], device=tmesh.open_device("model", config))
    assert certificate.value.as_quat().tolist() == fused.value.as_quat().tolist()
    assert "`model` fuses" not in caplog.text
