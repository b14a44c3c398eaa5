"""A `ClientStream` against a scripted node, whose replies the test hands over one by one."""

import json
import queue
import socket
import threading
import time

import pytest

import tmesh
from tests.waiting import PATIENCE
from tmesh.node.streams.client import ClientStream
from tmesh.node.streams.lines import describe_certificate, describe_drop, describe_estimate
from tmesh.node.streams.recording import Recorder
from tmesh.support.errors import InvalidInput, LinkError

from .examples import PAD, make_certificate, make_estimate

RESTART = "restart"


class ScriptedNode:
    """Stands for `Client._stream`. `near` and `far` are the ends of the latest connection."""

    def __init__(self):
        self.sockets, self.script, self.has_ended = [], queue.Queue(), threading.Event()

    def list_replies(self, use_connection):
        reply = RESTART
        try:
            while reply is not None:
                if isinstance(reply, Exception):
                    raise reply
                if reply == RESTART:
                    self.near, self.far = socket.socketpair()
                    self.sockets += [self.near, self.far]
                    for end in (self.near, self.far):
                        end.settimeout(PATIENCE)
                    use_connection(self.near)
                yield {} if reply == RESTART else reply
                while isinstance(reply := self.script.get(), threading.Event):
                    reply.set()
        finally:
            self.has_ended.set()

    def say(self, *replies):
        """Send replies, and wait until the stream has handled them."""
        for reply in (*replies, handled := threading.Event()):
            self.script.put(reply)
        assert handled.wait(PATIENCE)

    def end(self, error=None):
        self.script.put(error)
        assert self.has_ended.wait(PATIENCE)

    def read_line(self):
        with self.far.makefile("rb") as lines:
            return lines.readline()


@pytest.fixture
def node():
    yield (scripted := ScriptedNode())
    scripted.end()
    for end in scripted.sockets:
        end.close()


def announce(number, count=0):
    return describe_estimate(2, make_estimate(number, count))


def test_a_slow_reader_gets_the_newest_tick_and_each_tick_its_own_end(node, tmp_path):
    stream = ClientStream(PAD, node.list_replies, Recorder(tmp_path / "ticks"))
    node.say(announce(15), announce(16))
    dropped = next(stream)
    node.say(announce(17))
    certified = next(stream)
    node.say(announce(17, 1))
    repeat = next(stream)
    node.say(describe_certificate(make_certificate(17)))
    node.say(*(describe_drop(2, tick.estimate) for tick in (dropped, repeat)))
    assert (stream.name, dropped.generation, dropped.estimate) == (PAD, 2, make_estimate(16))
    ends = [tick.certificate() for tick in (dropped, certified, repeat)]
    assert ends == [None, make_certificate(17), None]
    assert (tmp_path / "ticks").read_text().split() == [make_certificate(17).encoded.hex()]


def test_evidence_leaves_once_with_its_time_or_the_present_one(node, monkeypatch):
    stream = ClientStream(PAD, node.list_replies, None)
    stream.update(tmesh.Point([1, 2]), time=12.5)
    assert json.loads(node.read_line()) == {"time": 12.5, "kind": "point", "evidence": [1, 2]}
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: 99.0)
        stream.update(None)
    assert json.loads(node.read_line()) == {"time": 99, "evidence": None}
    with pytest.raises(InvalidInput, match="time"):
        stream.update("east", time=float("nan"))
    stream.close()
    assert node.read_line() == b""


def test_a_restart_drops_the_open_ticks_and_the_stream_goes_on(node):
    stream = ClientStream(PAD, node.list_replies, None)
    assert node.near.gettimeout() == PATIENCE + 0.5
    node.say(announce(17))
    tick = next(stream)
    node.far.close()
    stream.update("west")
    node.say(RESTART, announce(1))
    assert (tick.certificate(), next(stream).number, stream.is_closed) == (None, 1, False)
    assert node.near.gettimeout() == PATIENCE + 0.5
    stream.update("east")
    assert json.loads(node.read_line())["evidence"] == {"east": 1}


def test_a_closed_stream_yields_nothing_and_closes_a_later_connection_too(node):
    with ClientStream(PAD, node.list_replies, None) as stream:
        node.say(announce(16))
        assert stream.is_closed is False
    node.say(RESTART, announce(17))
    stream.fail(LinkError("too late"))
    assert (stream.is_closed, list(stream), node.read_line()) == (True, [], b"")
    with pytest.raises(InvalidInput, match="closed"):
        stream.update(None)


@pytest.mark.parametrize("error", [LinkError("stopped"), TimeoutError("stopped"), None], ids=repr)
def test_the_end_of_the_replies_ends_the_ticks_and_the_calls(node, error):
    stream = ClientStream(PAD, node.list_replies, None)
    node.say(announce(17))
    tick = next(stream)
    node.end(error)
    assert tick.certificate() is None
    with pytest.raises(type(error) if error else StopIteration):
        next(stream)
    with pytest.raises(type(error) if error else InvalidInput):
        stream.update(None)


def test_a_failed_stream_raises_its_error(node):
    stream = ClientStream(PAD, node.list_replies, None)
    stream.fail(InvalidInput("line 2"))
    with pytest.raises(InvalidInput, match="line 2"):
        next(stream)


def test_an_open_stream_keeps_no_program_from_ending_and_a_closed_one_leaves_no_thread(node):
    before = set(threading.enumerate())
    stream = ClientStream(PAD, node.list_replies, None)
    threads = set(threading.enumerate()) - before
    assert [thread.daemon for thread in threads] == [True, True]
    stream.close()
    node.end()
    for thread in threads:
        thread.join(PATIENCE)
        assert not thread.is_alive()
