"""Where and when a node computes the collapses of its slots and streams."""

import asyncio
import logging
from functools import partial
from unittest import mock

import pytest

import tmesh
from tests.sw.fusion.vectors import EVIDENCE
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections import Collapse
from tmesh.fusion import encode_evidence
from tmesh.fusion.frames import ENGINE
from tmesh.node.collapser import CollapseQueue
from tmesh.node.home import Home
from tmesh.node.warm_up import open_model
from tmesh.support.errors import LinkError

from .swarms import make_swarm, now, running, simulated
from .test_hostile_members import offer_junk

WIND = tmesh.Direction([0, 3, 4])


def make_job(token, evidence=WIND):
    return Collapse(token, {0: encode_evidence(evidence, 0)}, 4, 1)


def slow_down(monkeypatch, find_seconds):
    """Let each call in a thread take `find_seconds(function)`, and return the list of the calls."""
    loop, calls = asyncio.get_running_loop(), []

    def run_later(executor, function, *arguments):
        calls.append(function)
        future = loop.create_future()
        loop.call_later(find_seconds(function), lambda: future.set_result(function(*arguments)))
        return future

    monkeypatch.setattr(loop, "run_in_executor", run_later)
    return calls


def give_device(node, monkeypatch, seconds):
    """Let a node use a device that takes `seconds[0]` for a job. The model takes 1 ms."""
    accelerator = node._host.runtime.accelerator
    monkeypatch.setattr(accelerator, "is_wanted", True)
    monkeypatch.setattr(accelerator, "device", open_model())
    return slow_down(monkeypatch, lambda f: seconds[0] if f == accelerator.run else 0.001)


@simulated
async def test_a_point_needs_no_thread_and_a_direction_does(tmp_path, monkeypatch):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        calls, stream = slow_down(monkeypatch, lambda _: 0.01), node.stream("where", 10)
        for evidence, threads in [(tmesh.Point([1]), 0), (WIND, 2)]:
            stream.update(evidence)
            assert await (await anext(stream)).certificate()
            await node.decide("where", evidence, "next")
            assert len(calls) == threads


@simulated
async def test_members_get_equal_time_of_the_device_and_ended_slots_get_none(tmp_path, monkeypatch):
    folders = make_swarm(tmp_path, witnesses=2)
    async with running(folders[:1]) as (node,):
        slots = {name: [Slot(name, number) for number in range(1, 5)] for name in ("slow", "quick")}
        for member, own in enumerate(slots.values(), 1):
            for slot in own:
                offer_junk(node, Home(folders[member]).signer, slot)
        names = {slot.id: name for name, own in slots.items() for slot in own}
        slow_down(monkeypatch, lambda call: 0.5 if names[call.args[0].token] == "slow" else 0.2)
        order = []
        lane = CollapseQueue(
            lambda token, _: order.append(names[token]), node._host.voter._list_payers, 30
        )
        for token in (Slot("ended").id, *names):
            node._host.voter.collapser.submit(lane, token, make_job(token))
        await asyncio.sleep(5)
    assert order == ["slow", "quick", "quick", "quick", "slow", "quick", "slow", "slow"]


@simulated
async def test_a_queue_of_slots_delays_no_tick(tmp_path, monkeypatch):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        slow_down(monkeypatch, lambda _: 0.04)
        calls = asyncio.gather(*(node.decide("wind", WIND, number) for number in range(20)))
        stream = node.stream("wind", 10)
        stream.update(WIND)
        tick = await anext(stream)
        assert await tick.certificate()
        assert (now() - tick.estimate.opened, calls.done()) == (pytest.approx(0.04), False)
        await calls


@pytest.mark.slow
@simulated
async def test_ticks_go_on_beside_a_hung_device_and_return_to_it(tmp_path, monkeypatch, caplog):
    caplog.set_level(logging.WARNING)
    async with running(make_swarm(tmp_path, 1)) as (node,):
        with monkeypatch.context() as patch:
            calls = give_device(node, patch, seconds := [60])
            stream, start, times = node.stream("wind", 10, max_age=600), now(), []
            stream.update(WIND)
            async for tick in stream:
                if certificate := await tick.certificate():
                    assert certificate.verdict == tmesh.fuse([WIND]).verdict
                    times.append(now() - start)
                if now() > start + 5:
                    break
            assert (await node.decide("wind", WIND)).value == pytest.approx([0, 0.6, 0.8], abs=1e-3)
            assert (times[0] < 1.3, len(times) >= 36, now() < start + 5.2) == (True, True, True)
            assert calls.count(node._host.runtime.accelerator.run) == 1
            assert node.status()["fallbacks"]["outage"] > 36
            seconds[0] = 0.001
            await asyncio.sleep(57)
            assert node.status()["device_jobs"] >= 15
            stream.close()
            await asyncio.sleep(0.1)
    assert caplog.messages == ["model is late with a job: `model` fuses in its place"]


@simulated
async def test_a_slot_waits_half_a_minute_for_a_hung_device(tmp_path, monkeypatch):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        with monkeypatch.context() as patch:
            give_device(node, patch, [1000])
            start, certificate = now(), await node.decide("wind", WIND)
    assert certificate.verdict == tmesh.fuse([WIND]).verdict
    assert 30 <= now() - start < 31


@simulated
async def test_a_stream_that_is_started_again_and_again_queues_one_job(tmp_path, monkeypatch):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        calls = slow_down(monkeypatch, lambda _: 20)
        for _ in range(10):
            with node.stream("wind", 10) as stream:
                stream.update(WIND)
                await asyncio.sleep(1.5)
        await asyncio.sleep(100)
    assert len(calls) == 2


@simulated
async def test_a_failed_collapse_stops_the_node(tmp_path, monkeypatch):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        failed = asyncio.get_running_loop().create_future()
        failed.set_exception(MemoryError())
        monkeypatch.setattr(
            node._host.runtime.loop, "run_in_executor", mock.Mock(return_value=failed)
        )
        with pytest.raises(LinkError):
            await node.decide("wind", WIND)
        with pytest.raises(MemoryError):
            await node.wait()


@simulated
async def test_a_tensor_engine_takes_a_job_whichever_kind_wins(tmp_path, monkeypatch):
    """In the second job, most reports are of rival transactions, and so the attitudes win."""
    rivals = [tmesh.Transaction(name, 0.7) for name in "abc"]
    async with running(make_swarm(tmp_path, 1)) as (node,):
        with monkeypatch.context() as patch:
            patch.setattr(node._host.runtime.accelerator, "is_wanted", True)
            patch.setattr(
                node._host.runtime.accelerator, "device", tmesh.open_core("model", ENGINE)
            )
            for jobs, evidence in enumerate([rivals[:1] * 5, rivals + EVIDENCE["attitude"][:2]], 1):
                reports = {i: encode_evidence(own, i) for i, own in enumerate(evidence)}
                fused = node._host.runtime.accelerator.run(
                    partial(tmesh.fusion.collapse, reports, 5, 1)
                )
                assert fused.verdict == tmesh.fuse(evidence).verdict
                assert node.status()["device_jobs"] == jobs
                assert node.status()["fallbacks"]["unsupported"] == 0
