"""The largest value of 160 robots and 1,024 landmarks passes each limit of a node."""

import asyncio
import dataclasses
import functools

import numpy as np
import pytest

from extras.robots.tests.poses.trails.messages.test_formats import TILT, TRIANGLE, to_value
from tests.sw.node.swarms import make_swarm, running, simulated
from tests.sw.node.test_control import serving
from tests.sw.node.test_streams import await_certificate
from tmesh.cli import main
from tmesh.consensus.streams import StreamName, TickCertificate
from tmesh.consensus.streams.message import MAX_CHECKPOINT_BYTES, CheckpointMessage
from tmesh.fusion import Fused
from tmesh.node import collapser
from tmesh.node.home import SWARM
from tmesh.node.network.envelope import Envelope, Subject
from tmesh.node.network.parts import BULK_BYTES, LARGEST
from tmesh.node.streams.recording import read_certificates
from tmesh_robots.poses.trails.messages.checkpoint import EDGE, FLOOR, FRAME, NODE, Checkpoint
from tmesh_robots.poses.trails.messages.encoded_map import Chart, Fix, ProtectionLevel
from tmesh_robots.poses.trails.messages.report import MAX_TARGETS
from tmesh_robots.poses.trails.recipe import RECIPE

ROBOTS, LANDMARKS = 160, 1024


@functools.cache
def build_largest_chart():
    """All labels are longest, and each robot has had other targets at each checkpoint."""
    keys = [*range(ROBOTS), *(f"{number:064}" for number in range(LANDMARKS))]
    fix = Fix(1, (1, 2, 3), TILT, TRIANGLE, 29_000, bytes(4 * 31), ProtectionLevel(1, 1, 1))
    nodes = np.zeros(len(keys) + 2, NODE)
    nodes["bank"] = np.random.default_rng(0).normal(size=nodes["bank"].shape)
    edges = np.zeros(ROBOTS * (MAX_TARGETS * RECIPE.max_edge_age + 2), EDGE)
    checkpoint = Checkpoint(9, 1000, False, False, True, [*keys, FLOOR, FRAME], nodes, edges)
    places, fixes = dict.fromkeys(keys, ((1, 2, 3), ROBOTS - 1)), dict.fromkeys(range(ROBOTS), fix)
    return Chart(places, fixes, checkpoint=checkpoint.encode())


@pytest.fixture
def starts(monkeypatch):
    """Let each first tick give the largest value. List the checkpoints that ticks start from."""
    first, later = to_value(build_largest_chart()), to_value(Chart(tracked=True))
    checkpoints = []

    def fuse(job, device):
        checkpoints.append(job.checkpoint)
        return Fused(later if job.checkpoint else first, 0, {})

    monkeypatch.setattr(collapser, "_fuse", fuse)
    return checkpoints


def test_the_certificate_of_all_robots_fits_a_fetch_and_that_of_a_slot_a_message():
    chart, stream = build_largest_chart(), StreamName.of("w" * 1024, 2)
    tick, slot = (
        TickCertificate(stream, 0, 1, 0, to_value(each), (1 << ROBOTS) - 1, bytes(64 * ROBOTS))
        for each in (chart, dataclasses.replace(chart, checkpoint=b""))
    )
    assert len(CheckpointMessage(stream.id, 1, tick.encoded).encode()) <= MAX_CHECKPOINT_BYTES
    assert len(Envelope(Subject.STREAM, 0, bytes(MAX_CHECKPOINT_BYTES)).encode()) <= BULK_BYTES
    assert len(slot.encoded) < LARGEST // 4


@simulated
async def test_a_late_node_fetches_the_largest_checkpoint(tmp_path, starts):
    folders = make_swarm(tmp_path)
    async with running(folders[:3]) as nodes:
        streams = [node.stream("where", 1) for node in nodes]
        first = await await_certificate(streams[0])
        starts.clear()
        async with running(folders[3:]) as [late]:
            certificate = await asyncio.wait_for(await_certificate(late.stream("where", 1)), 10)
    assert certificate.verdict.answer.tracked
    assert starts[-4:] == 4 * [first.verdict.checkpoint]
    assert len(first.verdict.checkpoint) > 2_000_000


@pytest.mark.slow
def test_the_socket_a_recording_and_verify_take_the_largest_value(tmp_path, starts, capsys):
    [folder], path = make_swarm(tmp_path, 1), tmp_path / "ticks"
    with serving([folder]) as [client], client.stream("where", 0.5, record=path) as stream:
        certificate = next(stream).certificate()
    assert certificate.verdict == to_value(build_largest_chart())
    assert len(certificate.value.protection) == ROBOTS
    with path.open("rb") as file:
        assert next(read_certificates(file)) == certificate
    assert main(["verify", str(path), "--swarm", str(folder / SWARM)]) == 0
    assert "acquired" in capsys.readouterr().out


@simulated
async def test_only_a_stream_may_send_a_bulk_message(tmp_path, monkeypatch):
    async with running(make_swarm(tmp_path, 2)) as (node, _):
        heard = []
        monkeypatch.setattr(node._host.voter, "receive", lambda *call: heard.append(call[1]))
        for subject in (Subject.GOSSIP, Subject.STREAM):
            node._host.read(1, Envelope(subject, 0, bytes(LARGEST)).encode())
        assert (heard, node._host.runtime.refused) == ([Subject.STREAM], 1)
