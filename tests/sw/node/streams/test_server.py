"""The command `track`, between a real node and a scripted caller."""

import asyncio
import json
from unittest import mock

import pytest

import tmesh
from tests.sw.node.swarms import make_swarm, now, running, simulated
from tmesh.consensus.genesis import SectionRules
from tmesh.fusion import encode_evidence
from tmesh.fusion.plain import parse_evidence
from tmesh.node.home import Home
from tmesh.node.streams.server import serve_stream
from tmesh.support.errors import InvalidInput, LinkError


class Caller:
    """Both ends of a connection that is served with a stream. `lines` has the node's replies."""

    def __init__(self, stream, **first):
        self.reader, self.lines, self.has_left = asyncio.StreamReader(), [], False
        self.task = asyncio.create_task(serve_stream(stream, first, json.loads, self.reader, self))

    def send(self, **fields):
        self.reader.feed_data(json.dumps(fields).encode() + b"\n")

    def write(self, data):
        assert data.count(b"\n") == data.endswith(b"\n") == 1
        self.lines.append(json.loads(data))

    def is_closing(self):
        return self.has_left

    async def drain(self):
        pass


@simulated
async def test_the_command_and_each_line_bring_evidence_with_its_time(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as [node]:
        with node.stream("pad", 10) as stream:
            caller = Caller(stream, evidence="east", time=3)
            await asyncio.sleep(0.15)
            caller.send(evidence=[1, 2], kind="point", time=4)
            caller.reader.feed_eof()  # the caller still listens
            await asyncio.sleep(0.1)
        await caller.task
    assert caller.lines.pop(0) == {}
    assert [(line["final"], line["value"], line["time"]) for line in caller.lines] == [
        *((final, "east", 3) for final in (False, True)),
        *((final, [1, 2], 4) for final in (False, True)),
    ]
    assert {line["generation"] for line in caller.lines} == {0}


@simulated
async def test_lines_append_to_the_trail_of_the_command():
    stream = mock.MagicMock(**{"__aiter__.side_effect": lambda: await_no_tick()})

    async def await_no_tick():
        await asyncio.sleep(1)
        return
        yield

    rows = [[second, second, 0, 0, 0] for second in range(4)]
    caller = Caller(stream, kind="trail", evidence={"odometry": rows[:2]})
    caller.send(kind="trail", evidence={"append": True, "odometry": rows[2:]})
    await caller.task
    whole = parse_evidence({"kind": "trail", "evidence": {"odometry": rows}})
    assert encode_evidence(stream.update.call_args.args[0], 0) == encode_evidence(whole, 0)


@simulated
async def test_a_dropped_tick_gets_a_final_line_unless_the_caller_has_left(tmp_path):
    async with running(make_swarm(tmp_path)[:1]) as [node]:
        with node.stream("pad", 10) as stream:
            caller = Caller(stream)
            await asyncio.sleep(2)
            caller.has_left, count = True, len(caller.lines)
            await asyncio.sleep(1)
        await caller.task
    drops = [line for line in caller.lines[1:] if line["final"]]
    assert {(line["generation"], line["number"], line["certificate"]) for line in drops} == {
        (0, 1, None)
    }
    assert len(caller.lines) == count


@pytest.mark.parametrize(
    ("fault", "raised"),
    [
        (ValueError("too long"), InvalidInput),
        (LinkError("too long"), LinkError),
        (ConnectionResetError(), None),
    ],
    ids=repr,
)
@simulated
async def test_a_fault_in_the_caller_s_lines_ends_the_command(tmp_path, fault, raised):
    async with running(make_swarm(tmp_path, 1)) as [node]:
        caller = Caller(stream := node.stream("pad", 10))
        caller.reader.set_exception(fault)
        await asyncio.wait([caller.task], timeout=1)
        assert stream.is_closed
    error = caller.task.exception()
    text = "control: a line has at most 1 MiB" if raised is InvalidInput else "too long"
    assert error is None if raised is None else (type(error), str(error)) == (raised, text)


@simulated
async def test_a_change_of_members_ends_the_command_at_once_and_leaves_no_task(tmp_path):
    [folder] = make_swarm(tmp_path, 1)
    swarm, tasks = Home(folder).swarm, asyncio.all_tasks()
    async with tmesh.Node(folder) as node:
        caller = Caller(node.stream("pad", 10))
        await node.amend(swarm.successor(swarm.members, rules=SectionRules(window=1)))
        changed = now()
        with pytest.raises(LinkError):
            await caller.task
    await asyncio.sleep(0.01)
    assert (now() < changed + 2, asyncio.all_tasks()) == (True, tasks)
