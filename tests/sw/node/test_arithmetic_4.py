"""Nodes and campaigns decide frames in version 4 of the arithmetic, with or without a board."""

import itertools

import numpy as np
import pandas as pd
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.modelled_board import ModelledBoard
from tmesh.cli import main

from .swarms import Air, decide_all, make_swarm
from .test_accelerator import decide_map, list_warnings, run_swarm, wait_for_jobs

TRUTH = Rotation.random(4, random_state=3)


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
    assert {each.verdict for each in certificates} == {tmesh.fuse(evidence, arithmetic=4).verdict}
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
        run_swarm(make_swarm(tmp_path, arithmetic=4), board.device, work)
    assert list_warnings(caplog) == []


@pytest.mark.slow
def test_a_board_for_maps_fuses_maps_and_leaves_frames_to_the_model(tmp_path, caplog):
    async def work(*nodes):
        await decide_map(nodes)
        assert (await wait_for_jobs(nodes[0], 1))["device_jobs"] == 1
        await decide_frames(nodes)
        assert (await wait_for_jobs(nodes[0], 2))["device_jobs"] == 1

    with ModelledBoard("ecpix5-map") as board:
        run_swarm(make_swarm(tmp_path, arithmetic=4), board.device, work)
    assert list_warnings(caplog) == [
        f"{board.device} has arithmetic 3, the genesis 4: `model` fuses in its place"
    ]


@pytest.mark.slow
def test_a_campaign_varies_the_arithmetic(tmp_path):
    (tmp_path / "frames.toml").write_text(
        'agents = 5\ntopology.kind = "complete"\nquestion.kind = "frames"\nseconds = 1'
    )
    study = tmp_path / "study.toml"
    study.write_text('seeds = 1\nscenario = "frames.toml"\n[vary]\n"rules.arithmetic" = [1, 4]')
    assert main(["campaign", str(study), "--workers", "1", "--output", f"{tmp_path}/o.csv"]) == 0
    runs = pd.read_csv(tmp_path / "o.csv")
    assert runs["rules.arithmetic"].tolist() == [1, 4]
    assert (runs["error"] < 3).all()
