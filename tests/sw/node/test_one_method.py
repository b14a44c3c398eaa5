"""A node computes the one method, whatever its swarm file states and whatever its board has."""

import itertools

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.modelled_board import ModelledBoard
from tmesh.node.home import SETTINGS, SWARM

from .swarms import Air, decide_all, make_swarm, running, simulated
from .test_accelerator import decide_map, list_warnings, run_swarm, wait_for_jobs

TRUTH = Rotation.random(4, random_state=3)
POSE = tmesh.Attitude(Rotation.from_quat([90, 27, -40, 70]))


@pytest.fixture(autouse=True)
def _link_all(monkeypatch):
    monkeypatch.setattr(Air, "links", None)


async def decide_frames(nodes):
    """Decide frames with one false link, and check them."""
    links = [{} for _ in nodes]
    for i, j in itertools.permutations(range(len(nodes)), 2):
        links[i][j] = TRUTH[i] * TRUTH[j].inv()
    links[1][3] = links[3][1] = Rotation.identity()
    evidence = [*map(tmesh.Frames, links)]
    certificates = await decide_all(nodes, "frames", evidence)
    assert {each.verdict for each in certificates} == {tmesh.fuse(evidence).verdict}
    agreed = Rotation.concatenate([certificates[0].value[agent] for agent in range(len(nodes))])
    assert np.degrees((TRUTH.inv() * agreed * TRUTH[0]).magnitude()).max() < 0.5


@pytest.mark.slow
def test_a_tensor_engine_fuses_frames_without_a_warning(tmp_path, caplog):
    async def work(*nodes):
        await decide_frames(nodes)
        status = await wait_for_jobs(nodes[0], 1)
        assert status["device"] == "udp"
        assert status["device_jobs"] > 0
        assert not any(status["fallbacks"].values())

    with ModelledBoard("ecpix5-tensor") as board:
        run_swarm(make_swarm(tmp_path), board.device, work)
    assert list_warnings(caplog) == []


@pytest.mark.slow
def test_a_board_for_maps_gives_the_same_frames(tmp_path, caplog):
    async def work(*nodes):
        await decide_map(nodes)
        assert (await wait_for_jobs(nodes[0], 1))["device_jobs"] == 1
        await decide_frames(nodes)

    with ModelledBoard("ecpix5-map") as board:
        run_swarm(make_swarm(tmp_path), board.device, work)


@pytest.mark.parametrize(
    "rules", [{"arithmetic": 1}, {"arithmetic": 4}, {"arithmetic": 2, "f": 12}], ids=str
)
@simulated
async def test_a_swarm_file_of_a_retired_method_keeps_its_bytes_and_gets_the_present_one(
    tmp_path, rules
):
    folders = make_swarm(tmp_path, **rules)
    before = (folders[0] / SWARM).read_bytes()
    async with running(folders) as nodes:
        await decide_frames(nodes)
    assert (folders[0] / SWARM).read_bytes() == before


@simulated
async def test_a_node_refuses_a_method_of_a_later_release(tmp_path):
    with pytest.raises(tmesh.NotSupported, match="lacks arithmetic 6"):
        await tmesh.Node(*make_swarm(tmp_path, 1, arithmetic=6)).__aenter__()


@pytest.mark.long
@simulated
async def test_a_verilated_board_serves_a_node(tmp_path, caplog):
    from tmesh_sim.board import SimulatedBoard

    (folder,) = make_swarm(tmp_path, 1)
    with SimulatedBoard("ulx3s-25f-tensor") as board:
        name = f"serial:{board.path}"
        text = (folder / SETTINGS).read_text().replace('device = "model"', f'device = "{name}"')
        (folder / SETTINGS).write_text(text)
        async with running([folder]) as (node,):
            certificate = await node.decide("pose", POSE)
    assert certificate.verdict == tmesh.fuse([POSE]).verdict
    assert "`model` fuses" not in caplog.text
